# Keeps one VXLAN device for each of the other $members. The kernel asks for a dummy address there for ever, so the packet
# counters show whether the tunnels work. Always succeeds, because Linux can do that only since 5.16.
set +e;
number() { rest=${1#*.}; middle=${rest#*.}; echo $(((${rest%%.*} << 16) + (${middle%.*} << 8) + ${1##*.})); };
kept=;
for member in $members; do
    [ "${own:-$member}" != "$member" ] || continue;
    id=$(($(number "$own") ^ $(number "$member"))); device=$(printf hlhb%06x "$id"); kept="$kept $device";
    ip link add "$device" type vxlan id "$id" local "$own" remote "$member" dstport 8473 ttl 255 nolearning 2>/dev/null;
    ip link set "$device" up;
    # Without extern_learn, the kernel deletes the entry once it knows 128 neighbours.
    ip neighbour replace 192.0.0.8 dev "$device" managed extern_learn;
done;
for device in $(ip -o link show type vxlan | grep -o "hlhb[0-9a-f]*"); do
    case $kept in *"$device"*) ;; *) ip link delete "$device";; esac;
done;
true
