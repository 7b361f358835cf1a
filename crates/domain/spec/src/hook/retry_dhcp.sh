# Repeats Incus's DHCP client in the background until eth0 has an address. The client gives up after 30 s, and after a power
# cut the router often boots later than that.
set +e;
lacks_address() { found=$(nsenter -n -t "$LXC_PID" ip -4 -o address show eth0) && [ -z "$found" ]; };
lacks_address || exit 0;
# shellcheck disable=SC2046 # The words are the key, =, the program and its arguments.
set -- $(grep -m1 "^lxc.hook.start-host = /proc/[0-9]*/exe forknet dhcp " "$LXC_CONFIG_FILE");
[ $# -gt 3 ] || exit 0;
folder=$PWD; namespace=$(readlink "/proc/$LXC_PID/ns/net");
is_inside() { [ "$(readlink "/proc/$1/ns/net")" = "$namespace" ]; };
# The open program outlasts a restart of Incus. Staying in the folder would keep Incus from unmounting it.
exec 9<"$3" </dev/null >/dev/null 2>&1; shift 3; cd / || exit 0;
while sleep 10 && is_inside "$LXC_PID" && lacks_address; do
    client=$(cat "$folder/dhcp.pid");
    if is_inside "$client"; then kill "$client"; fi;
    /proc/self/fd/9 "$@";
done &
true
