# Starts Incus's DHCP client again whenever it gives up. It does so after 30 s without a router, and after one failed
# renewal. The app keeps its address while the router is away.
set +e;
# shellcheck disable=SC2046 # The words are the key, =, the program, its two commands, its folder and its log.
set -- $(grep -m1 "^lxc.hook.start-host = /proc/[0-9]*/exe forknet dhcp " "$LXC_CONFIG_FILE");
[ $# -gt 3 ] || exit 0;
folder=$PWD; log=${7:-/dev/null}; namespace=$(readlink "/proc/$LXC_PID/ns/net"); before=;
addresses() { nsenter -n -t "$LXC_PID" ip -4 -brief address show eth0; };
is_inside() { [ "$(readlink "/proc/$1/ns/net")" = "$namespace" ]; };
# The open program outlasts a restart of Incus. Staying in the folder would keep Incus from unmounting it.
exec 9<"$3" </dev/null >/dev/null 2>&1; shift 3; cd / || exit 0;
# LXC couldn't delete the workload's cgroup with this loop in it.
{ [ ! -e /sys/fs/cgroup/cgroup.procs ] || echo 0 >/sys/fs/cgroup/cgroup.procs;
while sleep 10 && is_inside "$LXC_PID"; do
    now=$(addresses) || continue;
    if [ -n "$before" ] && { [ "$now" != "$before" ] || grep -q "DHCPv4, couldn.t add IP" "$log"; }; then
        # The router is back. The client renews only an address that it has added itself.
        nsenter -n -t "$LXC_PID" ip -4 address flush dev eth0; before=;
    elif [ -z "$now" ] || grep -qi "giving up on DHCPv4" "$log"; then
        before=$now;
    else
        continue;
    fi;
    client=$(cat "$folder/dhcp.pid");
    if is_inside "$client"; then kill "$client"; fi;
    true >"$log"; /proc/self/fd/9 "$@";
done; } &
true
