# Goes to the folder in which Incus keeps the resolv.conf of an OCI container, and the files of its DHCP client.
folder=$(grep -m1 "^lxc.mount.entry = /.*/network/resolv.conf etc/resolv.conf " "$LXC_CONFIG_FILE") || exit 0;
folder=${folder#*= };
cd "${folder%/resolv.conf etc/*}" || exit 0;
