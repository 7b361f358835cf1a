# Sets $ports to the member's end of each card of the container that is on one of the $closed bridges, with its $group.
ports=;
while read -r key _ card; do
    case $key in lxc.net.*.link) ;; *) continue;; esac;
    port=$(ip -o link show dev "$card"); port=${port#*@}; port=${port%%:*};
    settings=$(ip -o link show dev "$port");
    for name in $closed; do
        case $settings in *" master $name "*) ports="$ports $port/$group";; esac;
    done;
done <"$LXC_CONFIG_FILE";
