# Lets the $routed bridges forward packets, and the $bridged ones pass their own, although Docker drops all others. Always
# succeeds. Our chain is the last of FORWARD, so the rules of Docker, of Incus and of the user decide first.
add() { rules -C "$@" || rules -A "$@"; };
# Docker before 28 protects unpublished ports only with the policy of FORWARD. It lists its bridges in this chain.
docker=DOCKER-ISOLATION-STAGE-2;
allow() { add HOMELAB "$@" -j "$docker" && add HOMELAB "$@" -j ACCEPT; };
# shellcheck disable=SC2034 # `rules` reads it.
for tool in $tools; do
    rules -N "$docker"; rules -N HOMELAB;
    for bridge in $routed; do
        allow -i "$bridge";
        add HOMELAB -o "$bridge" -m conntrack --ctstate RELATED,ESTABLISHED,DNAT -j ACCEPT;
    done;
    for bridge in $bridged; do allow -i "$bridge" -o "$bridge"; done;
    add FORWARD -j HOMELAB;
done;
true
