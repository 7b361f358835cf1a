# Makes $link and lxc.log the same file again, in the log folder. A live log has the text $sign. Always succeeds.
# A failed start may not have made the link. An expired log gets its name back, for later hooks and older agents.
if grep -q "$sign" lxc.log; then ln -f lxc.log "$link"; else ln -f "$link" lxc.log; fi;
true
