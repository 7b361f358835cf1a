//! The possible decisions about joining or repairing a member, with their messages and status keywords.

use domain_fleet::member::Address;

use super::observation::Version;
use super::step::Step;

pub const RESET_ADVICE: &str =
    "For IncusOS, see \"Reset a machine\" in the guide \"Install IncusOS\"";

/// The next action for one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// Wait, then observe again.
    Wait(Waiting),
    /// Execute the step, then observe again.
    Do(Step),
    /// Fail, because the user has to act first.
    Refuse(Refusal),
    /// The machine is a member, and nothing is left that the provider can repair.
    Done {
        /// Descriptions of the remaining differences from the declaration.
        missing: Vec<String>,
    },
}

impl Decision {
    /// Returns the status keyword that shows the progress of the join.
    pub fn keyword(&self) -> &'static str {
        match self {
            Decision::Wait(waiting) => waiting.keyword(),
            Decision::Do(
                Step::Bootstrap { .. }
                | Step::Join(_)
                | Step::SetAddress { .. }
                | Step::ShortenTokenExpiry,
            ) => "joining",
            Decision::Do(
                Step::RemoveCertificate { .. }
                | Step::RevokeToken { .. }
                | Step::DeleteLeftoverNetwork { .. }
                | Step::DeleteLeftoverPool { .. },
            ) => "joining",
            Decision::Do(_) => "fixing-up",
            Decision::Refuse(Refusal::IdentityMismatch { .. } | Refusal::NameTaken { .. }) => {
                "suspect"
            }
            Decision::Refuse(_) => "refused",
            Decision::Done { .. } => "joined",
        }
    }
}

/// The reason to wait. Each message is a sentence without a full stop.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Waiting {
    #[error("the machine does not answer: {0}")]
    Host(String),
    #[error(
        "there is no cluster yet: the machine whose role is \"bootstrap\" has to create it first"
    )]
    Cluster,
    /// The machine starts to trust the provider when it applies its seed.
    #[error("the machine answers, but does not trust the provider's client certificate yet")]
    Trust,
    #[error("the machine is still applying its seed")]
    Initializing,
    /// The machine and a member differ in their Incus minor version or API extension count. An update can fix that.
    #[error(
        "the machine has Incus {machine}, and member {member} has {theirs}: update the older version. IncusOS looks for updates every six hours, and at once after `incus query -X POST '/os/1.0/system/update/:check?target={member}'`"
    )]
    Version {
        machine: Version,
        member: String,
        theirs: Version,
    },
    /// Incus refused the join because of a version difference that the provider's own check missed. The check can miss
    /// one because members of a mixed-version cluster list only the API extensions that they all share.
    #[error("the machine and all members need the same version of Incus: {0}")]
    VersionRefused(String),
    /// No machine can join until the outdated member is updated.
    #[error("member {member} runs an older version of Incus than another member: update it")]
    Blocked { member: String },
    #[error("member {member} has a status that this version of the provider does not know")]
    Unknown { member: String },
    #[error("the machine is joining or creating a cluster")]
    Joining,
    #[error("member {member} is offline")]
    Offline { member: String },
    /// The member is listed as online, but reading its server information failed.
    #[error("member {member} does not answer the other members")]
    Unanswered { member: String },
    #[error("member {member} is being evacuated or restored")]
    Moving { member: String },
}

impl Waiting {
    /// Returns the status keyword for this wait.
    pub fn keyword(&self) -> &'static str {
        match self {
            Waiting::Host(_)
            | Waiting::Offline { .. }
            | Waiting::Unanswered { .. }
            | Waiting::Unknown { .. } => "waiting-for-host",
            Waiting::Cluster => "waiting-for-cluster",
            Waiting::Trust | Waiting::Initializing => "initializing",
            Waiting::Version { .. } | Waiting::VersionRefused(_) | Waiting::Blocked { .. } => {
                "version-mismatch"
            }
            Waiting::Joining => "joining",
            Waiting::Moving { .. } => "fixing-up",
        }
    }
}

