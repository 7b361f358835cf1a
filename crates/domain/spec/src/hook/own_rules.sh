# Loads the rules in $owned, whose tables belong to the member's one `nft -i`. `nft flush ruleset` spares such tables.
# Always succeeds. The check needs nft 1.1 and Linux 6.9. An older nft reads freed memory when Incus lists an owned table.
if nft --check "table inet homelab-check { flags owner, persist; }" 2>/dev/null; then
    mkfifo -m 600 /run/homelab-nft 2>/dev/null;
    # The process that gets the lock stays until the member shuts down. It must not keep the app's variables.
    ( exec <>/run/homelab-nft >/dev/null 2>&1; cd / && echo "$owned" >&0 && flock -n 0 && exec setsid env -i "$(command -v nft)" -i; ) &
fi;
true;
