//! The Compose projects of the household.

#[derive(Clone, Copy)]
pub(super) struct Project {
    /// The name of its folder and of its script.
    pub(super) name: &'static str,
    /// The folder of the repository that has the project.
    pub(super) parent: &'static str,
    /// Each app, with the tag that it has after the upgrade.
    pub(super) apps: &'static [(&'static str, &'static str)],
    pub(super) has_data: bool,
}

pub(super) const FIXTURES: &str = "acceptance/fixtures/household";

const fn example(name: &'static str, apps: &'static [(&'static str, &'static str)]) -> Project {
    Project {
        name,
        parent: "examples/household",
        apps,
        has_data: true,
    }
}

pub(super) const MQTT: Project = example("mqtt", &[("mqtt-mosquitto", "2.0.21")]);

pub(super) const LOGBOOK: Project = example("logbook", &[("logbook-recorder", "2.0.21")]);

/// `media` plays what the check of `downloads` has fetched, so it comes later.
pub(super) const EXAMPLE: &[Project] = &[
    Project {
        has_data: false,
        ..example("dns", &[("dns-dnsmasq", "2.91")])
    },
    MQTT,
    LOGBOOK,
    example(
        "blog",
        &[("blog-wordpress", "6.8.2"), ("blog-db", "11.8.3")],
    ),
    example(
        "downloads",
        &[
            ("downloads-vpn", "v3.40.0"),
            ("downloads-transmission", "4.0.6"),
        ],
    ),
    Project {
        has_data: false,
        ..example("media", &[("media-minidlna", "latest")])
    },
    example("sync", &[("sync-syncthing", "1.29.5")]),
];

pub(super) const HOME_ASSISTANT: Project = Project {
    name: "home",
    parent: FIXTURES,
    apps: &[("home-assistant", "2026.1.3")],
    has_data: true,
};
