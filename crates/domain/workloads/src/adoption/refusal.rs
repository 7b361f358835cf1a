//! The errors that an import, a plan or an apply reports when an instance can't be adopted.

/// A reason why an instance can't be adopted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("instance {name} is named twice in the import ID; name each instance once")]
    Duplicate { name: String },
    #[error(
        "there is no instance {name} in the provider's project; `incus list` shows the instances"
    )]
    Missing { name: String },
    /// The instance's member is unreachable. Incus then omits the instance's config, so its owner is unknown.
    #[error("instance {name} is on {}, which does not answer; bring that member back first", member.as_deref().unwrap_or("a member"))]
    MemberUnreachable {
        name: String,
        member: Option<String>,
    },
    /// The instance is already a workload of an app, or a copy of a workload.
    #[error(
        "instance {name} carries the keys of app {app}, generation {generation:?}: it is a workload of that app, or a \
         copy of one; to adopt a copy, first remove its config keys `user.homelab-ops.*`"
    )]
    HasKeys {
        name: String,
        /// The app name in the instance's `user.homelab-ops.*` config keys.
        app: String,
        /// The generation in the instance's `user.homelab-ops.*` config keys.
        generation: String,
    },
    /// Another app has started to adopt the instance, and has not finished yet.
    #[error("instance {name} is being adopted by app {app}, whose first apply has not finished")]
    AdoptionPending { name: String, app: String },
    /// Adoption skips the health trial, so it accepts only running instances.
    #[error("instance {name} does not run; start it first")]
    NotRunning { name: String },
    /// The first upgrade would stop the instance, and Incus deletes a stopped ephemeral instance with its root disk.
    #[error(
        "instance {name} is ephemeral, so Incus deletes it as soon as it stops; run `incus config edit {name}`, set `ephemeral: false`, and import it again"
    )]
    Ephemeral { name: String },
    /// There are more instances than replicas. Adoption never deletes an instance.
    #[error("`replicas` is {replicas}, which leaves no place for {}; raise `replicas`, or import fewer instances", surplus.join(" and "))]
    TooMany {
        replicas: u32,
        /// The names of the instances that exceed `replicas`.
        surplus: Vec<String>,
    },
    /// The declared fingerprint differs from the instance's image.
    #[error(
        "instance {name} was made from the image {seen}, but the app declares the image {declared}; declare the instance's current image for the import, and change the image in a later apply"
    )]
    ImageMismatch {
        name: String,
        /// The fingerprint of the instance's image.
        seen: String,
        declared: String,
    },
    /// A per-node app has only one place on each machine.
    #[error("instances {} and {} are both on {machine}, but a per-node app runs once per machine", names[0], names[1])]
    SameMachine { machine: String, names: [String; 2] },
}
