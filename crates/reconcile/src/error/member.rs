//! The errors of the steps that join, repair or remove a cluster member.

#[derive(Debug, thiserror::Error)]
pub enum StepError {
    /// The machine's address is not a valid endpoint.
    #[error("connecting to the machine at {address}")]
    Address {
        address: String,
        #[source]
        cause: incus::EndpointError,
    },
    /// An Incus request failed while the step was running.
    #[error("could not {doing}")]
    MemberStep {
        doing: String,
        #[source]
        cause: Box<incus::Error>,
    },
    /// The preparation of a join has failed, so the machine got no join request.
    #[error("could not prepare to {doing}")]
    JoinNotBegun {
        doing: String,
        #[source]
        cause: Box<incus::Error>,
    },
    /// The endpoint or the join token belongs to a different cluster than the machine should join.
    #[error(
        "expected the cluster certificate {expected}, but the cluster has {seen} and the join token names {token}"
    )]
    OtherCertificate {
        seen: String,
        token: String,
        expected: String,
    },
    /// This apply has failed to create the bootstrap member.
    #[error("creating the bootstrap member failed, so there is no cluster for {member} to join")]
    BootstrapFailed { member: String },
    /// The call was cancelled or timed out before a step.
    #[error("stopped before the step: {before}")]
    MemberStopped { member: String, before: String },
    /// Another configuration owns the member.
    #[error(
        "the fleet project has an entry of member {member} that belongs to another configuration"
    )]
    OtherOwner { member: String },
}
