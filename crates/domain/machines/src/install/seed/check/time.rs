//! Validates a seed's time zone and NTP servers. If IncusOS doesn't recognise the time zone, it never finishes its
//! first boot.

use core::net::IpAddr;

use domain_spec::value::calendar::zone_advice;
use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step};

use super::attribute_path;
use super::wireguard::is_dns_name;
use crate::install::seed::declared::DeclaredTime;
use crate::install::seed::secret::quoted;

pub(super) fn check(time: &DeclaredTime, issues: &mut Vec<Issue>) {
    if let Given::Known(zone) = &time.timezone
        && let Some(advice) = zone_advice(zone)
    {
        issues.push(Issue::new(
            attribute_path(&["time", "timezone"]),
            "IncusOS does not know the time zone",
            format!("The time zone is {}. {advice}", quoted(zone)),
        ));
    }
    let servers = time.ntp_servers.known().into_iter().flatten();
    for (index, server) in servers.enumerate() {
        let seen = match server {
            Given::Unknown => continue,
            Given::Known(text) if text.parse::<IpAddr>().is_ok() || is_dns_name(text) => continue,
            Given::Known(text) => quoted(text),
            Given::Absent => "null".to_owned(),
        };
        let mut path = attribute_path(&["time", "ntp_servers"]);
        path.push(Step::Index(index));
        issues.push(Issue::new(
            path,
            "A time server is not valid",
            format!(
                "The time server is {seen}. Expected a DNS name or an address without a port, such as \"pool.ntp.org\"."
            ),
        ));
    }
}
