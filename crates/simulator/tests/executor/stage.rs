//! The stage: an Incus in memory, and the processes of a story on it, one after the other or two at once.
//!
//! `process.rs` runs the real executor, and `witness.rs` looks on. Judged here is how applies end, and what they leave behind.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use domain::value::moment::Moment;
use futures_util::future::join;
use reconcile::context::clock;
use reconcile::error::Error;
use simulator::server::{Options, Server};
use tempfile::TempDir;
use tokio::runtime::Builder;
use tokio::time::{sleep, timeout};

use crate::declared::{APP, give_images, spec};
use crate::happening::{Happening, repair};
use crate::invariants::{Judge, hold};
use crate::plan::plan;
use crate::process::{Work, apply, destroy};
use crate::story::{Act, Failure, GOOD, Kind, Story, Wish};
use crate::witness::{Process, Trouble, Witness};

const MEMBERS: usize = 3;

/// How long the machines are off after a power cut.
const OFF: Duration = Duration::from_secs(60);

/// Long after everything that Incus was still at when the trouble ended.
const CALM: Duration = Duration::from_secs(600);

/// Long after the limit of every apply.
const FOR_EVER: Duration = Duration::from_secs(4 * 3600);

struct Stage {
    kind: Kind,
    folder: TempDir,
    server: Server,
    witness: Arc<Witness>,
    processes: u8,
    /// Something has happened to the fleet that was not repaired yet. Nothing is known then of how an apply has to end.
    is_disturbed: bool,
}

/// How a process ended.
enum End {
    Killed,
    /// It would go on for ever.
    Never,
    Ended(Result<(), Error>),
}

/// Plays a story to its end, repairs the machines, and applies twice more, in fair weather. Whatever has happened, the first
/// apply heals it by the steps that its plan has shown, and the second one has nothing to do.
pub(crate) fn play(story: &Story) -> Result<Vec<String>, Failure> {
    let mut runtime = Builder::new_current_thread();
    let runtime = runtime.enable_all().start_paused(true).build();
    runtime.expect("a runtime").block_on(async {
        // Any time will do.
        clock::set(Moment(1_800_000_000_000));
        let mut stage = Stage::new(story).await;
        for act in &story.acts {
            stage.act(act).await;
        }
        stage.act(&Act::Repair).await;
        let wish = Wish {
            image: GOOD[0],
            replicas: 2,
        };
        stage.apply_as_planned(wish).await;
        let acts = stage.witness.notes().judge.acts;
        stage.apply_as_planned(wish).await;
        let more = stage.witness.notes().judge.acts - acts;
        stage.hold(more == 0, "what_is_as_declared_is_left_alone", || {
            format!("{more} more changes")
        });
        let mut notes = stage.witness.notes();
        let told = core::mem::take(&mut notes.told);
        match notes.violation.take() {
            None => Ok(told),
            Some(violation) => Err(Failure { violation, told }),
        }
    })
}

