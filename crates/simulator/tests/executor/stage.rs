//! Plays a story on a simulated cluster, and checks the result of each apply and destroy.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use domain_spec::app::AppSpec;
use domain_spec::value::moment::Moment;
use futures_util::future::join;
use reconcile::clock;
use reconcile::error::{Error, RolloutError};
use simulator::server::Options;
use tokio::runtime::Builder;
use tokio::time::{sleep, timeout};

use crate::declared::{APP, neighbour, spec};
use crate::fixtures::ensure_images;
use crate::fixtures::stacks::apply_stack;
use crate::happening::{ExternalEvent, repair};
use crate::invariants::{Judge, check};
use crate::plan::plan;
use crate::process::{Work, apply, cluster, destroy};
use crate::site::Site;
use crate::story::{Act, BAD, Declaration, Failure, GOOD, Kind, Setup, Story};
use crate::witness::{Faults, Monitor, Process};

const IMAGES: [&str; 4] = [GOOD[0], GOOD[1], BAD[0], BAD[1]];

/// How long the machines are off after a power cut.
const OFF: Duration = Duration::from_secs(60);

/// How long to wait for Incus to finish all delayed requests and running operations.
const SETTLE_TIME: Duration = Duration::from_secs(600);

/// The time after which a process counts as hung. It is much longer than the timeout of an apply.
const FOR_EVER: Duration = Duration::from_secs(4 * 3600);

struct Stage {
    kind: Kind,
    setup: Setup,
    site: Site,
    witness: Arc<Monitor>,
    processes: u8,
    /// Whether an external event or a delayed write may have damaged the app. If so, apply results are not checked.
    is_disturbed: bool,
}

enum End {
    Killed,
    /// The process was still running after [`FOR_EVER`].
    Never,
    Ended(Result<(), Error>),
}

/// Plays a story, repairs the cluster, and applies twice more without faults. The first of these applies must follow
/// its plan, and the second must change nothing. Then destroys the app and returns the log.
pub(crate) fn play(story: &Story) -> Result<Vec<String>, Failure> {
    let mut runtime = Builder::new_current_thread();
    let runtime = runtime.enable_all().start_paused(true).build();
    runtime.expect("a runtime").block_on(async {
        // The value is arbitrary.
        clock::set(Moment(1_800_000_000_000));
        let mut stage = Stage::new(story).await;
        for act in &story.acts {
            stage.act(act).await;
        }
        stage.act(&Act::Repair).await;
        let wish = story.setup.wish(GOOD[0], 2);
        stage.apply_as_planned(wish).await;
        let acts = stage.witness.notes().judge.acts;
        stage.apply_as_planned(wish).await;
        let more = stage.witness.notes().judge.acts - acts;
        stage.check(more == 0, "what_is_as_declared_is_left_alone", || {
            format!("{more} more changes")
        });
        stage
            .act(&Act::Destroy {
                deletes_volumes: true,
                trouble: Faults::default(),
            })
            .await;
        let mut notes = stage.witness.notes();
        notes.judge(|judge| {
            let left = judge.volumes.iter().find(|one| one.name.starts_with(APP));
            check(left.is_none(), "a_destroy_leaves_nothing", || {
                format!("{left:?}")
            })
        });
        let told = core::mem::take(&mut notes.log);
        match notes.violation.take() {
            None => Ok(told),
            Some(violation) => Err(Failure { violation, told }),
        }
    })
}

impl Stage {
    async fn new(story: &Story) -> Self {
        let options = Options {
            latency: story.latency,
            unpacking: story.unpacking,
            instances_of_others: 2,
            ..Options::default()
        };
        let site = Site::with_options(&options, &IMAGES).await;
        let Story { kind, setup, .. } = *story;
        if setup == Setup::Stack {
            apply_stack(&cluster(&site.socket), "feeds")
                .await
                .expect("the stack");
            apply(&site.socket, &neighbour())
                .await
                .expect("the stack's other app");
        }
        let judge = Judge::new(&spec(kind, setup, setup.wish(GOOD[0], 1)));
        Self {
            kind,
            setup,
            witness: Arc::new(Monitor::new(judge, site.server.control())),
            site,
            processes: 0,
            is_disturbed: false,
        }
    }

