# Runs before LXC opens the log. $o is this workload's segment, $s the stem of all segments of its place, and $i its image.
# Both log hooks always succeed.
ln -sfn "$PWD" /run/"$o";
pwd >snapshot_homelab.folder;
# Take the segments of the other generations over. Incus deletes their folders a day after their instances.
# shellcheck disable=SC3013 # dash, bash and BusyBox have -nt.
for f in ../*/"$s"*; do if [ ! -e "${f##*/}" ] || [ "$f" -nt "${f##*/}" ]; then ln -f "$f" .; fi; done;
# LXC writes nothing more to a file that a mark has made longer than its limit.
[ "$(stat -c %s "$o")" -gt 4190000 ] && mv "$o" "$o".1;
printf "\036homelab start %s %s\n" "$(date +%s%3N)" "$i" >>"$o";
true
