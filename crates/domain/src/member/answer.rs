//! Answers: what a decision can be, and how it is said to the user.
//!
//! Before: `decide.rs` and `removal.rs` give them. After: `reconcile` waits, acts or ends, and the provider prints them.
//! Each waiting state has its word.

use super::observation::Version;
use super::spec::Address;
use super::step::Step;

/// What to do about one member now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// Nothing can be done yet; observe again later.
    Wait(Waiting),
    /// Do this, and observe again.
    Do(Step),
    /// The user has to act first.
    Refuse(Refusal),
    /// It is a member; what it still lacks is not in our power.
    Done {
        /// In the user's words.
        missing: Vec<String>,
    },
}

impl Decision {
    /// The word for how far the join is.
    pub fn word(&self) -> &'static str {
        match self {
            Decision::Wait(waiting) => waiting.word(),
            Decision::Do(Step::Bootstrap { .. } | Step::Join(_) | Step::SetAddress { .. }) => {
                "joining"
            }
            Decision::Do(
                Step::Distrust { .. }
                | Step::RevokeToken { .. }
                | Step::DeleteLeftNetwork { .. }
                | Step::DeleteLeftPool { .. },
            ) => "joining",
            Decision::Do(_) => "fixing-up",
            Decision::Refuse(Refusal::Suspect { .. } | Refusal::NameTaken { .. }) => "suspect",
            Decision::Refuse(_) => "refused",
            Decision::Done { .. } => "joined",
        }
    }
}

/// What is waited for. The message is a sentence without a full stop.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Waiting {
    /// The machine does not answer.
    #[error("the machine does not answer: {0}")]
    Host(String),
    /// No cluster is there to join.
    #[error(
        "there is no cluster yet: the machine whose role is \"bootstrap\" has to create it first"
    )]
    Cluster,
    /// The machine answers, and does not know us: trust comes with its seed.
    #[error("the machine answers, but does not trust the provider's client certificate yet")]
    Trust,
    /// The machine has not applied its seed to the end.
    #[error("the machine is still applying its seed")]
    Initializing,
    /// Versions differ, which updates will change.
    #[error(
        "the machine has Incus {machine}, and member {member} has {theirs}: update the older version"
    )]
    Version {
        /// The machine's.
        machine: Version,
        /// A member that differs.
        member: String,
        /// The member's.
        theirs: Version,
    },
    /// The cluster has refused the machine for its version, which looked the same from here: members of a mixed cluster
    /// list only what all have.
    #[error("the machine and all members need the same version of Incus: {0}")]
    Misfit(String),
    /// A member runs an older version than others, and nothing can join before it is updated.
    #[error("member {member} runs an older version of Incus than another member: update it")]
    Blocked {
        /// Which.
        member: String,
    },
    /// Incus uses a word for its status that is not known here.
    #[error("member {member} has a status that this version of the provider does not know")]
    Unknown {
        /// Which.
        member: String,
    },
    /// The join, or the bootstrap, is going on.
    #[error("the machine is joining or creating a cluster")]
    Joining,
    /// The member is listed and does not answer.
    #[error("member {member} is offline")]
    Offline {
        /// Which.
        member: String,
    },
    /// The member is listed as online, and what it says itself cannot be read.
    #[error("member {member} does not answer the other members")]
    Unanswered {
        /// Which.
        member: String,
    },
    /// An evacuation or a restore is going on.
    #[error("member {member} is being evacuated or restored")]
    Moving {
        /// Which.
        member: String,
    },
}

impl Waiting {
    /// The word for it.
    pub fn word(&self) -> &'static str {
        match self {
            Waiting::Host(_)
            | Waiting::Offline { .. }
            | Waiting::Unanswered { .. }
            | Waiting::Unknown { .. } => "waiting-for-host",
            Waiting::Cluster => "waiting-for-cluster",
            Waiting::Trust | Waiting::Initializing => "initializing",
            Waiting::Version { .. } | Waiting::Misfit(_) | Waiting::Blocked { .. } => {
                "version-mismatch"
            }
            Waiting::Joining => "joining",
            Waiting::Moving { .. } => "fixing-up",
        }
    }
}

