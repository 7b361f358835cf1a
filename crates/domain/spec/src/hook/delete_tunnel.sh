# Deletes the $tunnel of a private network whose bridge is gone. Ends the hook unless that was the last network.
ip link delete "$tunnel";
ip -o link show type bridge | grep -qE " homelab-n[0-9a-f]{6}:" && exit 0;
for device in $(ip -o link show type vxlan | grep -o "hl[hv][bx][0-9a-f]*"); do ip link delete "$device"; done;
nft delete table inet homelab-private;
true;
