//! Why a step of a member has failed or was not started.

#[derive(Debug, thiserror::Error)]
pub enum StepError {
    /// The address of a machine is none.
    #[error("looking at the machine at {address}")]
    Address {
        address: String,
        #[source]
        cause: incus::EndpointError,
    },
    /// A step towards a member failed.
    #[error("could not {doing}")]
    MemberStep {
        doing: String,
        #[source]
        cause: Box<incus::Error>,
    },
    /// A machine was not asked to join, because what comes before that failed.
    #[error("could not prepare to {doing}")]
    JoinNotBegun {
        doing: String,
        #[source]
        cause: Box<incus::Error>,
    },
    /// The cluster that answers is not the one that the machine was to join.
    #[error(
        "the cluster's certificate is {seen}, and that of the join token {token}; expected {expected} for both"
    )]
    OtherCertificate {
        seen: String,
        token: String,
        expected: String,
    },
    /// The bootstrap member of this apply could not be made.
    #[error("the bootstrap member could not be made, so there is no cluster for {member} to join")]
    BootstrapFailed { member: String },
    /// The user had enough, or time was over, before a step.
    #[error("stopped before the step: {before}")]
    MemberStopped { member: String, before: String },
    /// The member is another configuration's.
    #[error(
        "the fleet project has an entry of member {member} that belongs to another configuration"
    )]
    OtherOwner { member: String },
}
