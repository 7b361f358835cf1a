# Makes Incus's DHCP client ask under the $name, and skip the IP $versions on eth0. Incus has no such settings for macvlan.
echo "$name" >hostname;
for version in $versions; do
    sed -i -E "s/(.eth0.:[^}]*dhcp$version.:)true/\\1false/" interfaces.json;
done;
