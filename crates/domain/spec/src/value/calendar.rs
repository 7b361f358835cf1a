//! The names of time zones and of the days of the week.

/// The zones that IncusOS has: those that Debian's `tzdata` lists in `zone.tab`, and UTC with its offsets. Older names
/// such as `US/Pacific` are in a package that IncusOS does not install.
const ZONES: &str = include_str!("zones.txt");

/// The days as IncusOS spells them.
pub const DAYS: [&str; 7] = [
    "Sunday",
    "Monday",
    "Tuesday",
    "Wednesday",
    "Thursday",
    "Friday",
    "Saturday",
];

/// Returns what to write instead of `zone`, or `None` if it is a known zone.
pub fn zone_advice(zone: &str) -> Option<String> {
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
