//! Gives an app its own volumes, and those of its stack.

use std::collections::HashMap;

use domain_spec::app::volume_name;
use domain_spec::stack;

use super::classify::Purpose;
use super::content::Content;
use super::parse::{Mount, Source};
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::converted::ConvertedVolume;
use crate::compose::facts::mounts::FOLDER;
use crate::compose::grouping::{STACK_VOLUME, SharedVolume};
use crate::compose::label::host_label;
use crate::hcl::{Names, Object};

/// The volumes of a project. The maps have the keys of their sources.
#[derive(Default)]
pub(super) struct Volumes {
    /// The names of those that belong to the stack.
    pub(super) of_stack: Vec<String>,
    mount_counts: HashMap<String, usize>,
    shared: HashMap<String, SharedVolume>,
    stack_names: HashMap<String, String>,
    names: Names,
}

impl Volumes {
    pub(super) fn new<'m>(mounts: impl Iterator<Item = &'m (Purpose, Mount)>) -> Self {
        let mut volumes = Self::default();
        for (purpose, mount) in mounts {
            if let Purpose::Volume { key, .. } = purpose {
                *volumes.mount_counts.entry(key.clone()).or_default() += 1;
                volumes
                    .shared
                    .extend(mount.shared.clone().map(|volume| (key.clone(), volume)));
            }
        }
        volumes
    }

    /// Returns the name of a source's volume in the stack, which other projects may have chosen.
    fn name_in_stack(&mut self, key: &str, wanted: &str, context: &Context<'_>) -> String {
        let (stack, before) = (context.stack_name(), &context.neighbours.before);
        let wanted = match self.shared.get(key) {
            Some(volume) if volume.exists => return volume.name.clone(),
            Some(volume) => host_label(&volume.name, "data"),
            None => wanted.to_owned(),
        };
        let existing = context
            .neighbours
            .existing
            .stacks
            .get(stack)
            .filter(|_| context.joint_stack().is_some());
        let mut similar = before.with_prefix(STACK_VOLUME, &format!("{stack}/{wanted}"));
        if self.shared.contains_key(key)
            && let Some((name, _)) = similar.find(|(_, users)| users[0].value == key)
        {
            return name[stack.len() + 1..].to_owned();
        }
        loop {
            let name = self.names.claim(&wanted, '-');
            if before
                .users(STACK_VOLUME, &format!("{stack}/{name}"))
                .is_empty()
                && existing.is_none_or(|stack| !stack.volumes.contains(&name))
            {
                return name;
            }
        }
    }

    /// Adds a volume of the app, and returns its name in Incus. It belongs to the stack if it has several mounts, or one
    /// that is read-only, has a subpath or belongs to a job.
    pub(super) fn add(
        &mut self,
        app: &mut App<'_>,
        key: &str,
        wanted: &str,
        content: &Content,
        mount: &Mount,
        context: &mut Context<'_>,
    ) -> String {
        let wanted = host_label(wanted, "data");
        let name = app.device_names.claim(&wanted, '-');
        let mut volume = Object::default().with("path", mount.target.as_str());
        let mut in_incus = volume_name(&app.name, None, &name);
        let is_shared =
            mount.is_read_only || mount.shared.is_some() || self.mount_counts.get(key) > Some(&1);
        if is_shared || app.is_job() || mount.subpath.is_some() {
            if !self.stack_names.contains_key(key) {
                let shared = self.name_in_stack(key, &wanted, context);
                let source = if matches!(mount.source, Source::Path(_)) || mount.volume.is_some() {
                    key
                } else {
                    ""
                };
                let fact = format!("{}/{shared}", context.stack_name());
                context.output.exports.publish(STACK_VOLUME, &fact, source);
                self.of_stack.push(shared.clone());
                self.stack_names.insert(key.to_owned(), shared);
            }
            let shared = self.stack_names[key].as_str();
            in_incus = stack::volume_name(context.stack_name(), shared);
            volume.set("from_stack", shared);
        }
        if let Some(subpath) = &mount.subpath {
            volume.set("subpath", subpath.as_str());
        }
        if is_shared {
            context.report.todo(&mount.location, "If apps with different users write to this shared volume, set its `owner` and `mode` in the stack.");
        }
        if mount.is_read_only {
            volume.set("read_only", true);
        }
        let attribute = app
            .body
            .child("volumes")
            .set(&name, volume)
            .origin(&mount.location);
        if key.starts_with(FOLDER) && matches!(content, Content::Unknown | Content::LeftBehind) {
            attribute
                .comment("This was a folder. If people or other programs fill it, use `mounts`.");
            context.report.guess(&mount.location, "The folder seems to hold the app's own data, so it becomes a volume. If people or other programs fill it, use `mounts`.");
        }
        app.volumes.push(ConvertedVolume {
            target: mount.target.clone(),
            name: in_incus.clone(),
            subpath: mount.subpath.clone(),
        });
        in_incus
    }
}
