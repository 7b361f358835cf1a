//! The real executor against the Incus in memory, in one process, on a clock that stands still while anybody has something to
//! do: an hour of rollouts takes milliseconds, and a seed tells the same story on every machine.
//!
//! ```text
//! seed ──> story.rs ──> stage.rs ──> process.rs ──> reconcile ──> socket ──> the server in memory
//!                                                                              │ each request
//!          a failure, made short <── invariants.rs <── seen.rs <── witness.rs <┘ which may get lost, or be the last one
//!                                                     happening.rs <┘ machines fail meanwhile, and people act by hand
//! ```
//!
//! `judge.rs` shows that each invariant finds what it is there for.

mod act;
#[path = "../server/archive.rs"]
mod archive;
mod declared;
mod fixtures;
mod happening;
mod invariants;
mod judge;
mod life;
mod many;
mod paused;
mod plan;
mod process;
mod random;
mod seen;
mod stacks;
mod stage;
mod story;
mod unlisted;
mod witness;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use incus::instance;
use simulator::server::{Options, Server};

use story::Kind;
use witness::Moment;

/// `EXECUTOR_SEEDS=17` plays one story, `EXECUTOR_SEEDS=0..5000` many.
fn seeds() -> core::ops::Range<u64> {
    let asked = std::env::var("EXECUTOR_SEEDS").unwrap_or_else(|_| "0..30".to_owned());
    let (from, to) = asked.split_once("..").unwrap_or((&asked, ""));
    let from = from.parse().expect("a seed");
    from..to.parse().unwrap_or(from + 1)
}

/// Unoptimised, an apply needs more than the stack of a test.
const STACK: usize = 32 << 20;

/// Runs a test on a clock that stands still while anybody has something to do.
fn on_a_still_clock<F: Future<Output = ()>>(test: impl Fn() -> F + Sync) {
    for_each(0..1, |_| {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .start_paused(true)
            .build();
        runtime.expect("a runtime").block_on(async {
            // Otherwise health windows would last real time, while timeouts pass in no time.
            reconcile::context::clock::set(domain::value::moment::Moment(1_800_000_000_000));
            test().await;
        });
    });
}

/// Does this for all numbers, on all processors. The first failure ends it.
fn for_each(numbers: core::ops::Range<u64>, play: impl Fn(u64) + Sync) {
    let next = AtomicU64::new(numbers.start);
    let processors = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| {
        for _ in 0..processors {
            let worker = thread::Builder::new().stack_size(STACK);
            let play = || {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    if number >= numbers.end {
                        return;
                    }
                    let played = catch_unwind(AssertUnwindSafe(|| play(number)));
                    if let Err(failure) = played {
                        next.store(numbers.end, Ordering::Relaxed);
                        resume_unwind(failure);
                    }
                }
            };
            worker.spawn_scoped(scope, play).expect("a thread");
        }
    });
}

/// Whatever goes wrong, what serves goes on serving, what is done was recorded first, and the next apply heals it all.
#[test]
fn every_story_of_the_real_executor_ends_well() {
    let seeds = seeds();
    let is_one = seeds.end - seeds.start == 1;
    let began = Instant::now();
    for_each(seeds.clone(), |seed| {
        let told = story::run(seed);
        if is_one {
            eprintln!("{}", told.join("\n"));
        }
    });
    let stories = seeds.end - seeds.start;
    eprintln!("{stories} stories in {:.0?}", began.elapsed());
}

/// A power cut before or after any request of a rollout is healed by the next apply, whether the old workload goes on
/// meanwhile or stops first. `EXECUTOR_CUTS=1` cuts at every request, otherwise it is every 29th.
#[test]
fn a_power_cut_at_any_request_is_healed_by_the_next_apply() {
    let every = std::env::var("EXECUTOR_CUTS").ok();
    let every = every.and_then(|every| every.parse().ok()).unwrap_or(29);
    let kinds = [
        (Kind::Stateless, 1),
        (Kind::Stateless, 2),
        (Kind::Exclusive, 1),
        (Kind::Exclusive, 2),
    ];
    for_each(0..2 * kinds.len() as u64, |number| {
        let (kind, replicas) = kinds[number as usize / 2];
        let moment = [Moment::Before, Moment::After][number as usize % 2];
        let mut cuts = 0;
        for request in (1..).step_by(every) {
            let story = story::cut(kind, replicas, (request, moment));
            let told =
                stage::play(&story).unwrap_or_else(|failure| panic!("{story:#?}\n{failure}"));
            if !told.iter().any(|line| line.ends_with("power cut")) {
                break;
            }
            cuts += 1;
        }
        assert!(cuts * every > 20, "{cuts} cuts are no rollout");
    });
}

/// An image that fails takes nothing down that served, however often it is tried. Changed back, there is nothing to do.
#[test]
fn a_failing_image_takes_nothing_down() {
    for_each(0..2, |number| {
        let kind = [Kind::Stateless, Kind::Exclusive][number as usize];
        for image in story::BAD {
            let told = stage::play(&story::failing(kind, image));
            let told = told.unwrap_or_else(|failure| panic!("{kind:?} {image}\n{failure}"));
            let last_failure = told.iter().rposition(|line| line.contains("failed: "));
            let after = &told[last_failure.expect("it fails")..];
            let changes = after.iter().filter(|line| line.contains("  instances"));
            assert_eq!(changes.count(), 0, "{kind:?} {image}\n{}", told.join("\n"));
        }
    });
}

/// A failure is one for everybody.
#[test]
fn a_seed_tells_the_same_story_again() {
    for_each(3..7, |seed| {
        let story = story::story(seed);
        let told = || stage::play(&story).unwrap_or_else(|failure| failure.told);
        let (once, again) = (told(), told());
        let other = once.iter().zip(&again).find(|(one, other)| one != other);
        assert!(
            other.is_none() && once.len() == again.len(),
            "seed {seed}: {other:?}"
        );
    });
}

/// All of this stands on that: while a request is on its way, no time passes.
#[tokio::test(start_paused = true)]
async fn the_clock_stands_still_while_anybody_has_something_to_do() {
    let folder = tempfile::tempdir().expect("a folder");
    let socket = folder.path().join("socket");
    let _server = Server::start(&socket, &Options::default()).expect("a server");
    let client = process::cluster(&socket).client;
    let began = tokio::time::Instant::now();
    for _ in 0..1000 {
        client
            .send(instance::list("default"))
            .await
            .expect("a list");
    }
    assert_eq!(began.elapsed(), Duration::ZERO);
}