impl Stage {
    async fn new(story: &Story) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let options = Options {
            members: MEMBERS,
            latency: story.latency,
            unpacking: story.unpacking,
            instances_of_others: 2,
            shared_pool: None,
        };
        let socket = folder.path().join("all");
        let server = Server::start(&socket, &options).expect("a server");
        give_images(&socket).await;
        let wish = Wish {
            image: GOOD[0],
            replicas: 0,
        };
        let judge = Judge::new(&spec(story.kind, wish));
        Self {
            kind: story.kind,
            folder,
            witness: Arc::new(Witness::new(judge, server.control())),
            server,
            processes: 0,
            is_disturbed: false,
        }
    }

    fn hold(&self, holds: bool, invariant: &'static str, told: impl FnOnce() -> String) {
        let judged = hold(holds, invariant, told);
        self.witness.notes().judge(|_| judged);
    }

    async fn act(&mut self, act: &Act) {
        // What comes after a violation proves nothing.
        if self.witness.notes().violation.is_some() {
            return;
        }
        match *act {
            Act::Apply(wish, trouble) => {
                self.witness.notes().judge.declare_at_most(wish.replicas);
                let (process, socket) = self.open_door(trouble, &format!("applies {wish:?}"));
                let spec = spec(self.kind, wish);
                let end = run(&process, apply(&socket, &spec)).await;
                self.note(trouble);
                self.judge_apply(wish, trouble, &end);
                self.power_returns(&end, trouble).await;
            }
            Act::Race([one, other], later) => {
                let troubles = [one.1, other.1];
                let fewest = one.0.replicas.min(other.0.replicas);
                self.witness.notes().judge.declare_at_most(fewest);
                let doors = [one, other].map(|(wish, trouble)| {
                    let door = self.open_door(trouble, &format!("applies {wish:?} in a race"));
                    (door, spec(self.kind, wish))
                });
                let [((first, at), one), ((second, there), other)] = &doors;
                let late = async {
                    sleep(Duration::from_millis(later)).await;
                    run(second, apply(there, other)).await
                };
                let ends: [End; 2] = join(run(first, apply(at, one)), late).await.into();
                for (end, trouble) in ends.iter().zip(troubles) {
                    self.note(trouble);
                    self.tell(end);
                    self.power_returns(end, trouble).await;
                }
            }
            Act::Destroy(trouble) => {
                self.witness.notes().judge.declare_at_most(0);
                let (process, socket) = self.open_door(trouble, "destroys");
                let end = run(&process, destroy(&socket, APP)).await;
                self.note(trouble);
                self.tell(&end);
                self.power_returns(&end, trouble).await;
                let is_gone = matches!(end, End::Ended(Ok(())));
                if is_gone {
                    let left = self.witness.notes().judge.forget();
                    let is_clean = left.is_empty() || self.is_disturbed;
                    self.hold(is_clean, "a_destroy_leaves_nothing", || format!("{left:?}"));
                }
                let is_calm = trouble == Trouble::default() && !self.is_disturbed;
                self.hold(
                    is_gone || !is_calm,
                    "an_undisturbed_apply_succeeds",
                    String::new,
                );
            }
            Act::Happens(happening) => {
                self.is_disturbed = true;
                let happens = {
                    let mut notes = self.witness.notes();
                    notes.look(&self.witness.control);
                    happening.begin(&self.witness.control, &mut notes)
                };
                happens.await;
                if happening == Happening::RecordLost {
                    self.witness.notes().judge.forget_generations();
                }
            }
            Act::Repair => {
                self.witness.notes().tell("machines are repaired");
                self.witness.notes().judge.disturb(None);
                // What was still on its way arrives first.
                sleep(CALM).await;
                repair(&self.witness.control).await;
                give_images(&self.folder.path().join("all")).await;
                sleep(CALM).await;
                self.is_disturbed = false;
            }
        }
    }

    /// Notes what an apply has met with.
    fn note(&mut self, trouble: Trouble) {
        let is_held = trouble.weather > 0 && trouble.requests_are_held;
        self.is_disturbed |= is_held || trouble.meanwhile.iter().any(Option::is_some);
    }

    /// After a power cut all machines start again.
    async fn power_returns(&self, end: &End, trouble: Trouble) {
        if !trouble.power_cut || !matches!(end, End::Killed) {
            return;
        }
        self.witness.notes().tell("power cut");
        self.witness.notes().judge.disturb(None);
        let control = &self.witness.control;
        let members = control.members();
        members.iter().for_each(|member| control.power_off(member));
        sleep(OFF).await;
        members.iter().for_each(|member| control.bring_back(member));
        self.witness.notes().look(control);
    }

    /// An apply that nothing disturbs takes the steps that its plan has shown.
    async fn apply_as_planned(&mut self, wish: Wish) {
        if self.witness.notes().violation.is_some() {
            return;
        }
        let planned = plan(&self.folder.path().join("all"), &spec(self.kind, wish)).await;
        self.witness.notes().look(&self.witness.control);
        self.witness.notes().judge.begin();
        self.act(&Act::Apply(wish, Trouble::default())).await;
        let planned = planned.expect("a plan");
        let mut notes = self.witness.notes();
        notes.judge(|judge| judge.a_plan_tells_what_is_done(&planned));
    }

    fn judge_apply(&self, wish: Wish, trouble: Trouble, end: &End) {
        self.tell(end);
        if self.is_disturbed {
            return;
        }
        let is_good = GOOD.contains(&wish.image);
        let is_calm = trouble == Trouble::default();
        match end {
            End::Ended(Ok(())) => {
                self.hold(is_good, "an_image_that_fails_is_told", || {
                    wish.image.to_owned()
                });
                let replicas = match self.kind {
                    Kind::PerNode => self.witness.control.members().len(),
                    Kind::Stateless | Kind::Exclusive => wish.replicas as usize,
                };
                let mut notes = self.witness.notes();
                notes.judge.replicas = Some(wish.replicas);
                notes.judge(|judge| judge.it_is_as_declared(wish.image, replicas));
            }
            End::Ended(Err(error)) => {
                let is_blamed = matches!(error, Error::RolloutFailed { .. } | Error::Unmade(_));
                self.hold(!is_good || !is_blamed, "no_good_image_is_blamed", || {
                    format!("{error:?}")
                });
                let succeeds = !is_good || !is_calm;
                self.hold(succeeds, "an_undisturbed_apply_succeeds", || {
                    format!("{error:?}")
                });
            }
            End::Killed | End::Never => {}
        }
    }

    fn tell(&self, end: &End) {
        let told = match end {
            End::Killed => "killed".to_owned(),
            End::Never => "does not end".to_owned(),
            End::Ended(Ok(())) => "done".to_owned(),
            // The folder is another one each time.
            End::Ended(Err(error)) => {
                let folder = self.folder.path().to_string_lossy();
                format!("failed: {error}").replace(&*folder, "")
            }
        };
        self.witness.notes().tell(&told);
        self.hold(!matches!(end, End::Never), "every_apply_ends", String::new);
    }

    /// A new process, and the socket by which it reaches Incus.
    fn open_door(&mut self, trouble: Trouble, does: &str) -> (Arc<Process>, PathBuf) {
        let name = char::from(b'A' + self.processes % 26);
        self.processes += 1;
        self.witness.notes().tell(&format!("{name}  {does}"));
        let process = Arc::new(Process::new(name, trouble, Arc::clone(&self.witness)));
        let socket = self.folder.path().join(name.to_string());
        let door = self.server.open_door(&socket, Arc::clone(&process) as _);
        door.expect("a door");
        (process, socket)
    }
}

/// Runs a process until it ends or is killed.
async fn run(process: &Process, work: Work<'_>) -> End {
    tokio::select! {
        biased;
        () = process.killed.notified() => End::Killed,
        ended = timeout(FOR_EVER, work) => ended.map_or(End::Never, End::Ended),
    }
}