/// The reason why a machine can't join, or why a member can't be brought to its declared state.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The machine's certificate doesn't match the pinned fingerprint.
    #[error(
        "the machine shows certificate {seen}, but server_fingerprint is {pinned}: it is another machine, or it was reinstalled. Check its address; if it is the right machine, declare the new fingerprint"
    )]
    Fingerprint { seen: String, pinned: String },
    /// The machine still doesn't trust the provider after the grace period, so the user has to add the certificate.
    #[error(
        "the machine at {address} answers, but does not trust the provider's client certificate. On {name}, run `incus config trust add-certificate client.crt` with that certificate, then apply again. IncusOS reads its trusted certificates from the seed: check that the machine was installed from the seed of {name}. A member that was removed trusts no certificate until you reset it. {RESET_ADVICE}"
    )]
    Distrusted { name: String, address: Address },
    /// The major versions differ, which automatic updates won't fix.
    #[error(
        "the machine has Incus {machine}, and member {member} has {theirs}: a machine can only join members of its own major version. Install the member's version on the machine"
    )]
    MajorVersion {
        machine: String,
        member: String,
        theirs: String,
    },
    /// The machine is a member of a different cluster.
    #[error(
        "the machine is already a member of another cluster, where it is called {seen:?}. Reset it, then apply again. {RESET_ADVICE}"
    )]
    OtherCluster { seen: String },
    /// The machine presents this cluster's certificate, but the cluster does not list it.
    #[error(
        "the machine behaves like a member of this cluster, but the cluster does not list it: it was removed while it was offline, or an earlier join stopped half-way. It may still read and write the cluster's database. Switch it off and reset it, then apply again. {RESET_ADVICE}"
    )]
    RemovedAlive,
    /// This process has just asked the machine to join. The machine acts as a member, but the cluster doesn't list it.
    #[error(
        "the join stopped half-way: the machine behaves like a member, but the cluster does not list it. Reset the \
         machine, and apply again. {RESET_ADVICE}. The database may still have the address, which the agent removes \
         before the next join. Without an agent, run `incus admin cluster remove-raft-node {address}` on the database leader"
    )]
    HalfJoined { address: Address },
    /// The cluster lists a member with this name and address, but the machine there presents another certificate.
    #[error(
        "the cluster has a member of this name already, but the machine at the declared address is a different \
         machine or was reinstalled. To replace the member with this machine, remove the member first. If you did not \
         add that member, an unknown machine may have joined with a join token"
    )]
    IdentityMismatch {
        /// The fingerprint of the machine's certificate.
        seen: String,
    },
    /// The cluster lists a member with this name at another address, and the declared machine is not in the cluster.
    #[error(
        "the name is taken: the cluster has a member of this name at {listed}, and the machine at {declared} is \
         another one. Give this machine another name, or remove that member first so that this machine can replace it. \
         If you did not add that member, an unknown machine may have joined with a join token"
    )]
    NameTaken { listed: Address, declared: Address },
    #[error(
        "the machine at the declared address is already the member {seen:?}: correct the name or the address"
    )]
    OtherMember { seen: String },
    /// The hostname that the machine got from its seed is not the declared name.
    #[error(
        "the machine calls itself {seen:?}: it was installed from the seed of another machine, or the address is wrong"
    )]
    OtherMachine { seen: String },
    #[error(
        "the cluster reaches this member at {listed}, and Incus cannot change the address of a member: declare {listed} as its address"
    )]
    Address { listed: Address },
    /// A join would delete the machine's instances, volumes, pools or networks.
    #[error("the machine is not empty, and a join would delete {}: move or delete them, then apply again", .holds.join(", "))]
    NotEmpty { holds: Vec<String> },
    #[error(
        "there is a cluster already, and this machine is in another one, as after a seed with the role bootstrap. Give it role = \"join\", and give the role bootstrap to a member. Then reset the machine, with its new seed if it has one. {RESET_ADVICE}"
    )]
    SecondBootstrap,
    #[error(
        "the machine has applied its seed, but has not created a cluster: its seed needs role = \"bootstrap\". Reinstall the machine from a seed with that role"
    )]
    NotSeededAsBootstrap,
    /// The join hangs, for example because the member that handled it crashed.
    #[error("the machine is stuck in its join: {why}. Restart Incus on it, then apply again")]
    Stuck { why: String },
    #[error("joining has failed {times} times. The last error was: {last}")]
    TooManyFailedJoins { times: u32, last: String },
}
