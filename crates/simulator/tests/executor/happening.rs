//! Events that disturb a simulated app: member failures and manual changes, between applies or just before a request.

use domain_spec::app::place::Place;
use reconcile::clock;
use serde_json::{Value, json};
use simulator::server::Control;

use crate::random::Random;
use crate::seen::{self, COPY, Instance};
use crate::witness::Notes;

/// An event that the provider didn't cause. A `usize` is an index into the workloads or members, and wraps around.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExternalEvent {
    /// A person stops a workload.
    Stopped(usize),
    /// A person starts a workload that was stopped.
    Started(usize),
    /// A person deletes a workload.
    Deleted(usize),
    /// A person copies a workload, including its `user.homelab-ops.*` config keys.
    Copied(usize),
    /// A person creates an instance with the name that the first replica's next workload would get.
    NameTaken,
    /// A member is cut off the network.
    CutOff(usize),
    /// A member loses its power.
    PowerOff(usize),
    /// A member becomes reachable again.
    Back(usize),
    Evacuated(usize),
    Restored(usize),
    /// A member is evacuated and then removed, unless it still has instances or volumes.
    Leaves(usize),
    /// A person deletes an image.
    ImageDeleted(&'static str),
    /// A person deletes the rollout record.
    RecordLost,
    /// The provider's clock jumps by this many seconds.
    ClockJumps(i64),
}

/// The cluster never shrinks below this many members.
const FEWEST: usize = 2;

impl ExternalEvent {
    /// Draws an event that can occur during an apply.
    pub(crate) fn meanwhile(random: &mut Random) -> Self {
        let index = random.below(6) as usize;
        match random.below(12) {
            0 => Self::Stopped(index),
            1 => Self::Started(index),
            2 => Self::Deleted(index),
            3 => Self::Copied(index),
            4 => Self::NameTaken,
            5 => Self::CutOff(index),
            6 => Self::PowerOff(index),
            7 | 8 => Self::Back(index),
            9 => Self::Evacuated(index),
            10 => Self::Restored(index),
            _ => Self::ClockJumps(random.below(4) as i64 * 3600 - 7200),
        }
    }

    /// Draws an event that can occur between two applies.
    pub(crate) fn between(random: &mut Random, images: &[&'static str]) -> Self {
        match random.below(8) {
            0 => Self::RecordLost,
            1 => Self::Leaves(random.below(3) as usize),
            2 => Self::ImageDeleted(random.pick(images)),
            _ => Self::meanwhile(random),
        }
    }

    /// Suspends the invariants that this event can break through no fault of the product.
    fn excuse(self, notes: &mut Notes, workload: Option<&Instance>) {
        let judge = &mut notes.judge;
        match self {
            Self::Copied(_) | Self::NameTaken | Self::ImageDeleted(_) => {}
            Self::Stopped(_) | Self::Deleted(_) => judge.disturb(workload.map(Instance::place)),
            Self::Started(_) => {
                judge.disturb(workload.map(Instance::place));
                judge.allow_second();
            }
            Self::RecordLost => {
                judge.disturb(None);
                judge.allow_second();
            }
            _ => judge.disturb(None),
        }
    }

    /// Starts the event. The returned future performs the part that takes time.
    pub(crate) fn begin(
        self,
        control: &Control,
        notes: &mut Notes,
    ) -> impl Future<Output = ()> + Send + 'static {
        let seen = notes.judge.seen.values();
        let ours: Vec<Instance> = seen.filter(|one| one.is_ours()).cloned().collect();
        let chosen = match self {
            Self::Stopped(index)
            | Self::Started(index)
            | Self::Deleted(index)
            | Self::Copied(index) => ours.get(index % ours.len().max(1)),
            _ => None,
        };
        notes.log(&format!("   {self:?}"));
        self.excuse(notes, chosen);
        let name = chosen.map(|one| one.name.clone()).unwrap_or_default();
        let next = notes.judge.next_generation(&Place::FIRST);
        let members = control.members();
        let member = |index: usize| members[index % members.len()].as_str();
        match self {
            Self::CutOff(index) => control.cut_off(member(index)),
            Self::PowerOff(index) => control.power_off(member(index)),
            Self::Back(index) => control.bring_back(member(index)),
            Self::ClockJumps(seconds) => {
                let mut now = clock::now();
                now.0 += seconds * 1000;
                clock::set(now);
            }
            _ => {}
        }
        self.act(control.clone(), name, next)
    }

