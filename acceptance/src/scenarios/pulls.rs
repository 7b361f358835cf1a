//! Tests apps whose images come from an OCI registry, a simplestreams server or another Incus server.

mod killed;
mod layers;
mod lists;
mod login;
mod own;
mod proxied;
mod public;
mod registry;
mod site;
mod watched;
mod web_proxy;

use crate::scenario::{Need, Scenario, Tier};

const OCI: &[Need] = &[Need::Incus7, Need::Registry];

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "an_app_runs_an_oci_image_that_the_cluster_pulls",
        proves: "An app's image is pulled once, and a second plan is empty. A moved tag changes nothing, even for a \
                 new replica or with the registry down. Without registry and cached image, scaling down works and \
                 scaling up fails. A destroy deletes the image.",
        group: "images",
        needs: OCI,
        seconds: 20,
        tier: Tier::Scenarios,
        run: registry::pinned,
    },
    Scenario {
        name: "a_followed_tag_is_shown_by_the_plan_and_rolled_out_by_its_apply",
        proves: "The plan shows the new digest of a followed tag, even if only the image's configuration differs, and \
                 the apply rolls it out and deletes the old image. With the registry down, the plan only warns, and \
                 other changes still apply.",
        group: "images",
        needs: OCI,
        seconds: 20,
        tier: Tier::Scenarios,
        run: registry::follow,
    },
    Scenario {
        name: "every_member_runs_an_image_that_one_has_pulled",
        proves: "Two apps in one apply share a single pull of their image, and run it on all three members. Five \
                 other images in one apply need one pull each.",
        group: "images",
        needs: OCI,
        seconds: 30,
        tier: Tier::Scenarios,
        run: registry::cluster,
    },
    Scenario {
        name: "images_are_looked_up_through_the_proxy_of_the_environment",
        proves: "The provider reaches a registry through HTTPS_PROXY or http_proxy with a password, and directly if NO_PROXY \
                 lists it. A wrong password for the proxy is an error that names the variable and not the password.",
        group: "images",
        needs: OCI,
        seconds: 12,
        tier: Tier::Scenarios,
        run: proxied::lookups,
    },
    Scenario {
        name: "an_app_runs_an_image_of_a_registry_with_a_password",
        proves: "With a login in the provider block an app runs a private image. A wrong password fails and touches nothing. A \
                 new password starts no rollout, and the agent pulls with it. No password is in the output, the plan, the \
                 state, the image's marks or the agent's log, and a destroy deletes the stored one.",
        group: "images",
        needs: OCI,
        seconds: 30,
        tier: Tier::Scenarios,
        run: login::private,
    },
    Scenario {
        name: "an_oci_image_is_refused_on_the_older_incus",
        proves: "An app with an OCI image on Incus 6.0 is refused before anything is changed, and the error says which Incus \
                 it needs.",
        group: "images",
        needs: &[Need::Registry],
        seconds: 8,
        tier: Tier::Scenarios,
        run: registry::too_old,
    },
    Scenario {
        name: "apps_with_the_same_image_layers_each_get_their_own_image",
        proves: "Two apps whose images share their layers each start with their own image's configuration, although \
                 Incus may give both one fingerprint. So do apps that are added later.",
        group: "images",
        needs: OCI,
        seconds: 20,
        tier: Tier::Scenarios,
        run: layers::apart,
    },
    Scenario {
        name: "an_image_of_somebody_else_is_left_alone",
        proves: "If Incus confuses an app's image with a user's aliased image that has the same layers, the apply \
                 fails and leaves that image alone. The provider replaces such an image only if Incus merely cached \
                 it.",
        group: "images",
        needs: OCI,
        seconds: 15,
        tier: Tier::Scenarios,
        run: layers::foreign,
    },
    Scenario {
        name: "an_app_runs_the_newest_image_of_a_list",
        proves: "On Incus 6.0, an app runs the newest simplestreams image of its alias, and a destroy deletes the \
                 image. A newer image is rolled out only if the alias is followed. If Incus has cached an older \
                 index, the apply says so and the old workload keeps serving.",
        group: "images",
        needs: &[],
        seconds: 25,
        tier: Tier::Scenarios,
        run: lists::newest,
    },
    Scenario {
        name: "an_app_runs_a_public_image_of_another_incus_server",
        proves: "An app runs an image from another Incus server, by alias or fingerprint. The plan shows when a \
                 followed alias moves. An unknown alias fails without changes, and a destroy works without that \
                 server.",
        group: "images",
        needs: &[],
        seconds: 30,
        tier: Tier::Scenarios,
        run: public::incus,
    },
    Scenario {
        name: "a_followed_alias_of_the_cluster_is_rolled_out_when_it_moves",
        proves: "A moved local alias is rolled out only to apps that follow it. The provider never deletes local \
                 images. If a replica's image is gone, it is recreated from the alias's current image.",
        group: "images",
        needs: &[],
        seconds: 15,
        tier: Tier::Scenarios,
        run: own::followed,
    },
    Scenario {
        name: "a_pull_survives_a_kill_at_each_of_its_requests",
        proves: "The provider is killed around the requests that pull, mark and delete an image. The next apply or \
                 destroy finishes, and leaves no unused image.",
        group: "images",
        needs: OCI,
        seconds: 60,
        tier: Tier::Scenarios,
        run: killed::pull,
    },
    Scenario {
        name: "a_stalled_download_is_shown_and_delays_no_other_app",
        proves: "`status --watch` waits for the first apply, and then shows the progress of a download and the trial, in \
                 a terminal and in a pipe. An app with another image finishes while that download stalls.",
        group: "images",
        needs: OCI,
        seconds: 35,
        tier: Tier::Test,
        run: watched::first_apply,
    },
];
