# Sets the container's $cards up, and announces them to switches and neighbours. Each is NAME, or NAME=ADDRESS to add that
# address. A $gateway becomes the default route.
set -e;
inside() { nsenter -n -t "$LXC_PID" "$@"; };
for card in $cards; do
    name=${card%=*};
    inside ip link set "$name" up;
    case $card in *=*) inside ip address replace "${card#*=}" dev "$name";; esac;
    # An app must not route between private networks by accident.
    case $name in priv*) echo 0 | inside tee "/proc/sys/net/ipv4/conf/$name/forwarding";; esac;
    echo 1 | inside tee "/proc/sys/net/ipv4/conf/$name/arp_notify";
    # The kernel announces each change of the MAC address, even to the same one.
    inside ip -br link show "$name" | { read -r _ _ mac _; inside ip link set "$name" address "$mac"; };
done;
[ -z "$gateway" ] || inside ip route replace default via "$gateway";
