//! Stories that mix all operations and faults, with the real agents on the simulator.
//!
//! - `STORY_SEEDS=0..2000` chooses the random stories. Those that fail are saved in `target/tmp/stories`. To keep one
//!   as a test, move it to `saved`. The shortest of each kind of failure is shrunk, unless `STORY_SHRINK=no` is set.
//! - `STORY_FILE=PATH` replays that file or folder instead of `saved`.
//! - `STORY_LOG=info` prints the events and the log of all processes. `debug` adds each change, and `trace` each read.

#[path = "../server/archive.rs"]
mod archive;
#[path = "../executor/fixtures.rs"]
#[expect(dead_code, reason = "other test programs use the rest")]
mod fixtures;
#[path = "../agent/lan.rs"]
#[expect(dead_code, reason = "the agent's tests use the rest")]
mod lan;
#[path = "../executor/random.rs"]
mod random;

mod checks;
mod ending;
mod faults;
mod fleet;
mod generate;
mod play;
mod process;
mod story;
mod traffic;
mod truth;
mod user;
mod world;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;
use std::{env, fs, thread};

use reconcile::clock;
use tracing_subscriber::fmt::format::Writer;

use checks::Failure;
use play::{play, shrink};
use story::Story;

const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

#[test]
fn random_stories_keep_all_promises() {
    init_log();
    let seeds = env::var("STORY_SEEDS").unwrap_or_else(|_| "0..4".to_owned());
    let (first, end) = seeds.split_once("..").expect("a range such as 0..100");
    let seeds = first.parse::<u64>().expect("a seed")..end.parse().expect("a seed");
    let failed = on_all_cores(seeds, |seed| {
        if seed % 100 == 99 {
            eprintln!("playing seed {seed}");
        }
        let story = generate::story(seed);
        let failure = play(&story).err()?;
        eprintln!("seed {seed}: {}", failure.title);
        save(seed, &story, &failure);
        Some((seed, failure))
    });
    eprintln!("{}", faults::tally::report());
    let mut groups: BTreeMap<String, BTreeMap<u64, Failure>> = BTreeMap::new();
    for (seed, failure) in failed {
        groups
            .entry(failure.title.clone())
            .or_default()
            .insert(seed, failure);
    }
    let reports = on_all_cores(groups.into_values(), save_shortest);
    assert!(reports.is_empty(), "\n{}", reports.join("\n"));
}

#[test]
fn saved_stories_keep_all_promises() {
    init_log();
    let path = env::var_os("STORY_FILE").map_or_else(
        || Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stories/saved"),
        PathBuf::from,
    );
    let files: Vec<PathBuf> = match fs::read_dir(&path) {
        Ok(entries) => entries.map(|entry| entry.expect("a file").path()).collect(),
        Err(_) => vec![path],
    };
    assert!(!files.is_empty(), "the folder has no story");
    let reports = on_all_cores(files.into_iter(), |file| {
        let story = fs::read_to_string(&file)
            .expect("a file")
            .parse()
            .expect("a story");
        let Failure { title, detail } = play(&story).err()?;
        Some(format!("{}: {title}\n{detail}\n", file.display()))
    });
    assert!(reports.is_empty(), "\n{}", reports.join("\n"));
}

#[test]
fn a_story_reads_back_as_written() {
    for story in (0..200).map(generate::story) {
        assert_eq!(story.to_string().parse().ok(), Some(story));
    }
}

/// Shrinks and saves the shortest story with one kind of failure. Returns a report of all their seeds.
fn save_shortest(failures: BTreeMap<u64, Failure>) -> Option<String> {
    let seeds = Vec::from_iter(failures.keys().copied());
    let (seed, failure) = failures
        .into_iter()
        .min_by_key(|(seed, _)| generate::story(*seed).events.len())?;
    let (story, failure) = match env::var("STORY_SHRINK").as_deref() {
        Ok("no") => (generate::story(seed), failure),
        _ => shrink(generate::story(seed), failure),
    };
    let (file, Failure { title, detail }) = (save(seed, &story, &failure), failure);
    Some(format!(
        "== {title}\nSeeds: {seeds:?}\n{detail}\nSTORY_FILE={}\n{story}",
        file.display()
    ))
}

fn save(seed: u64, story: &Story, failure: &Failure) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("stories");
    let file = folder.join(format!("{seed}.story"));
    let comment = format!("{}\n{}", failure.title, failure.detail).replace('\n', "\n# ");
    fs::create_dir_all(&folder).expect("a folder");
    fs::write(&file, format!("# {comment}\n{story}")).expect("a file");
    file
}

fn on_all_cores<T, R: Send>(
    items: impl Iterator<Item = T> + Send,
    work: impl Fn(T) -> Option<R> + Sync,
) -> Vec<R> {
    let (items, results) = (Mutex::new(items), Mutex::new(Vec::new()));
    let next = || items.lock().expect("the items").next();
    let worker = || {
        for result in std::iter::from_fn(next).filter_map(&work) {
            results.lock().expect("the results").push(result);
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            // The futures of a debug build need a large stack.
            thread::Builder::new()
                .stack_size(16 << 20)
                .spawn_scoped(scope, worker)
                .expect("a thread");
        }
    });
    results.into_inner().expect("the results")
}

fn init_log() {
    let Ok(level) = env::var("STORY_LOG") else {
        return;
    };
    let true_time: fn(&mut Writer<'_>) -> std::fmt::Result = |writer| {
        let offset = clock::set_offset(0);
        let elapsed = clock::now().since(world::START);
        clock::set_offset(offset);
        write!(writer, "{:8.3}", elapsed.as_secs_f64())
    };
    let level: tracing::Level = level.parse().expect("info, debug or trace");
    let log = tracing_subscriber::fmt()
        .with_max_level(level)
        .with_target(false);
    let _ = log.with_timer(true_time).with_test_writer().try_init();
}
