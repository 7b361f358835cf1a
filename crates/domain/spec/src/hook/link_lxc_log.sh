# Gives LXC's log the second name $link, in the log folder. Always succeeds.
# Each `incus exec` reads the container's configuration file again, and would add 5 KiB to a log that only a restart
# rotates. So lower the level in that file, after the container's monitor has read it.
echo lxc.log.level = warn >>"$LXC_CONFIG_FILE";
ln -f lxc.log "$link";
true
