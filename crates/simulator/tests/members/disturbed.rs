//! Tests of joins with faults: killed processes, joins that fail halfway, and machines that are switched off or
//! reinstalled.

use domain_machines::member::decision::Refusal;
use reconcile::member::pass::PassOutcome;
use serde_json::json;
use simulator::server::{Machine, System};

use crate::direct::{add_instance, add_pool, add_volume};
use crate::random::Random;
use crate::site::{Fault, NAMES, STAGES, Site, is_thorough};

/// The steps that make a new machine ready to join, in any order: trust the client, finish the seed, update Incus.
const PREPARATIONS: [fn(&Machine); 3] = [
    |machine| machine.host().trusts_clients = true,
    |machine| machine.host().system = System::incusos(true),
    |machine| machine.host().extensions.resize(2, "instance_oci"),
];

async fn happen(site: &mut Site, random: &mut Random) {
    let name = random.pick(&NAMES);
    let machine = site.testbed[name].clone();
    match random.below(28) {
        0 => drop(site.memory.remove(name)),
        1 | 2 => machine.switch(random.below(3) > 0),
        3 => machine.lose_volume("images"),
        4 | 5 if name != "a" && !machine.is_clustered() => {
            machine.reinstall();
            let mut host = machine.host();
            host.trusts_clients = random.below(2) == 0;
            host.system = System::incusos(random.below(2) == 0);
            host.extensions.truncate(1 + random.below(2) as usize);
        }
        6..10 if name != "a" => random.pick(&PREPARATIONS)(&machine),
        _ if site.answers() => {
            machine.host().join_fails_at = STAGES.get(random.below(5) as usize).copied();
            site.apply(name, Fault::draw(random)).await;
            machine.host().join_fails_at = None;
        }
        _ => {}
    }
}

#[tokio::test(start_paused = true)]
async fn every_disturbance_of_a_join_is_survived() {
    for seed in 0..if is_thorough() { 400 } else { 12 } {
        eprintln!("seed {seed}");
        let (mut site, mut random) = (Site::new().await, Random::new(seed));
        for _ in 0..random.below(50) {
            happen(&mut site, &mut random).await;
        }
        for name in NAMES {
            site.testbed[name].switch(true);
        }
        for prepare in PREPARATIONS {
            prepare(&site.testbed["b"]);
            prepare(&site.testbed["c"]);
        }
        site.settle().await;
    }
}

#[tokio::test(start_paused = true)]
async fn every_step_of_a_join_can_run_twice() {
    let mut site = Site::new().await;
    site.apply("a", Fault::Twice).await;
    for fails_at in [Some(STAGES[2]), None] {
        site.testbed["b"].host().join_fails_at = fails_at;
        site.apply("b", Fault::KilledAfter(0)).await;
        site.memory.clear();
        site.apply("b", Fault::Twice).await;
    }
    site.settle().await;
}

/// A machine with user data is refused, even if it also has leftovers of a failed join.
#[tokio::test(start_paused = true)]
async fn a_machine_with_data_is_refused_and_left_unchanged() {
    let mut site = Site::new().await;
    site.apply("a", Fault::None).await;
    let machine = site.testbed["b"].clone();
    for failed_at in STAGES.map(Some).into_iter().chain([None]) {
        for held in [
            "instance web",
            "custom volume local/data",
            "storage pool tank",
            "network mybr0",
        ] {
            machine.reinstall();
            machine.host().join_fails_at = failed_at;
            if failed_at.is_some() {
                site.apply("b", Fault::KilledAfterJoin).await;
            }
            match held {
                "instance web" => {
                    add_pool(&machine, "local");
                    add_instance(&machine, "web", json!({})).await;
                }
                "custom volume local/data" => {
                    add_pool(&machine, "local");
                    add_volume(&machine, "data");
                }
                "storage pool tank" => add_pool(&machine, "tank"),
                _ => machine.add_network("mybr0"),
            }
            let before = site.testbed.writes();
            let passed = site.apply("b", Fault::None).await;
            let Some(PassOutcome::Refused(Refusal::NotEmpty { holds })) = passed else {
                panic!("{held} after {failed_at:?}: {passed:?}");
            };
            assert!(holds.iter().any(|one| one == held), "{held}: {holds:?}");
            assert_eq!(site.testbed.writes(), before);
        }
    }
}
