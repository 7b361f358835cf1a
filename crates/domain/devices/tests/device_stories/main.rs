//! Seeded stories for devices that mix applies, renames, reboots, outages and older copies of the server. All decisions
//! are those of `domain_devices`. NATS, Podman and OpenTofu are models.
//!
//! `STORY_SEEDS=0..2000` chooses the stories.

#![expect(clippy::disallowed_methods, reason = "a variable chooses the seeds")]

mod machine;
mod server;
mod story;
mod tofu;
mod world;

#[test]
fn random_stories_of_devices_keep_all_promises() {
    let seeds = std::env::var("STORY_SEEDS").unwrap_or_else(|_| "0..100".to_owned());
    let (first, end) = seeds.split_once("..").expect("a range such as 0..100");
    for seed in first.parse().expect("a seed")..end.parse().expect("a seed") {
        let mut events = story::generate(seed);
        let Err(mut failure) = world::play(&events) else {
            continue;
        };
        // Leaves out each event that the failure doesn't need.
        for index in (0..events.len()).rev() {
            let shorter = [&events[..index], &events[index + 1..]].concat();
            if let Err(error) = world::play(&shorter) {
                (events, failure) = (shorter, error);
            }
        }
        panic!("seed {seed}: {failure}\n{events:?}");
    }
}
