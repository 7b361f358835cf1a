#!/bin/bash
# A NAS at 10.97.0.2, in a network namespace of an emulated machine: the kernel's NFS server and Samba.
# Only this script sees their programs, which lie below /opt/nas.
#
# usage: nas on      starts it; the file /root/password has the password of the user scan
#        nas cut     drops all its packets
#        nas mend    lets them through again
set -euo pipefail

case $1 in
cut) ip netns exec nas nft 'add table inet cut; add chain inet cut in { type filter hook input priority 0; policy drop; }' ;;
mend) ip netns exec nas nft delete table inet cut ;;
on)
    modprobe -a nfsd overlay
    ip netns add nas
    ip link add nas up type veth peer name lan netns nas
    ip address add 10.97.0.1/24 dev nas
    ip -n nas address add 10.97.0.2/24 dev lan
    ip -n nas link set lan up
    ip -n nas link set lo up
    ip netns exec nas "$0" serve </dev/null >/root/nas.log 2>&1 || { cat /root/nas.log >&2; exit 1; }
    ;;
serve)
    install -d -o 1000 -g 1000 -m 770 '/srv/nas/my media' '/srv/nas/scans/in box' /srv/nas/scans/backups
    install -d -m 755 /srv/nas/public /srv/nas/{state,etc,work}
    echo hello >/srv/nas/public/readme
    mount -t overlay -o lowerdir=/opt/nas/usr:/usr overlay /usr
    mount -t overlay -o lowerdir=/opt/nas/etc:/etc,upperdir=/srv/nas/etc,workdir=/srv/nas/work overlay /etc
    mount --bind /srv/nas/state /var/lib
    mount -t tmpfs tmpfs /run
    mkdir -p /var/lib/{nfs/v4recovery,samba/private} /run/{rpcbind,samba} /var/{log,cache}/samba /etc/samba
    touch /var/lib/nfs/{etab,rmtab}
    grep -q ^scan: /etc/passwd || printf '%s\n' scan:x:1000:1000::/:/bin/false _rpc:x:990:65534::/:/bin/false >>/etc/passwd

    printf '%s *(rw,no_subtree_check)\n' '"/srv/nas/my media"' /srv/nas/public >/etc/exports
    echo '/srv/nas/scans/backups *(rw,no_subtree_check,all_squash,anonuid=1000,anongid=1000)' >>/etc/exports
    mount -t nfsd nfsd /proc/fs/nfsd
    rpcbind
    exportfs -r
    rpc.mountd
    rpc.nfsd --grace-time 10 --lease-time 10 4

    cat >/etc/samba/smb.conf <<CONF
[global]
workgroup = HOME
map to guest = bad user
load printers = no
disable spoolss = yes
[scans]
path = /srv/nas/scans
valid users = scan
read only = no
[public]
path = /srv/nas/public
guest ok = yes
CONF
    cat /root/password /root/password | smbpasswd -s -a scan
    smbd
    ;;
esac
