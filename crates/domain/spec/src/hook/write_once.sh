# Copies the container's file $from to its path $to, unless the app has its own. New folders belong to $owner.
# An empty file doesn't count, because a mounted file leaves one behind. Nor does the image's, of which $original is a copy.
#
# The hook still sees the member's files, so it follows no symbolic link. It leaves a path with a link to the app.
set -ef;
umask 022;
cd -P "$LXC_ROOTFS_MOUNT";
root=$PWD;
cd -P "$root${from%/*}" && [ "$PWD" = "$root${from%/*}" ] && [ -f "$root$from" ] || exit 0;
cd "$root";
IFS=/;
folders=${to%/*};
for name in ${folders#/}; do
    next=$PWD/$name;
    if mkdir "./$name" 2>/dev/null; then chown -h "$owner" "./$name"; fi;
    [ ! -L "./$name" ] || exit 0;
    cd -P "./$name";
    [ "$PWD" = "$next" ];
done;
file=./${to##*/};
if [ -L "$file" ] || [ -d "$file" ]; then exit 0; fi;
if [ -s "$file" ]; then
    [ -f "$root$original" ] && [ ! -L "$root$original" ] && [ "$(cksum <"$file")" = "$(cksum <"$root$original")" ] || exit 0;
elif [ -e "$file" ] && [ ! -s "$root$from" ]; then
    exit 0;
fi;
# The rename keeps a power cut from leaving half a file.
new=.homelab-$LXC_NAME;
rm -f "$new";
cp -PpnT "$root$from" "$new";
mv -fT "$new" "$file"
