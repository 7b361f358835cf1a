//! Runs the real rollout code against the simulator, mostly in "stories": random sequences of applies and faults that a
//! seed determines. The tokio clock is paused, so an hour of rollouts takes milliseconds and every run of a seed is the
//! same.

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
mod site;
mod stacks;
mod stage;
mod story;
mod unlisted;
mod witness;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use incus::instance;

use story::{Kind, Setup};
use witness::Moment;

/// Returns the seeds to run: `EXECUTOR_SEEDS=17` for one, `EXECUTOR_SEEDS=0..5000` for a range.
fn seeds() -> core::ops::Range<u64> {
    let asked = std::env::var("EXECUTOR_SEEDS").unwrap_or_else(|_| "0..30".to_owned());
    let (from, to) = asked.split_once("..").unwrap_or((&asked, ""));
    let from = from.parse().expect("a seed");
    from..to.parse().unwrap_or(from + 1)
}

/// The stack size of workers. A debug build of an apply overflows the default stack.
const STACK: usize = 32 << 20;

/// Runs a test with a paused tokio clock and a large stack.
fn with_paused_clock<F: Future<Output = ()>>(test: impl Fn() -> F + Sync) {
    for_each(0..1, |_| {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .start_paused(true)
            .build();
        runtime.expect("a runtime").block_on(async {
            // Make the product's clock follow the paused tokio clock. Otherwise health windows would pass in real time,
            // while tokio's timeouts would expire at once.
            reconcile::clock::set(domain_spec::value::moment::Moment(1_800_000_000_000));
            test().await;
        });
    });
}

/// Calls `play` for each number, on all processors. Stops at the first panic.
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

/// Events that the default seeds must cover. For each entry, some log line must contain all of the entry's strings.
const COVERED: [&[&str]; 9] = [
    &["PUT networks", "/forwards/"],
    &["DELETE networks", "/forwards/"],
    &["/forwards", "Lost"],
    &["POST storage-pools"],
    &["PATCH storage-pools"],
    &["DELETE storage-pools"],
    &["POST instances/db-", "/files"],
    &["power cut"],
    &["killed"],
];

/// Every story keeps all invariants, and a final undisturbed apply repairs the app.
#[test]
fn every_story_of_the_real_executor_ends_well() {
    let seeds = seeds();
    let is_one = seeds.end - seeds.start == 1;
    let began = Instant::now();
    let missing = Mutex::new(COVERED.to_vec());
    for_each(seeds.clone(), |seed| {
        let told = story::run(seed);
        let is_logged = |parts: &[&str]| {
            told.iter()
                .any(|line| parts.iter().all(|part| line.contains(part)))
        };
        missing
            .lock()
            .expect("a lock")
            .retain(|parts| !is_logged(parts));
        if is_one {
            eprintln!("{}", told.join("\n"));
        }
    });
    let stories = seeds.end - seeds.start;
    eprintln!("{stories} stories in {:.0?}", began.elapsed());
    let missing = missing.into_inner().expect("a lock");
    let is_partial = seeds.start > 0 || stories < 30;
    assert!(
        missing.is_empty() || is_partial,
        "no story logs {missing:?}"
    );
}

/// Cuts the power at request 1 of a rollout, then at 30, 59 and so on. `EXECUTOR_CUTS` overrides the interval of 29.
#[test]
fn a_power_cut_at_any_request_is_healed_by_the_next_apply() {
    let every = std::env::var("EXECUTOR_CUTS").ok();
    let every = every.and_then(|every| every.parse().ok()).unwrap_or(29);
    let kinds = [
        (Kind::Stateless, Setup::Bridge, 1),
        (Kind::Stateless, Setup::Plain, 2),
        (Kind::Exclusive, Setup::Stack, 1),
        (Kind::Exclusive, Setup::Plain, 2),
    ];
    for_each(0..2 * kinds.len() as u64, |number| {
        let (kind, setup, replicas) = kinds[number as usize / 2];
        let moment = [Moment::Before, Moment::After][number as usize % 2];
        let mut cuts = 0;
        for request in (1..).step_by(every) {
            let story = story::cut(kind, setup, replicas, (request, moment));
            let told =
                stage::play(&story).unwrap_or_else(|failure| panic!("{story:#?}\n{failure}"));
            if !told.iter().any(|line| line.ends_with("power cut")) {
                break;
            }
            cuts += 1;
        }
        assert!(
            cuts * every > 20,
            "expected a whole rollout, but got {cuts} cuts"
        );
    });
}

/// Repeated applies of a broken image cause no outage. Applying the old image again changes no instance.
#[test]
fn a_failing_image_takes_nothing_down() {
    for_each(0..2, |number| {
        let kind = [Kind::Stateless, Kind::Exclusive][number as usize];
        for image in story::BAD {
            let told = stage::play(&story::failing(kind, image));
            let told = told.unwrap_or_else(|failure| panic!("{kind:?} {image}\n{failure}"));
            let last_failure = told.iter().rposition(|line| line.contains("failed: "));
            let after = told[last_failure.expect("it fails")..].iter();
            let after = after.take_while(|line| !line.ends_with("destroys"));
            let changes =
                after.filter(|line| line.contains(" instances") && !line.contains("PATCH"));
            assert_eq!(changes.count(), 0, "{kind:?} {image}\n{}", told.join("\n"));
        }
    });
}

/// Stories must be deterministic, so that a failing seed can be replayed anywhere.
#[test]
fn a_seed_gives_the_same_log_twice() {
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

/// The other tests rely on this: the paused clock doesn't advance while a request is in flight.
#[tokio::test(start_paused = true)]
async fn the_paused_clock_does_not_advance_during_requests() {
    let site = site::Site::start(0, &[]).await;
    let client = process::cluster(&site.socket).client;
    let began = tokio::time::Instant::now();
    for _ in 0..1000 {
        client
            .send(instance::list("default"))
            .await
            .expect("a list");
    }
    assert_eq!(began.elapsed(), Duration::ZERO);
}
