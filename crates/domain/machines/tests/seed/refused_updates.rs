//! Tests valid and invalid update, time and proxy settings.

use domain_machines::install::seed::{Advice, DeclaredProxy, DeclaredWindow};
use domain_spec::value::given::Given;

use crate::fixtures::*;
use crate::refused::{invalid, refused};

fn nightly(start: u64, end: u64) -> DeclaredWindow {
    DeclaredWindow {
        start_hour: Given::Known(start),
        end_hour: Given::Known(end),
        ..DeclaredWindow::default()
    }
}

/// The test uses the first example of a maintenance window in the IncusOS documentation.
#[test]
fn a_window_on_every_day_may_go_over_midnight() {
    let seed = changed(smallest(), |seed| {
        get_or_default(&mut seed.update).maintenance_windows = Given::Known(vec![nightly(22, 6)]);
    });
    assert_eq!(seed.check(), []);
}

/// Without a time zone IncusOS uses UTC, which the operator rarely intends.
#[test]
fn windows_without_a_time_zone_are_pointed_out() {
    let mut seed = changed(smallest(), |seed| seed.update = Given::Known(update()));
    assert_eq!(seed.advice(), [Advice::PlainServer, Advice::WindowsInUtc]);
    seed = set(seed, "time.timezone", "UTC");
    assert_eq!(seed.advice(), [Advice::PlainServer]);
    *text(&mut seed, "time.timezone") = Given::Unknown;
    assert_eq!(seed.advice(), [Advice::PlainServer]);
}

/// An unknown time zone makes IncusOS restart in a loop.
#[test]
fn time_zones_and_servers_that_incusos_lacks_are_refused() {
    for (zone, expected) in [
        ("europe/vienna", "Expected \"Europe/Vienna\"."),
        ("America/New York", "Expected \"America/New_York\"."),
        ("Vienna", "Expected \"Europe/Vienna\"."),
        ("US/Pacific", "Expected a region and a city"),
        ("CET", "Expected a region and a city"),
        ("", "Expected a region and a city"),
    ] {
        let issues = set(smallest(), "time.timezone", zone).check();
        assert_eq!(issues.len(), 1, "{zone}");
        assert!(issues[0].detail.contains(expected), "{}", issues[0]);
    }
    for server in ["", "pool.ntp.org:123", "a b"] {
        let seed = changed(smallest(), |seed| {
            get_or_default(&mut seed.time).ntp_servers = list(&["fd00::1", server]);
        });
        assert!(
            seed.check()[0]
                .to_string()
                .starts_with("time.ntp_servers[1]"),
            "{server}"
        );
    }
}

/// With a wrong proxy, the machine can't download Incus.
#[test]
fn proxies_that_incusos_would_not_reach_are_refused() {
    for (change, place) in [
        (
            (|proxy| proxy.host = Given::Absent) as fn(&mut DeclaredProxy),
            "proxy.host",
        ),
        (
            |proxy| proxy.host = known("http://proxy:3128"),
            "proxy.host",
        ),
        (|proxy| proxy.host = known("proxy"), "proxy.host"),
        (|proxy| proxy.password = known("x"), "proxy.username"),
        (
            |proxy| proxy.no_proxy = list(&["a", ""]),
            "proxy.no_proxy[1]",
        ),
    ] {
        let seed = changed(smallest(), |seed| {
            let proxy = get_or_default(&mut seed.proxy);
            proxy.host = known("proxy:3128");
            change(proxy);
        });
        let issues = seed.check();
        assert!(
            issues.len() == 1 && issues[0].to_string().starts_with(place),
            "{issues:?}"
        );
    }
}

/// Validation must catch these update settings, because IncusOS would either refuse them or silently not update.
#[test]
fn updates_that_would_not_happen_are_refused() {
    let check = |attribute: &str, words: &str, change: fn(&mut DeclaredWindow)| {
        let mut window = window();
        change(&mut window);
        let seed = changed(smallest(), |seed| {
            get_or_default(&mut seed.update).maintenance_windows = Given::Known(vec![window]);
        });
        let path = format!("update.maintenance_windows[0].{attribute}");
        refused(seed, &path, words);
    };
    let (unknown_day, one_day) = ("day that IncusOS does not know", "only one of its two days");
    check("start_day_of_week", unknown_day, |window| {
        window.start_day_of_week = known("saturday")
    });
    check("end_day_of_week", unknown_day, |window| {
        window.end_day_of_week = known("Sun")
    });
    check("start_day_of_week", one_day, |window| {
        window.start_day_of_week = Given::Absent
    });
    check("end_day_of_week", one_day, |window| {
        window.end_day_of_week = Given::Absent
    });
    let time = "time of a maintenance window";
    check("start_hour", time, |window| {
        window.start_hour = Given::Known(24)
    });
    check("end_hour", time, |window| {
        window.end_hour = Given::Known(24)
    });
    check("start_minute", time, |window| {
        window.start_minute = Given::Known(60)
    });
    check("end_minute", time, |window| {
        window.end_minute = Given::Known(60)
    });
    check("end_hour", "ends before", |window| {
        window.end_day_of_week = known("Saturday")
    });
    check("end_hour", "ends when it starts", |window| {
        window.end_day_of_week = known("Saturday");
        (window.end_hour, window.end_minute) = (Given::Known(22), Given::Known(0));
    });
    check("end_hour", "ends when it starts", |window| {
        *window = nightly(22, 22)
    });

    invalid(smallest(), "update.channel", "Stable", "channel");
    invalid(smallest(), "update.channel", "", "channel");
    let frequency = "update.check_frequency";
    for text in ["1w", "3h 30m", "", "0", "0s", "-6h", "6", "Never", "always"] {
        invalid(smallest(), frequency, text, "check frequency");
    }
    for text in ["never", "6h", "3h30m", "1.5h", "90s"] {
        assert_eq!(set(smallest(), frequency, text).check(), [], "{text}");
    }
}
