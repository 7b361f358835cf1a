//! Plays a story on a paused clock, and shrinks one that fails.

use std::panic::catch_unwind;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use simulator::server::Fate;
use tokio::sync::oneshot;
use tokio::task::{JoinSet, LocalSet};
use tokio::time::{Instant, sleep, timeout};

use crate::checks::{Failure, fail};
use crate::faults::tally;
use crate::fixtures::{ensure_images, networks};
use crate::process::Process;
use crate::story::{App, Command, Cue, Event, Fault, Image, Story};
use crate::traffic::Trap;
use crate::user::Outcome;
use crate::world::World;
use crate::{ending, seconds};

/// How long an event waits for a request of an agent, which copies and looks for images once a minute.
const CUE_TIMEOUT: Duration = seconds(70);
/// How long the faults go on after the last event, at most.
const AFTERMATH: Duration = seconds(135);

pub(crate) fn play(story: &Story) -> Result<(), Failure> {
    let played = catch_unwind(|| {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .start_paused(true)
            .build();
        let (runtime, tasks) = (runtime.expect("a runtime"), LocalSet::new());
        tasks.block_on(&runtime, async {
            let world = World::start(story.setup);
            let result = tokio::select! {
                biased;
                failure = world.failure.wait() => Err(failure.clone()),
                () = sleep(seconds(4 * 3600)) => fail("the story never ends", ""),
                result = Box::pin(direct(&world, story)) => result,
            };
            tracing::info!("the story ends");
            world.failure.get().cloned().map_or(result, Err)
        })
    });
    played.unwrap_or_else(|_| fail("the story panics", ""))
}

/// Removes each event that the failure doesn't need.
pub(crate) fn shrink(mut story: Story, mut failure: Failure) -> (Story, Failure) {
    for index in (0..story.events.len()).rev() {
        let mut shorter = story.clone();
        shorter.events.remove(index);
        if let Some(same) = play(&shorter)
            .err()
            .filter(|other| other.title == failure.title)
        {
            (story, failure) = (shorter, same);
        }
    }
    (story, failure)
}

async fn direct(world: &Rc<World>, story: &Story) -> Result<(), Failure> {
    let (mut services, mut events) = (JoinSet::new(), JoinSet::new());
    services.spawn_local(Rc::clone(world).run_agents());
    services.spawn_local(Rc::clone(world).run_clients());
    deploy(world).await.expect("a fleet");
    for (cue, event) in &story.events {
        let sender = wait_for(world, cue, *event).await;
        tracing::info!("EVENT {cue:?} {event:?}");
        match *event {
            Event::Command(command) => {
                let user = world.user();
                events.spawn_local(async move { drop(user.run(command).await) })
            }
            Event::Fault(fault) => events
                .spawn_local(Rc::clone(world).inject(fault, sender.or(world.commands().pop()))),
        };
    }
    let rest = async {
        while let Some(ended) = events.join_next().await {
            ended.expect("an event");
        }
    };
    let _ = timeout(AFTERMATH, rest).await;
    // A pause lasts longer than its event.
    let pause = world
        .processes
        .borrow()
        .iter()
        .map(|process| process.remaining_pause())
        .max();
    sleep(pause.unwrap_or_default()).await;
    let result = ending::run(world).await;
    while let Some(ended) = services.try_join_next().or_else(|| events.try_join_next()) {
        ended.expect("a task of the story");
    }
    result
}

/// Applies the fleet, and waits for its first backup and its lease. The agents come last, because each change makes them read.
async fn deploy(world: &Rc<World>) -> Outcome {
    ensure_images(
        &world.user().context.cluster.client,
        &["v1", "v2", "v3", "ends", "restic"],
    )
    .await;
    if world.setup.has_networks {
        networks::create(&world.control, &world.user().context).await;
    }
    world.user().apply_stack().await?;
    let apply = async |app| {
        world.user().run(Command::Push(app, Image::V1)).await?;
        world.user().run(Command::Apply(app, Image::Tag)).await
    };
    for apps in App::ALL.chunks(2) {
        try_join_all(apps.iter().copied().map(&apply)).await?;
    }
    if world.setup.has_networks {
        world.note_addresses();
    }
    if world.setup.has_auto_failover || world.setup.has_networks {
        world.lan.add_agents_bridge();
    }
    world.user().run(Command::AddAgent).await?;
    while world.control.backups().is_empty() || world.setup.has_auto_failover && !world.is_armed() {
        sleep(seconds(1)).await;
    }
    Ok(())
}

/// Waits for the cue of an event. Returns the process that has given it.
async fn wait_for(world: &World, cue: &Cue, event: Event) -> Option<Arc<Process>> {
    let (sender, text, passes) = match cue {
        Cue::Seconds(time) => {
            sleep(seconds(*time)).await;
            return None;
        }
        Cue::Request(passes) => (Some(world.commands().pop()?), String::new(), *passes),
        Cue::Change(text, passes) => (None, text.clone(), *passes),
        Cue::Phase(phase, passes) => (None, format!(r#"\"phase\":\"{phase}\",\"by"#), *passes),
    };
    let fate = match event {
        Event::Fault(Fault::LoseResponse) => Fate::ResponseLost,
        Event::Fault(Fault::DelayRequest(time)) => Fate::Held(seconds(time)),
        _ => Fate::Answered,
    };
    let (sprung, mut cue_given) = oneshot::channel();
    world.traffic.set_trap(Some(Trap {
        sender,
        text,
        passes,
        fate,
        sprung,
    }));
    let can_come = || {
        matches!(cue, Cue::Change(..))
            || !world.commands().is_empty()
            || !world.outages.borrow().is_empty()
            || App::WITH_DATA
                .iter()
                .any(|app| world.record("move", *app).is_some())
    };
    let began = Instant::now();
    while began.elapsed() < CUE_TIMEOUT && can_come() {
        if let Ok(sender) = timeout(seconds(2), &mut cue_given).await {
            return sender.ok();
        }
    }
    world.traffic.set_trap(None);
    if fate != Fate::Answered {
        tally::skip("a lost or late request", "the request never came");
    }
    None
}
