//! Relays client packets, which pass through the agent only while a service address moves to another member.
//!
//! The kernel merges the TCP packets that it receives, and leaves checksums to the NIC. So the agent splits large
//! packets again and computes their checksums.

use std::net::{Ipv4Addr, SocketAddrV4};

use domain_workloads::address::lan::{Mac, Segment};
use etherparse::{
    IpHeaders, Ipv4Extensions, NetSlice, PacketBuilder, SlicedPacket, TransportSlice,
};

/// The TCP payload that fits into one frame, even with the longest headers and on a LAN with tunnels.
const MAX_PAYLOAD: usize = 1200;

/// Returns the frames that relay an IPv4 packet which arrived at `nic`. `route` chooses their destination MAC address.
pub(super) fn relay(
    frame: &[u8],
    nic: Mac,
    route: impl FnOnce(Ipv4Addr, Option<Segment>) -> Option<Mac>,
) -> Option<Vec<Vec<u8>>> {
    let after_addresses = frame.strip_prefix(&nic)?.get(nic.len()..)?;
    let packet = SlicedPacket::from_ethernet(frame).ok()?;
    let NetSlice::Ipv4(ip) = packet.net? else {
        return None;
    };
    let ip = ip.header();
    let segment = match &packet.transport {
        Some(TransportSlice::Tcp(tcp)) => Some(Segment {
            client: SocketAddrV4::new(ip.source_addr(), tcp.source_port()),
            port: tcp.destination_port(),
            is_syn: tcp.syn(),
        }),
        _ => None,
    };
    let to = route(ip.destination_addr(), segment)?;
    let start = || {
        PacketBuilder::ethernet2(nic, to)
            .ip(IpHeaders::Ipv4(ip.to_header(), Ipv4Extensions::default()))
    };
    match packet.transport {
        Some(TransportSlice::Tcp(tcp)) => {
            let data = tcp.payload();
            let part = |offset: usize| {
                let end = data.len().min(offset + MAX_PAYLOAD);
                let (mut header, mut frame) = (tcp.to_header(), Vec::new());
                header.sequence_number =
                    header.sequence_number.wrapping_add(offset.try_into().ok()?);
                header.fin &= end == data.len();
                start()
                    .tcp_header(header)
                    .write(&mut frame, &data[offset..end])
                    .ok()?;
                Some(frame)
            };
            // Relay only the first part of an oversized SYN packet. The client resends the remaining data.
            let length = if tcp.syn() { 1 } else { data.len().max(1) };
            (0..length).step_by(MAX_PAYLOAD).map(part).collect()
        }
        Some(TransportSlice::Udp(udp)) => {
            let mut frame = Vec::new();
            start()
                .udp(udp.source_port(), udp.destination_port())
                .write(&mut frame, udp.payload())
                .ok()?;
            Some(vec![frame])
        }
        _ => Some(vec![[&to, &nic, after_addresses].concat()]),
    }
}

#[cfg(test)]
mod tests {
    use etherparse::PacketBuilderStep;

    use super::*;

    const CLIENT: Mac = [1; 6];
    const NIC: Mac = [2; 6];
    const MEMBER: Mac = [3; 6];

    fn start(from: Mac, to: Mac) -> PacketBuilderStep<IpHeaders> {
        PacketBuilder::ethernet2(from, to).ipv4([192, 0, 2, 7], [192, 0, 2, 220], 64)
    }

    fn tcp(from: Mac, to: Mac, number: u32, data: &[u8], is_last: bool) -> Vec<u8> {
        let (packet, mut frame) = (
            start(from, to).tcp(5000, 80, number, 512).ack(9),
            Vec::new(),
        );
        let packet = if is_last { packet.fin() } else { packet };
        packet.write(&mut frame, data).expect("a frame");
        frame
    }

    #[test]
    fn a_merged_packet_is_split_and_gets_its_checksums() {
        let data: Vec<u8> = (0..=250).cycle().take(2000).collect();
        let mut merged = tcp(CLIENT, NIC, u32::MAX, &data, true);
        merged[50..52].fill(0);
        let parts = vec![
            tcp(NIC, MEMBER, u32::MAX, &data[..1200], false),
            tcp(NIC, MEMBER, 1199, &data[1200..], true),
        ];
        assert_eq!(relay(&merged, NIC, |_, _| Some(MEMBER)), Some(parts));
    }

    #[test]
    fn a_datagram_is_relayed_only_if_it_was_sent_to_the_nic() {
        let udp = |from, to| {
            let mut frame = Vec::new();
            start(from, to)
                .udp(5000, 53)
                .write(&mut frame, b"query")
                .expect("a frame");
            frame
        };
        let relayed = |to| relay(&udp(CLIENT, to), NIC, |_, _| Some(MEMBER));
        assert_eq!(relayed(NIC), Some(vec![udp(NIC, MEMBER)]));
        assert_eq!(relayed([0xff; 6]), None);
    }
}
