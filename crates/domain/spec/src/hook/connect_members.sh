# Loads the $rules of private networks. Connects the bridges of the $tunnels, each ID/MTU, to those of the other $members.
# Sets $own to this member's address. Another start may run this at the same time.
set -e; own=;
nft "$rules";
for tunnel in $tunnels; do
    id=${tunnel%/*}; device=hlvx$id;
    # A single server needs no tunnel.
    [ -n "$members" ] || continue;
    ip link add "$device" mtu "${tunnel#*/}" type vxlan id $((0x$id)) dstport 8473 ttl 255 2>/dev/null || ip link show "$device";
    for member in $members; do
        case $(ip route get "$member") in
            local*) own=$member; ip link set "$device" type vxlan local "$own";;
            *) bridge fdb append 00:00:00:00:00:00 dev "$device" dst "$member";;
        esac;
    done;
    # Forgets the members that have left.
    bridge fdb show dev "$device" | while read -r mac word member _; do
        case "$word $members " in
            *" $member "*) ;;
            dst*) bridge fdb del "$mac" dev "$device" dst "$member" || true;;
        esac;
    done;
    ip link set "$device" master "homelab-n$id" up;
done;
