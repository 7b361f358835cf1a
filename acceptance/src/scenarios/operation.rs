//! Tests daily operation: notifications and automatic updates.

pub(crate) mod notifications;
mod updates;
mod volumes;

use crate::scenario::{Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "the_agent_updates_an_app_and_tells_ntfy",
        proves: "Under load, a tag moves to a good image, to a broken one and back. No connection is lost, the broken image is \
             tried once, every plan is empty, and ntfy gets a test and both results.",
        group: "operation",
        needs: &[Need::Incus7, Need::Registry, Need::Ntfy],
        seconds: 120,
        tier: Tier::Test,
        run: updates::moving_tag,
    },
    Scenario {
        name: "outdated_names_a_moved_tag_and_higher_versions",
        proves: "`outdated` compares a tag with the others of its form in a real registry, also beside a digest. It changes \
                 nothing, and fails if the registry is down.",
        group: "operation",
        needs: &[Need::Incus7, Need::Registry],
        seconds: 30,
        tier: Tier::Scenarios,
        run: updates::outdated,
    },
    Scenario {
        name: "an_image_that_moves_its_volume_waits_for_a_person",
        proves: "A tag moves to an image whose VOLUME is only partly covered. The plan of `follow` warns. With `auto`, the agent \
             names the path, and updates the app only after a volume covers it.",
        group: "operation",
        needs: &[Need::Incus7, Need::Registry],
        seconds: 60,
        tier: Tier::Scenarios,
        run: volumes::moved_volume,
    },
    Scenario {
        name: "a_power_cut_with_ten_apps_is_one_message",
        proves: "The member with the acting agent and ten apps loses power. ntfy gets one message, and one when all is well.",
        group: "operation",
        needs: &[Need::Incus7, Need::Ntfy],
        seconds: 480,
        tier: Tier::Soak,
        run: notifications::power_cut,
    },
    Scenario {
        name: "a_silent_receiver_delays_no_repair_and_gets_the_current_problems",
        proves: "The agent repairs an app while its receiver is down, reports the lasting problem once it is back, and calls \
             the heartbeat every minute.",
        group: "operation",
        needs: &[Need::Incus7, Need::Ntfy],
        seconds: 300,
        tier: Tier::Soak,
        run: notifications::silent_receiver,
    },
    Scenario {
        name: "an_agent_that_cannot_read_the_cluster_says_so",
        proves: "Incus is down. The agent sends one message and no heartbeat, and another message when Incus is back.",
        group: "operation",
        needs: &[Need::Incus7, Need::Ntfy],
        seconds: 330,
        tier: Tier::Soak,
        run: notifications::without_cluster,
    },
];
