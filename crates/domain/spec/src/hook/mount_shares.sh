# Mounts the shares of a container before it starts. $b is the link through which LXC finds them.
# The shares are comments in LXC's configuration. Their fields stay in quoted variables, and only a builtin sees $rest,
# which has the password.
export LC_ALL=C; umask 077; set -f;
c=$LXC_CONFIG_FILE; d=$b.$PPID;
log=$(grep -m1 ^lxc.log.file "$c"); log=${log#*= };
fail() { printf "homelab-share %s %s\n" "$name" "$1" >>"$log"; rm -f "$d"/.fstab; exit 1; };
# Prints the member's id for the container's user (u) or group (g) $2.
outside() {
    grep "^lxc.idmap = $1 " "$c" | {
        while read -r _ _ _ first base count; do
            if [ "$2" -ge "$first" ] && [ "$2" -lt $((first + count)) ]; then echo $((base + $2 - first)); exit; fi;
        done;
        echo "$2";
    };
};
# With KILL, `timeout` also ends itself, and so doesn't wait for a process that hangs in the kernel.
limited() { timeout -s KILL "$@" </dev/null >"$d"/.output 2>&1; };
# Of the member's other users, only the container's root may enter.
# shellcheck disable=SC2174 # Only the last folder can be missing.
mkdir -p -m 711 "${b%/*}" && mkdir -p "$d" && chgrp "$(outside g 0)" "$d" && chmod 710 "$d" || exit;
grep "^#homelab-share " "$c" | while read -r _ name address uid gid versions source type rest; do
    case $address in *:*) ;; *[!0-9.]*)
        limited 10 getent ahostsv4 "$address" || limited 5 getent ahosts "$address" || fail unresolved;
        read -r address _ <"$d"/.output;;
    esac;
    # The old interface of the kernel would split a password at a comma, and log the second half.
    case $rest in *\\134\\054*|*password=\\042*) mount --version | grep -q fd-based-mount || fail old-mount;; esac;
    # The new interface hides why an NFS 4 server has refused.
    if [ "$type" = nfs ]; then export LIBMOUNT_FORCE_MOUNT2=always; else unset LIBMOUNT_FORCE_MOUNT2; fi;
    # Without -w, `mount` would try again read-only when access is denied.
    case $rest in rw,*) access=-w;; *) access=-r;; esac;
    mkdir -p "$d/$name";
    printf "%s %s %s %s\n" "$source" "$d/$name" "$type" "$rest" >"$d"/.fstab;
    said=;
    for version in $(echo "$versions" | tr , " "); do
        options=addr=$address,vers=$version;
        case $type$version in
            cifs*) options=$options,uid=$(outside u "$uid"),gid=$(outside g "$gid");;
            # Locks of NFS 3 would need a daemon on the member.
            nfs3) options=$options,nolock,mountproto=tcp;;
        esac;
        limited 20 mount -i -n -c $access -T "$d"/.fstab -o "$options" "$d/$name" && continue 2;
        [ $? = 137 ] && fail "timeout $said";
        said="$said $(head -n 1 "$d"/.output | cut -d " " -f 3-)";
    done;
    fail "refused$said";
done || exit;
rm -f "$d"/.fstab "$d"/.output;
ln -sfn "$d" "$b"