/// Why a machine does not become a member, or a member is not what is declared.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Its certificate is not the one that is pinned.
    #[error(
        "the machine shows certificate {seen}, but server_fingerprint is {pinned}: it is another machine, or it was reinstalled. Check its address; if it is the right machine, declare the new fingerprint"
    )]
    Fingerprint {
        /// What it shows.
        seen: String,
        /// What is declared.
        pinned: String,
    },
    /// It answers, and only its operator can make it trust us.
    #[error(
        "the machine at {address} answers, but does not trust the provider's client certificate. On {name}, run `incus config trust add-certificate client.crt` with that certificate, then apply again. A machine with IncusOS gets the trust from its seed: check that it was installed from the seed of {name}"
    )]
    Distrusted {
        /// The member.
        name: String,
        /// Where the machine is.
        address: Address,
    },
    /// Its version will never be the cluster's by an update of either alone.
    #[error(
        "the machine has Incus {machine}, and member {member} has {theirs}: a machine can only join members of its own major version. Install the same version on it"
    )]
    Major {
        /// The machine's.
        machine: String,
        /// A member that differs.
        member: String,
        /// The member's.
        theirs: String,
    },
    /// It is in a cluster that does not list it under this name.
    #[error(
        "the machine is already a member of another cluster, where it is called {seen:?}. Reset it, then apply again"
    )]
    OtherCluster {
        /// Its name there.
        seen: String,
    },
    /// It shows this cluster's certificate, and the cluster does not list it.
    #[error(
        "the machine behaves like a member of this cluster, but the cluster does not list it: it was removed while it was offline, or an earlier join stopped half-way. It may still read and write the cluster's database. Switch it off and reset it, then apply again"
    )]
    RemovedAlive,
    /// It shows this cluster's certificate because it was just asked to join, and the cluster does not list it.
    #[error(
        "the join stopped half-way: the machine behaves like a member, but the cluster does not list it. Reset the machine, then apply again. If an earlier member had the same address, the database may still list that one: check with `incus admin cluster list-database` on a member, and remove it with `incus admin cluster remove-raft-node {address}`"
    )]
    HalfJoined {
        /// Where the machine is.
        address: Address,
    },
    /// The declared name is a member's already, and the machine is none.
    #[error(
        "the cluster has a member of this name already, and the machine at the declared address is another one, or it was reinstalled. To let it take the place of that member, remove the member first. If you do not know that member, another machine may have used a join token"
    )]
    Suspect {
        /// What the machine shows.
        seen: String,
    },
    /// The declared name is the name of a member elsewhere, and the machine is none.
    #[error(
        "the name is taken: the cluster has a member of this name at {listed}, and the machine at {declared} is another one. Give this machine another name, or remove that member first to let it take its place. If you do not know that member, another machine may have used a join token"
    )]
    NameTaken {
        /// Where the cluster reaches the member that has it.
        listed: Address,
        /// Where the machine is.
        declared: Address,
    },
    /// The machine at the declared address is another member.
    #[error(
        "the machine at the declared address is already the member {seen:?}: correct the name or the address"
    )]
    OtherMember {
        /// Which.
        seen: String,
    },
    /// The machine has another name than the one that it was seeded with.
    #[error(
        "the machine calls itself {seen:?}: it was installed from the seed of another machine, or the address is wrong"
    )]
    OtherMachine {
        /// How it calls itself.
        seen: String,
    },
    /// The cluster knows the member under another address, which cannot be changed.
    #[error(
        "the cluster reaches this member at {listed}, and Incus cannot change the address of a member: declare {listed}"
    )]
    Address {
        /// Where.
        listed: Address,
    },
    /// The joiner is not empty, and would lose what it has.
    #[error("the machine is not empty, and a join would delete {}: move or delete that, then apply again", .holds.join(", "))]
    NotEmpty {
        /// What it has.
        holds: Vec<String>,
    },
    /// There is a cluster, and this machine is not its bootstrap member.
    #[error(
        "there is a cluster already, and this machine is not in it. Use role = \"join\" to add it"
    )]
    SecondBootstrap,
    /// The machine was installed, and its seed made no cluster.
    #[error(
        "the machine has applied its seed, but has not created a cluster: its seed needs role = \"bootstrap\". Install it again from such a seed"
    )]
    SeededOtherwise,
    /// It was asked to join, and got stuck: what it joined through may have died of something else meanwhile.
    #[error("the machine is stuck in its join: {why}. Restart Incus on it, then apply again")]
    Stuck {
        /// What it answers.
        why: String,
    },
    /// Joining has failed again and again.
    #[error("joining has failed {times} times, last with: {last}")]
    JoinFails {
        /// How often.
        times: u32,
        /// What was said.
        last: String,
    },
}
