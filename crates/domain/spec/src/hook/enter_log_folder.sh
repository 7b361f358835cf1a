# Goes to the instance's log folder, because the API of Incus doesn't say where that is. Hides all further errors.
exec 2>/dev/null;
d=$(grep -m1 ^lxc.log.file "$LXC_CONFIG_FILE"); d=${d#*= }; d=${d%/*};
cd "${d:-/run}" || cd /run || exit 0;
