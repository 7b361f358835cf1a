# Unmounts the shares after a stop or a failed start, with the variable of mount_shares.sh.
# The member keeps its mounts until now, because the last unmount waits for the NAS. If that were LXC's, Incus would wait.
# Each run has its own folder, because the next one may have begun already.
d=$b.$PPID; exec </dev/null >/dev/null 2>&1;
[ "$(readlink "$b")" = "$d" ] && rm "$b";
# shellcheck disable=SC2045 # A glob could wait for a NAS that hangs. The names of mounts have no spaces.
for name in $(ls "$d"); do timeout -s KILL 2 umount -i -n -c -l "$d/$name"; rmdir "$d/$name"; done;
rm -f "$d"/.fstab "$d"/.output;
rmdir "$d";
true