    fn spec(&self, wish: Declaration) -> AppSpec {
        spec(self.kind, self.setup, wish)
    }

    fn check(&self, holds: bool, invariant: &'static str, told: impl FnOnce() -> String) {
        let judged = check(holds, invariant, told);
        self.witness.notes().judge(|_| judged);
    }

    async fn act(&mut self, act: &Act) {
        // Stop at the first violation.
        if self.witness.notes().violation.is_some() {
            return;
        }
        match *act {
            Act::Apply(wish, trouble) => {
                self.witness.notes().judge.declare_at_most(wish.replicas);
                let (process, socket) = self.new_process(trouble, &format!("applies {wish:?}"));
                let spec = self.spec(wish);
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
                    let door = self.new_process(trouble, &format!("applies {wish:?} in a race"));
                    (door, self.spec(wish))
                });
                let [((first, at), one), ((second, there), other)] = &doors;
                let late = async {
                    sleep(Duration::from_millis(later)).await;
                    run(second, apply(there, other)).await
                };
                let ends: [End; 2] = join(run(first, apply(at, one)), late).await.into();
                for (end, trouble) in ends.iter().zip(troubles) {
                    self.note(trouble);
                    self.log_end(end);
                    self.power_returns(end, trouble).await;
                }
            }
            Act::Destroy {
                deletes_volumes,
                trouble,
            } => {
                self.witness.notes().judge.declare_at_most(0);
                let (process, socket) = self.new_process(trouble, "destroys");
                let volumes = deletes_volumes.then(|| {
                    self.witness
                        .notes()
                        .judge
                        .may_delete_volumes
                        .insert(process.name);
                    self.spec(self.setup.wish(GOOD[0], 1)).volumes
                });
                let end = run(&process, destroy(&socket, APP, volumes)).await;
                self.note(trouble);
                self.log_end(&end);
                self.power_returns(&end, trouble).await;
                let is_gone = matches!(end, End::Ended(Ok(())));
                if is_gone {
                    let left = self.witness.notes().judge.forget();
                    let is_clean = left.is_empty() || self.is_disturbed;
                    self.check(is_clean, "a_destroy_leaves_nothing", || format!("{left:?}"));
                    if !self.is_disturbed {
                        self.witness
                            .notes()
                            .judge(|judge| judge.forwards_are_as_declared(None));
                    }
                }
                let is_calm = trouble == Faults::default() && !self.is_disturbed;
                self.check(
                    is_gone || !is_calm,
                    "an_undisturbed_apply_succeeds",
                    String::new,
                );
            }
            Act::Happens(happening) => {
                self.is_disturbed = true;
                let happens = {
                    let mut notes = self.witness.notes();
                    notes.observe(&self.witness.control);
                    happening.begin(&self.witness.control, &mut notes)
                };
                happens.await;
                if happening == ExternalEvent::RecordLost {
                    self.witness.notes().judge.forget_generations();
                }
            }
            Act::Repair => {
                self.witness.notes().log("machines are repaired");
                self.witness.notes().judge.disturb(None);
                // Wait until Incus has handled all delayed requests, so that none of them arrives after the repair.
                sleep(SETTLE_TIME).await;
                repair(&self.witness.control).await;
                ensure_images(&cluster(&self.site.socket).client, &IMAGES).await;
                sleep(SETTLE_TIME).await;
                self.witness.notes().reread(&self.witness.control);
                self.is_disturbed = false;
            }
        }
    }

    /// Sets `is_disturbed` if `trouble` includes external events or delayed writes, whose effects outlast the process.
    fn note(&mut self, trouble: Faults) {
        let is_held = trouble.network_seed > 0 && trouble.requests_are_held;
        self.is_disturbed |= is_held || trouble.meanwhile.iter().any(Option::is_some);
    }

    /// If the process was killed and `trouble.power_cut` is set, switches all members off and on again.
    async fn power_returns(&self, end: &End, trouble: Faults) {
        if !trouble.power_cut || !matches!(end, End::Killed) {
            return;
        }
        self.witness.notes().log("power cut");
        self.witness.notes().judge.disturb(None);
        let control = &self.witness.control;
        let members = control.members();
        members.iter().for_each(|member| control.power_off(member));
        sleep(OFF).await;
        members.iter().for_each(|member| control.bring_back(member));
        self.witness.notes().observe(control);
    }

    /// Applies without faults, and checks that the steps match the plan.
    async fn apply_as_planned(&mut self, wish: Declaration) {
        if self.witness.notes().violation.is_some() {
            return;
        }
        let planned = plan(&self.site.socket, &self.spec(wish)).await;
        self.witness.notes().observe(&self.witness.control);
        self.witness.notes().judge.begin();
        self.act(&Act::Apply(wish, Faults::default())).await;
        let planned = planned.expect("a plan");
        let mut notes = self.witness.notes();
        notes.judge(|judge| judge.a_plan_tells_what_is_done(&planned));
    }

    fn judge_apply(&self, wish: Declaration, trouble: Faults, end: &End) {
        self.log_end(end);
        if self.is_disturbed {
            return;
        }
        let is_good = GOOD.contains(&wish.image);
        let is_calm = trouble == Faults::default();
        match end {
            End::Ended(Ok(())) => {
                self.check(is_good, "an_image_that_fails_is_told", || {
                    wish.image.to_owned()
                });
                let replicas = match self.kind {
                    Kind::PerNode => self.witness.control.members().len(),
                    Kind::Stateless | Kind::Exclusive => wish.replicas as usize,
                };
                let mut notes = self.witness.notes();
                notes.judge.replicas = Some(wish.replicas);
                notes.judge(|judge| judge.it_is_as_declared(wish.image, replicas));
                notes.judge(|judge| judge.forwards_are_as_declared(wish.port));
                if self.kind == Kind::Exclusive {
                    notes.judge(|judge| judge.volumes_are_as_declared(wish.gib << 30));
                }
            }
            End::Ended(Err(error)) => {
                let is_blamed = matches!(
                    error,
                    Error::Rollout(RolloutError::RolloutFailed { .. })
                        | Error::Rollout(RolloutError::Unmade(_))
                );
                self.check(!is_good || !is_blamed, "no_good_image_is_blamed", || {
                    format!("{error:?}")
                });
                let succeeds = !is_good || !is_calm;
                self.check(succeeds, "an_undisturbed_apply_succeeds", || {
                    format!("{error:?}")
                });
            }
            End::Killed | End::Never => {}
        }
    }

    fn log_end(&self, end: &End) {
        let told = match end {
            End::Killed => "killed".to_owned(),
            End::Never => "does not end".to_owned(),
            End::Ended(Ok(())) => "done".to_owned(),
            // Remove the temporary path, so that the log is the same in every run.
            End::Ended(Err(error)) => {
                let folder = self.site.folder.path().to_string_lossy();
                format!("failed: {error}").replace(&*folder, "")
            }
        };
        self.witness.notes().log(&told);
        self.check(!matches!(end, End::Never), "every_apply_ends", String::new);
    }

    /// Registers a new process, and returns it with its socket.
    fn new_process(&mut self, trouble: Faults, does: &str) -> (Arc<Process>, PathBuf) {
        let name = char::from(b'A' + self.processes % 26);
        self.processes += 1;
        self.witness.notes().log(&format!("{name}  {does}"));
        let process = Arc::new(Process::new(name, trouble, Arc::clone(&self.witness)));
        let socket = self.site.faulty_socket(process.clone());
        (process, socket)
    }
}

/// Runs a process until it ends or is killed.
async fn run(process: &Process, rollout_record: Work<'_>) -> End {
    tokio::select! {
        biased;
        () = process.killed.notified() => End::Killed,
        ended = timeout(FOR_EVER, rollout_record) => ended.map_or(End::Never, End::Ended),
    }
}
