//! A story: a fleet and its events. Its text has one line of JSON for each, and comments that begin with `#`.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Story {
    pub(crate) setup: Setup,
    pub(crate) events: Vec<(Cue, Event)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Setup {
    pub(crate) driver: Driver,
    /// Whether `db` declares m1 as its member, and m2 for its standby.
    pub(crate) is_pinned: bool,
    pub(crate) has_two_volumes: bool,
    /// Whether `db` declares `failover = "auto"`.
    #[serde(default)]
    pub(crate) has_auto_failover: bool,
    /// Whether all apps share a private network, `db` is on the LAN, and the stack is isolated.
    #[serde(default)]
    pub(crate) has_networks: bool,
    /// Whether `db` is a system container whose first volume is its kept root disk.
    #[serde(default)]
    pub(crate) keeps_root_disk: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Driver {
    Dir,
    Btrfs,
    Zfs,
}

/// When an event happens, counted from the event before it. If the request never comes, the event happens later.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Cue {
    Seconds(u64),
    /// The latest command has sent this many requests, and sends another.
    Request(u64),
    /// A process sends a change with this text in its request line or body, and then this many more requests.
    Change(String, u64),
    /// A move, a restore or a failover stores this phase, and its process then sends this many more requests.
    Phase(String, u64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Event {
    Command(Command),
    Fault(Fault),
}

/// What the user begins. Each command is a process of its own, and the story goes on while it runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Command {
    Apply(App, Image),
    /// Adds, renames or removes a further volume of `db`, and applies that. The key of the volume ends with this number.
    DeclareVolume(Option<u8>),
    /// Points the app's tag at another image, so that the agent updates the app.
    Push(App, Image),
    Move(App, Member),
    Abort(App),
    /// Restores the newest point of a kind, or else the newest of any kind.
    Restore(App, domain_fleet::data::point::PointKind),
    Backup,
    /// Runs `restore --test` with the newest backup of `db`.
    TestRestore,
    /// Confirms that a member is off, as soon as Incus lists it as offline. After a pulled cable, that is false.
    FenceConfirm,
    /// Reboots this member and the next ones, up to this count.
    Reboot(Member, usize),
    Stop(App),
    Start(App),
    Restart(App),
    /// Applies a job of the stack that takes this many seconds.
    Migrate(u64),
    /// Like `Migrate`, for a job that runs each minute.
    ScheduleDump(u64),
    Hold(App),
    Unhold,
    RemoveAgent,
    AddAgent,
    /// Runs the collector as if all retired volumes had expired.
    Collect,
}

/// What goes wrong. A number is a duration in seconds. A fault of a process hits the one that has given the cue, or else
/// the latest command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Fault {
    Kill,
    CtrlC,
    Pause(u64),
    /// Ends all pauses early.
    Resume,
    LoseResponse,
    /// The connection breaks, and Incus gets the request later.
    DelayRequest(u64),
    PowerCut(Member, u64),
    PullCable(Member, u64),
    /// The member dies, and the user removes it by force after this time, unless only it has an app's data.
    Remove(Member, u64),
    /// An empty machine joins under the name of the removed member.
    Replace,
    FillPool(Member, u64),
    RepositoryDown(u64),
    /// A killed prune has left its lock in the repository.
    StaleLock,
    /// Another fleet has backed up the data of `db` several times on one day of last week.
    ForeignBackups,
    OperatorClock {
        ahead: i64,
    },
    MemberClock {
        of: Member,
        ahead: i64,
    },
    /// The user sets `security.protection.delete` on the app's workloads.
    Protect(App),
    /// The user deletes a clone that a move or a restore has made.
    DeleteClone,
    /// The user deletes the volume with restic's cache.
    DeleteCache,
    /// The user deletes the volumes of the standby of `db`, unless they are in use.
    DeleteCopy,
    /// The user deletes the snapshots from which the standby of `db` is refreshed.
    DeleteSnapshots,
    /// A newer release writes the record of the app's move, or else of its data. It is unreadable for this time.
    NewerRecord(App, u64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum App {
    /// Stateless.
    Web,
    /// Exclusive, with a standby and backups.
    Db,
    /// Exclusive, in the stack `feeds`, whose data has no copy.
    Store,
    /// Stateless, in the stack `feeds`.
    Reader,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Image {
    /// The app's own tag, which the agent follows.
    Tag,
    V1,
    V2,
    V3,
    Broken,
}

/// A member, named by its role at the time of the event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Member {
    /// The member that the app is leaving, or else the one that has it.
    Source(App),
    /// The member that the app is moving to, or else the one with its copy, or else the next one.
    Target(App),
    /// The member that is neither of these.
    Third(App),
    /// The member of the acting agent.
    Acting,
}

impl fmt::Display for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", serde_json::json!(self.setup))?;
        self.events
            .iter()
            .try_for_each(|event| writeln!(f, "{}", serde_json::json!(event)))
    }
}

impl FromStr for Story {
    type Err = serde_json::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut lines = text.lines().filter(|line| !line.starts_with('#'));
        Ok(Self {
            setup: serde_json::from_str(lines.next().unwrap_or_default())?,
            events: lines.map(serde_json::from_str).collect::<Result<_, _>>()?,
        })
    }
}
