# Removes the rules of open_docker.sh from the $tools, and the $lock. Fails if our chain stays.
# shellcheck disable=SC2034 # `rules` reads it.
for tool in $tools; do
    while rules -D FORWARD -j HOMELAB; do :; done;
    rules -F HOMELAB; rules -X HOMELAB;
    # Where Docker has no rules of its own, the hook has created this chain.
    rules -S DOCKER-USER || rules -X DOCKER-ISOLATION-STAGE-2;
    if rules -S HOMELAB; then exit 1; fi;
done;
rm -f "$lock"
