//! Seeded stories for network leases. `Node`, `Peers`, `Poll` and the checks of a fence are those of
//! `domain_protection::network_lease`. The kernel, the LAN, Incus and the order of an agent's requests are models.
//!
//! `STORY_SEEDS=0..2000` chooses the random stories.

#![expect(clippy::disallowed_methods, reason = "a variable chooses the seeds")]

mod agent;
mod cases;
mod checks;
mod failover;
mod faults;
mod generate;
mod incus;
mod kernel;
mod network;
mod pass;
mod sabotage;
mod state;
mod story;
mod workloads;
mod world;

#[test]
#[expect(clippy::disallowed_macros, reason = "`make stories` shows the sums")]
fn random_stories_of_leases_keep_all_promises() {
    let seeds = std::env::var("STORY_SEEDS").unwrap_or_else(|_| "0..12".to_owned());
    let (first, end) = seeds.split_once("..").expect("a range such as 0..100");
    let (mut failovers, mut releases) = (0, 0);
    for seed in first.parse().expect("a seed")..end.parse().expect("a seed") {
        let mut story = generate::story(seed);
        let mut failure = match checks::play_and_recover(&story) {
            Ok(outcome) => {
                failovers += outcome.failovers;
                releases += outcome.releases;
                continue;
            }
            Err(failure) => failure,
        };
        // Leaves out each event that the failure doesn't need.
        for index in (0..story.events.len()).rev() {
            let mut shorter = story.clone();
            shorter.events.remove(index);
            if let Err(other) = checks::play_and_recover(&shorter)
                && other.broken == failure.broken
            {
                (story, failure) = (shorter, other);
            }
        }
        panic!("{story}\n{failure}");
    }
    eprintln!("seeds {seeds}: {failovers} failovers during faults, {releases} releases");
}
