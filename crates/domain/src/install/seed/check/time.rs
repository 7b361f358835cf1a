//! Validates a seed's time zone and NTP servers. With an unknown time zone, IncusOS never finishes its first boot.

use core::net::IpAddr;

use super::attribute_path;
use super::wireguard::is_dns_name;
use crate::install::seed::declared::DeclaredTime;
use crate::install::seed::secret::quoted;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step};

/// The zones that IncusOS has: those that Debian's `tzdata` lists in `zone.tab`, and UTC with its offsets. Older names
/// such as `US/Pacific` are in a package that IncusOS does not install.
const ZONES: &str = include_str!("zones.txt");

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

/// Returns what to write instead of `zone`, or `None` if it is a known zone.
pub(crate) fn zone_advice(zone: &str) -> Option<String> {
    (!ZONES.lines().any(|known| known == zone)).then(|| suggest_zone(zone))
}

/// Suggests a known time zone that differs from `zone` only in case or punctuation, or that names the same city.
fn suggest_zone(zone: &str) -> String {
    let plain = |text: &str| text.trim().to_lowercase().replace([' ', '-'], "_");
    let city = |text: &str| plain(text.rsplit('/').next().unwrap_or(text));
    let same_letters = ZONES.lines().find(|known| plain(known) == plain(zone));
    let same_city = || ZONES.lines().find(|known| city(known) == city(zone));
    match same_letters.or_else(same_city) {
        Some(known) => format!("Expected {known:?}."),
        None => "Expected a region and a city, such as \"Europe/Vienna\" or \"America/New_York\", or \"UTC\".".to_owned(),
    }
}
