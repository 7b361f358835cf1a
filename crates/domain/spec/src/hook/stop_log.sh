# Runs after the last process has ended, with the variables of start_log.sh.
# LXC logs the text of this script too, which the pattern must not match.
printf "\036homelab exit %s %s\n" "$(date +%s%3N)" "$(grep -om1 "> ended on [a-z].*[0-9])$" lxc.log)" >>"$o";
# The count of kills for lack of memory vanishes with the cgroup.
grep -h "^oom_kill " "/sys/fs/cgroup/lxc.payload.$LXC_NAME/memory.events" >>lxc.log;
rm /run/"$o";
# Hand the last lines to the generations that still run.
for f in /run/"$s"*; do ln -f "$o" "$o".* "$f"/; done;
# Keep the newest 10 MiB of ended generations. Each file counts 256 KiB more, which limits their number.
n=0;
# shellcheck disable=SC2045 # A glob can't sort by time, and the names of segments have no spaces.
for f in $(ls -t "$s"*); do [ -L /run/"${f%%.*}" ] || { n=$((n + $(stat -c %s "$f") + 262144)); [ $n -le 10485760 ] || rm ../*/"$f"; }; done;
true
