//! Decides the steps that create and update the volumes of a stack. Each step is safe to repeat.

use core::fmt;

use domain_spec::app::{AppSpec, Mode, Owner};
use domain_spec::stack::{SharedVolume, StackSpec};

use super::observed::{ObservedStack, ObservedVolume};

/// One change of a shared volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    Create {
        /// The volume's key in the stack's `volumes`.
        volume: String,
        declared: SharedVolume,
    },
    /// Resize the volume to this many bytes.
    Resize(ObservedVolume, u64),
    /// Set the owner, the mode, or both, of the volume's root folder.
    SetOwner(ObservedVolume, Option<Owner>, Option<Mode>),
}

/// Returns the steps that make the stack's volumes match `spec`. The caller must have filled in the member and pools.
/// No step deletes a volume that `spec` no longer declares.
pub fn steps(spec: &StackSpec, observed: &ObservedStack) -> Vec<Step> {
    let mut steps = Vec::new();
    for (volume, declared) in &spec.volumes {
        let Some(seen) = observed.volume(spec, volume) else {
            steps.push(Step::Create {
                volume: volume.clone(),
                declared: SharedVolume {
                    mode: Some(declared.initial_mode()),
                    ..declared.clone()
                },
            });
            continue;
        };
        let size = declared.size.filter(|size| Some(*size) != seen.size);
        steps.extend(size.map(|size| Step::Resize(seen.clone(), size)));
        let (owner, mode) = seen.owner_and_mode_changes(declared);
        if owner.is_some() || mode.is_some() {
            steps.push(Step::SetOwner(seen.clone(), owner, mode));
        }
    }
    steps
}

/// Returns the shared volumes that `app` writes to and that have no owner yet. The app's user will become their owner.
pub fn unowned<'a>(
    app: &AppSpec,
    stack: &StackSpec,
    observed: &'a ObservedStack,
) -> Vec<&'a ObservedVolume> {
    let written = app.stack_volumes.values().filter(|mount| !mount.read_only);
    let volumes = written.filter_map(|mount| observed.volume(stack, &mount.volume));
    volumes.filter(|volume| volume.owner.is_none()).collect()
}

/// Returns the volumes that `delete_volumes` deletes with a stack. Omits any that may be a user's copy of a volume.
pub fn to_delete<'a>(spec: &StackSpec, observed: &'a ObservedStack) -> Vec<&'a ObservedVolume> {
    let volumes = || observed.volumes.iter();
    let is_data = |one: &&ObservedVolume| {
        if spec.volumes.contains_key(&one.volume) {
            return observed.volume(spec, &one.volume) == Some(*one);
        }
        volumes().filter(|other| other.volume == one.volume).count() == 1
    };
    volumes().filter(is_data).collect()
}

/// Prints the step for the plan.
impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, volume) = match self {
            Step::Create { volume, .. } => ("create", volume),
            Step::Resize(seen, _) => ("resize", &seen.volume),
            Step::SetOwner(seen, Some(_), None) => ("set the owner of", &seen.volume),
            Step::SetOwner(seen, None, _) => ("set the mode of", &seen.volume),
            Step::SetOwner(seen, Some(_), Some(_)) => ("set the owner and mode of", &seen.volume),
        };
        write!(formatter, "{verb} volume {volume}")
    }
}
