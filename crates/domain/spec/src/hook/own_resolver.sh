# Gives resolv.conf to the container's root. Incus's DHCP client can still write it.
root() { while read -r inside outside _; do [ "$inside" != 0 ] || echo "$outside"; done <"/proc/$LXC_PID/$1_map"; };
chown -h "$(root uid):$(root gid)" resolv.conf;
true
