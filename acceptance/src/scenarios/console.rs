//! Tests the console of real agents, with curl and in a real browser.

mod client;
mod devices;
mod load;
mod outage;
mod proxy;
mod roles;
mod server;

use crate::scenario::{Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "the_console_acts_only_for_a_key_with_the_role",
        proves: "A link works once, and curl trusts the console through its root. A restart is in the audit trail, a log stays \
                 free of secrets, and a command has its limits. A revocation ends an open log.",
        group: "console",
        needs: &[Need::Incus7],
        seconds: 55,
        tier: Tier::Test,
        run: server::run,
    },
    Scenario {
        name: "a_browser_gets_from_the_console_what_its_role_allows",
        proves: "On three members, Chromium tries each request with each role, without a key, with a revoked key and from another \
                 origin. curl tries a foreign host name. A phone restarts an app, and shows a hostile log as text. Prometheus \
                 scrapes the consoles as the example says.",
        group: "console",
        needs: &[Need::Chromium, Need::Images],
        seconds: 200,
        tier: Tier::Soak,
        run: roles::run,
    },
    Scenario {
        name: "a_phone_confirms_that_a_member_is_off",
        proves: "A member loses its power while its console moves an app. On a phone, another member's console confirms that, \
                 and PostgreSQL answers with its rows. The agent finishes the move.",
        group: "console",
        needs: &[Need::Chromium, Need::Images, Need::LoopDevices],
        seconds: 400,
        tier: Tier::Soak,
        run: outage::run,
    },
    Scenario {
        name: "the_console_runs_bounded_commands_on_a_device",
        proves: "Through the console, a command on a device gives its stdout, its stderr and its exit code. It is killed at its \
                 time limit, its output is cut, and an offline device and a key without `exec` are refused.",
        group: "console",
        needs: &[Need::Registry],
        seconds: 70,
        tier: Tier::Scenarios,
        run: devices::run,
    },
    Scenario {
        name: "the_console_is_a_site_of_the_proxy",
        proves: "The module `proxy` verifies the console with its root, and passes a sign-in and a live log on.",
        group: "console",
        needs: &[Need::Images],
        seconds: 70,
        tier: Tier::Scenarios,
        run: proxy::run,
    },
    Scenario {
        name: "open_logs_and_a_flood_of_sign_ins_cost_no_lease",
        proves: "With 60 apps on three members, twenty open logs and a flood of sign-ins end no log, restart no agent, and cut \
                 no app off. It prints the time until the first screen.",
        group: "console",
        needs: &[Need::Chromium, Need::Images, Need::LoopDevices],
        seconds: 600,
        tier: Tier::Soak,
        run: load::run,
    },
];
