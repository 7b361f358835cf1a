# Copies the container's file $from to its path $to, if that is missing or empty. New folders belong to $owner.
# A mounted file of an earlier generation leaves an empty file behind.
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
if [ -L "$file" ] || [ -d "$file" ] || [ -s "$file" ]; then exit 0; fi;
if [ -e "$file" ] && [ ! -s "$root$from" ]; then exit 0; fi;
# The rename keeps a power cut from leaving half a file.
new=.homelab-$LXC_NAME;
rm -f "$new";
cp -PpnT "$root$from" "$new";
mv -fT "$new" "$file"
