# Ends the hook on a member without Docker. Otherwise waits for other starts, and sets $tools to the programs of iptables
# that have Docker's rules or ours. `rules` runs $tool. At a boot, Docker's socket exists before its daemon runs.
lock=/run/homelab-docker;
[ -e /sys/class/net/docker0 ] || [ -e "$lock" ] || { [ -S /run/docker.sock ] && [ ! -L /run/docker.sock ]; } || exit 0;
umask 077; touch "$lock" || exit 0;
exec 9<"$lock" >/dev/null 2>&1; flock 9;
# The variables of an app could make iptables load other libraries.
rules() { env -i "$(command -v "$tool")" -w 10 "$@"; };
tools=;
for family in ip ip6; do
    found=;
    for tool in "${family}tables-nft" "${family}tables-legacy"; do
        # A question to the legacy program would create its table.
        case $tool in *legacy) grep -qx filter "/proc/net/${family}_tables_names" || continue;; esac;
        if rules -S DOCKER-USER || rules -S HOMELAB; then found="$found $tool"; fi;
    done;
    tools="$tools ${found:-${family}tables}";
done;