    /// Sends the requests of a manual change. Ignores errors from Incus.
    async fn act(self, control: Control, name: String, next: u64) {
        let members = control.members();
        let member = |index: usize| members[index % members.len()].as_str();
        match self {
            Self::Stopped(_) => set_state(&control, &name, "stop").await,
            Self::Started(_) => set_state(&control, &name, "start").await,
            Self::Deleted(_) => delete(&control, &name).await,
            Self::Copied(_) => {
                let source = json!({ "type": "copy", "source": name });
                let copy = json!({ "name": format!("{COPY}{name}"), "source": source });
                // Only the member of the original has its volumes.
                let original = control
                    .ask(&format!("GET /1.0/instances/{name}"), &json!(null))
                    .await;
                let line = match original["metadata"]["location"].as_str() {
                    None | Some("none") => "POST /1.0/instances".to_owned(),
                    Some(member) => format!("POST /1.0/instances?target={member}"),
                };
                control.ask(&line, &copy).await;
            }
            Self::NameTaken => {
                let root = json!({ "root": { "type": "disk", "path": "/", "pool": "local" } });
                // Occupy both possible names: `web-g1` if the app has one replica, and `web-0-g1` if it has several.
                for name in [format!("web-g{next}"), format!("web-0-g{next}")] {
                    let source = json!({ "type": "none" });
                    let post = json!({ "name": name, "source": source, "devices": root });
                    control.ask("POST /1.0/instances", &post).await;
                }
            }
            Self::Evacuated(index) => serve(&control, member(index), "evacuate").await,
            Self::Restored(index) => serve(&control, member(index), "restore").await,
            Self::Leaves(index) if members.len() > FEWEST => {
                serve(&control, member(index), "evacuate").await;
                let line = format!("DELETE /1.0/cluster/members/{}", member(index));
                control.ask(&line, &Value::Null).await;
            }
            Self::ImageDeleted(alias) => {
                let line = format!("GET /1.0/images/aliases/{alias}");
                let alias = control.ask(&line, &Value::Null).await;
                let target = alias["metadata"]["target"].as_str().unwrap_or_default();
                let line = format!("DELETE /1.0/images/{target}");
                control.ask(&line, &Value::Null).await;
            }
            Self::RecordLost => delete_record(&control).await,
            _ => {}
        }
    }
}

async fn set_state(control: &Control, name: &str, action: &str) {
    let line = format!("PUT /1.0/instances/{name}/state");
    let body = json!({ "action": action, "force": true });
    control.ask(&line, &body).await;
}

async fn delete(control: &Control, name: &str) {
    set_state(control, name, "stop").await;
    let line = format!("DELETE /1.0/instances/{name}");
    control.ask(&line, &Value::Null).await;
}

/// Evacuates or restores a member.
async fn serve(control: &Control, member: &str, action: &str) {
    let line = format!("POST /1.0/cluster/members/{member}/state");
    control.ask(&line, &json!({ "action": action })).await;
}

async fn delete_record(control: &Control) {
    let line = "GET /1.0/profiles?project=homelab";
    let profiles = control.ask(line, &Value::Null).await;
    let addresses = profiles["metadata"].as_array().into_iter().flatten();
    let addresses = addresses.filter_map(Value::as_str);
    for address in addresses.filter(|address| address.contains("/work.")) {
        let line = format!("DELETE {address}");
        control.ask(&line, &Value::Null).await;
    }
}

/// Brings back and restores all members, and deletes the instances that people created.
pub(crate) async fn repair(control: &Control) {
    for member in control.members() {
        control.bring_back(&member);
    }
    for member in control.members() {
        serve(control, &member, "restore").await;
    }
    let instances = seen::read(&control.instances());
    for one in instances.values() {
        let is_taken = one.name.starts_with("web-") && !one.is_ours();
        if is_taken || one.name.starts_with(COPY) {
            delete(control, &one.name).await;
        }
    }
}
