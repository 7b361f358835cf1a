//! Kills the provider at the writes of an app's create or update, and checks that the next apply recovers. The
//! scenarios and `make soak` share [`sweep`].

mod stage;

use anyhow::{Context as _, Result, bail, ensure};

use self::stage::KillFixture;
use crate::lab::{VERSION_1, VERSION_2};
use crate::proxy::{Fault, Proxy, RecordedRequest, RequestFilter, Trap, TrapTiming};
use crate::scenario::{Context, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_create_survives_kills_after_its_writes",
        proves: "The provider is killed after every third write of a create. The next apply finishes with one \
                 workload per replica. After the last write, it asks for an import instead, which gives an empty \
                 plan.",
        group: "kills",
        needs: &[],
        seconds: 50,
        tier: Tier::Scenarios,
        run: |context| kill_at_writes(context, "kc", AppOperation::Create, TrapTiming::After),
    },
    Scenario {
        name: "a_rollout_survives_kills_after_its_writes",
        proves: "The provider is killed after every third write of a blue-green rollout. The next apply finishes with \
                 one workload per replica. Every replica serves throughout, and other instances are untouched.",
        group: "kills",
        needs: &[],
        seconds: 60,
        tier: Tier::Scenarios,
        run: |context| kill_at_writes(context, "kr", AppOperation::Roll, TrapTiming::After),
    },
    Scenario {
        name: "a_replacement_in_place_survives_kills_before_its_writes",
        proves: "The provider is killed before every third write of an exclusive app's update. The next apply \
                 finishes it, the data is intact, and two workloads never run at once.",
        group: "kills",
        needs: &[],
        seconds: 25,
        tier: Tier::Test,
        run: |context| kill_at_writes(context, "kx", AppOperation::Replace, TrapTiming::Before),
    },
];

/// The most requests that an operation may send. The limit makes an endless operation fail the test.
const MOST_REQUESTS: usize = 400;

/// The operation to interrupt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppOperation {
    /// Creates an app with two replicas.
    Create,
    /// Changes the image of a stateless app.
    Roll,
    /// Changes the image of an exclusive app with a volume.
    Replace,
    /// Scales between two and three replicas.
    Scale,
    /// Destroys the app.
    Destroy,
}

/// The outcome of one interruption.
#[derive(Clone, Debug)]
pub struct KillOutcome {
    /// The request at which the provider was interrupted.
    pub at: RecordedRequest,
    /// Whether the recovery needed `tofu import`, because the app was created but not saved in the OpenTofu state.
    pub imported: bool,
}

fn kill_at_writes(
    context: &Context,
    name: &str,
    act: AppOperation,
    moment: TrapTiming,
) -> Result<()> {
    let writes = RequestFilter::Mutating;
    sweep(context, name, act, writes, moment, Fault::KillClient).map(drop)
}

/// Repeats an operation and interrupts it at a later request each time, until it completes uninterrupted. After each
/// interruption, an ordinary apply must recover.
pub fn sweep(
    context: &Context,
    name: &str,
    act: AppOperation,
    counted: RequestFilter,
    moment: TrapTiming,
    deed: Fault,
) -> Result<Vec<KillOutcome>> {
    let lab = context.single()?;
    let proxy = context.proxy(name, &lab)?;
    let stage = KillFixture::set(context, &lab.observer(), &proxy, (name, act))?;
    let mut steps = Vec::new();
    let mut state = Declared {
        replicas: if act == AppOperation::Replace { 1 } else { 2 },
        image: VERSION_1,
    };
    if act != AppOperation::Create {
        stage.begin(state)?;
    }
    for nth in (1..=MOST_REQUESTS).step_by(context.kill_every) {
        let wanted = act.next(state);
        proxy.arm(Trap::new(counted, nth, moment, deed));
        let told = || format!("{act:?}, to be killed {moment:?} request {nth}");
        let Some(step) = stage
            .watched(|| interrupt(&stage, &proxy, wanted))
            .with_context(told)?
        else {
            stage.tear_down()?;
            ensure!(!steps.is_empty(), "{act:?} made no request at all");
            return Ok(steps);
        };
        steps.push(step);
        state = stage.reset(wanted)?;
    }
    bail!("{act:?} does not end within {MOST_REQUESTS} requests")
}

/// Runs the operation until the proxy interrupts it, then recovers and checks the result. Returns `None` if the
/// operation finished without an interruption.
fn interrupt(
    stage: &KillFixture<'_>,
    proxy: &Proxy,
    wanted: Declared,
) -> Result<Option<KillOutcome>> {
    let interrupted = stage.perform(wanted)?;
    let Some(at) = proxy.disarm() else {
        let undisturbed = interrupted.succeeded();
        undisturbed.context("the uninterrupted run failed")?;
        stage.check(wanted)?;
        return Ok(None);
    };
    let mended = stage.recover(wanted).and_then(|imported| {
        stage.check(wanted)?;
        Ok(imported)
    });
    let told = || {
        format!(
            "the provider was killed at {at}, and tofu printed:\n{}",
            interrupted.error()
        )
    };
    let imported = mended.with_context(told)?;
    Ok(Some(KillOutcome { at, imported }))
}

#[derive(Clone, Copy, Debug)]
struct Declared {
    replicas: u32,
    image: &'static str,
}

impl AppOperation {
    fn next(self, now: Declared) -> Declared {
        match self {
            AppOperation::Create | AppOperation::Destroy => now,
            AppOperation::Roll | AppOperation::Replace => Declared {
                image: if now.image == VERSION_1 {
                    VERSION_2
                } else {
                    VERSION_1
                },
                ..now
            },
            AppOperation::Scale => Declared {
                replicas: if now.replicas == 2 { 3 } else { 2 },
                ..now
            },
        }
    }
}
