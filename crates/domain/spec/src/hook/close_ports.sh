# Follows `build_port_rules.sh` and `own_rules.sh`. Loads the ordinary tables if the member can't own any, and puts each of
# the $ports (NAME/GROUP) of a bridge into its device group. Always succeeds, because a member may have no nft.
[ -p /run/homelab-nft ] || nft "$(rules homelab-ports "")";
for port in $ports; do ip link set dev "${port%/*}" group "${port#*/}"; done;
true;
