# Defines `rules`, which prints the rules that keep unpublished ports private. Its arguments are the name of the tables
# and their flags. Workloads keep their hook across releases, so other rules need other tables.
# It reads the $bridges of apps, those that are $routed (NAME/ipv4), the ids of $stacks, and the $peers (MAC/ID) of those.
# The top byte of a mark names the sender. `networking/ports.rs` of `domain_workloads` lists the values.
rules() {
    inet="inet $1"; bridge="bridge $1"; is="meta mark & 0xff000000 =="; to="meta mark set meta mark & 0xffffff |";
    printf "%s " "table $inet { $2
        set bridges { type ifname; };
        # The same names. nft 1.0 needs another type for the result of fib.
        set targets { typeof fib daddr oifname; };
        set routed { type ifname . nf_proto; };
        chain received { type filter hook prerouting priority -400; };
        chain routed { type filter hook forward priority 200; };
    };
    flush table $inet;
    table $inet { $2
        # A packet to any other network leaves without our mark.
        chain received { meta mark & 0xf8000000 == 0x68000000 fib daddr oifname != @targets meta mark set 0; };
        chain routed {
            oifname != @bridges accept;
            ct state established,related $to 0x6b000000 accept;
            ct status dnat $to 0x6b000000 accept;
            iifname @bridges meta mark & 0xfe000000 == 0x68000000 accept;
            iifname @bridges $to 0x6a000000 accept;
            iifname homelab-s* $to 0x6a000000 accept;
            # This is the bridge of the agents, which check the health of apps.
            iifname homelab-* $to 0x6b000000 accept;
            oifname . meta nfproto @routed $to 0x6a000000 accept;
            $to 0x6c000000;
        };
    };
    table $bridge { $2
        map stacks { type devgroup : verdict; };
        map groups { type devgroup : mark; };
        map peers { type ether_addr : mark; };
        set flows { type ether_addr . inet_service . ether_addr; flags dynamic, timeout; timeout 3m; size 65535; };
        chain identify { };
        chain closed { };
        chain received { type filter hook prerouting priority -300; };
        chain bridged { type filter hook forward priority 200; };
        chain routed { type filter hook output priority 200; };
    };";
    # The chains of the other stacks stay.
    for chain in identify closed received bridged routed; do printf "%s " "flush chain $bridge $chain;"; done;
    printf "%s " "table $bridge { $2
        chain identify {
            meta mark set ether saddr map @peers;
            meta mark set iifgroup map @groups;
            iifgroup & 0xff000000 == 0x69000000 meta mark set 0x69000000;
            iifgroup 0x6a000000 meta mark set 0x6a000000;
        };
        chain received { jump identify; };
        chain bridged {
            $is 0x6b000000 accept;
            jump identify;
            iifgroup & 0xfe000000 == 0x68000000 update @flows { ether saddr . udp sport . ether daddr };
            $is 0x69000000 accept;
            oifgroup vmap @stacks;
        };
        # The packets of the member itself have no mark.
        chain routed {
            $is 0x6c000000 oifgroup & 0xf8000000 == 0x68000000 drop;
            meta mark & 0xfd000000 == 0x68000000 oifgroup vmap @stacks;
        };
        # A bridge may have no conntrack. These rules admit the answers to a connection that the stack has opened.
        chain closed {
            ether type arp accept;
            meta l4proto { icmp, ipv6-icmp } accept;
            tcp flags & (syn | ack) != syn accept;
            ether daddr . udp dport . ether saddr @flows accept;
            ip frag-off & 0x1fff != 0 accept;
            frag frag-off != 0 accept;
            drop;
        };
    };";
    for name in $bridges; do printf "%s " "add element $inet bridges { \"$name\" }; add element $inet targets { \"$name\" };"; done;
    for name in $routed; do printf "%s " "add element $inet routed { \"${name%/*}\" . ${name#*/} };"; done;
    for id in $stacks; do
        chain="$bridge s$id";
        printf "%s " "add chain $chain; flush chain $chain;
            add rule $chain meta mark 0x68$id accept; add rule $chain goto closed;
            add element $bridge stacks { 0x68$id : goto s$id, 0x69$id : goto s$id };
            add element $bridge groups { 0x68$id : 0x68$id };";
    done;
    for peer in $peers; do printf "%s " "add element $bridge peers { ${peer%/*} : 0x68${peer#*/} };"; done;
};
# shellcheck disable=SC2034 # `own_rules.sh` reads it.
owned=$(rules homelab-ports-owned "flags owner, persist;");
