//! Checks an app against its stack and the stack's other apps.
//! A plan can compare only the resources of one configuration. An apply also checks the fleet project and Incus.

use std::collections::BTreeMap;

use domain_fleet::facts::Facts;
use domain_fleet::observation::{Link, Observation};
use domain_fleet::store::Fleet;
use domain_spec::app::device::devices_of_profiles;
use domain_spec::app::noun::Noun;
use domain_spec::app::{AppSpec, Owner, Strategy};
use domain_spec::stack::declared::at;
use domain_spec::stack::{StackSpec, volume_name};
use domain_spec::value::issue::{Issue, attribute};

use super::observed::ObservedStack;
use super::{admit, isolation};

/// The attributes of an app that are checked against its stack. Values that OpenTofu doesn't know yet are left out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StackApp {
    pub app: String,
    pub stack: String,
    /// Whether the app is exclusive. Only exclusive apps get host names in the stack.
    pub is_exclusive: bool,
    pub aliases: Vec<String>,
    /// Whether the app has a `service` without an address.
    pub uses_member_address: bool,
    /// For each key in `volumes`: the shared volume's name, and whether the app writes to it.
    pub mounts: BTreeMap<String, (String, bool)>,
    /// The user of the app's process, from `workload.user` or the image.
    pub user: Option<String>,
}

impl StackApp {
    /// Extracts the stack-related attributes from `spec`; `None` if the app is not in a stack.
    pub fn of(spec: &AppSpec) -> Option<Self> {
        let mounts = spec.stack_volumes.iter();
        let of_image = || spec.image.config.as_ref()?.user.clone();
        Some(Self {
            app: spec.name.clone(),
            stack: spec.stack.clone()?,
            is_exclusive: spec.strategy() == Strategy::StopReplace,
            aliases: spec.aliases.iter().cloned().collect(),
            uses_member_address: spec.service.is_some() && spec.address().is_none(),
            mounts: mounts
                .map(|(key, mount)| (key.clone(), (mount.volume.clone(), !mount.read_only)))
                .collect(),
            user: spec
                .workload
                .process
                .user
                .as_ref()
                .map(ToString::to_string)
                .or_else(of_image),
        })
    }

    /// Returns the host names by which other apps reach this app.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let all = [&self.app].into_iter().chain(&self.aliases);
        all.filter(|_| self.is_exclusive).map(String::as_str)
    }

    /// Reports host names that another app in the stack also uses. If `stack` is given, also reports mounts of volumes
    /// that the stack lacks, and volumes to which apps write as different users.
    pub fn check(&self, stack: Option<&StackSpec>, apps: &[&StackApp]) -> Vec<Issue> {
        let others = || {
            apps.iter()
                .filter(|other| other.stack == self.stack && other.app != self.app)
        };
        let mut issues = Vec::new();
        for name in self.names() {
            let rival = others().find(|other| other.names().any(|one| one == name));
            issues.extend(rival.map(|rival| self.name_taken(name, &rival.app)));
        }
        let Some(stack) = stack else {
            return issues;
        };
        if stack.isolated && self.uses_member_address {
            issues.push(isolation::needs_address(&self.app, &stack.name));
        }
        for (key, (volume, _)) in &self.mounts {
            let Some(declared) = stack.volumes.get(volume) else {
                issues.push(no_volume(key, volume, stack));
                continue;
            };
            let user = self
                .writer(volume)
                .filter(|_| declared.owner.is_none() || declared.mode.is_none());
            let rival = others().find(|other| {
                user.zip(other.writer(volume))
                    .is_some_and(|(one, other)| differ(one, other))
            });
            issues.extend(rival.map(|rival| {
                Issue::new(
                    at(key, "from_stack"),
                    format!("The writers of volume {volume} run as different users"),
                    format!(
                        "Apps {} and {} both write to this volume. Set `owner` and `mode` of the volume in the \
                         `homelab_stack`, so that both may write.",
                        self.app, rival.app
                    ),
                )
            }));
        }
        issues
    }

    /// Returns the app's user if the app writes to `volume`. Returns `None` for root, who can write to any volume.
    fn writer(&self, volume: &str) -> Option<&str> {
        let user = self.user.as_deref()?.split(':').next()?;
        let writes = self
            .mounts
            .values()
            .any(|(one, writes)| one == volume && *writes);
        (writes && !["", "0", "root"].contains(&user)).then_some(user)
    }

    fn name_taken(&self, name: &str, rival: &str) -> Issue {
        Issue::new(
            attribute(if name == self.app { "name" } else { "aliases" }),
            format!("Stack {} has the name {name} twice", self.stack),
            format!(
                "Apps {} and {rival} both use this name. Remove the alias from one of them. To move an alias, remove it from the old app and apply, then add it to the new app.",
                self.app
            ),
        )
    }
}

/// Whether two users certainly differ. False for a name and a uid, such as `postgres` and `999`, which may be one user.
fn differ(one: &str, other: &str) -> bool {
    one != other && one.parse::<Owner>().is_ok() == other.parse::<Owner>().is_ok()
}

fn no_volume(key: &str, volume: &str, stack: &StackSpec) -> Issue {
    let volumes: Vec<&str> = stack.volumes.keys().map(String::as_str).collect();
    let has = if volumes.is_empty() {
        "none".to_owned()
    } else {
        volumes.join(", ")
    };
    Issue::new(
        at(key, "from_stack"),
        format!("Stack {} has no volume {volume}", stack.name),
        format!(
            "Volumes in the stack: {has}. Add the volume to `volumes` of the `homelab_stack`, or correct `from_stack`."
        ),
    )
}

/// Returns the named stack for an app in `project`. Fails if it is missing, unreadable or in another project.
pub fn find<'a>(fleet: &'a Fleet, name: &str, project: &str) -> Result<&'a StackSpec, Issue> {
    let entry = fleet.stack(name).ok_or_else(|| {
        Issue::new(
            [],
            format!("Stack {name} does not exist"),
            "Declare it as a `homelab_stack`, and write `stack = homelab_stack.NAME.name`, so that OpenTofu creates the stack first.",
        )
    });
    let stack = entry.and_then(|entry| {
        admit::check_unlocked(name, entry).and(admit::check_entry(name, entry, project))
    });
    stack.map_err(|issue| Issue {
        path: attribute("stack"),
        ..issue
    })
}

/// Reports the issues that keep an app from running in its stack. `observed` describes the stack, and `seen` the app.
pub fn preflight(
    spec: &AppSpec,
    noun: Noun,
    stack: &StackSpec,
    fleet: &Fleet,
    facts: &Facts,
    (observed, seen): (&ObservedStack, &Observation),
) -> Vec<Issue> {
    let Some(part) = StackApp::of(spec) else {
        return Vec::new();
    };
    let name = &stack.name;
    let apps = fleet
        .apps_of(name)
        .filter(|(_, record)| !record.is_destroyed());
    let others: Vec<StackApp> = apps
        .filter_map(|(_, record)| StackApp::of(record.spec()?))
        .collect();
    let mut issues = part.check(Some(stack), &Vec::from_iter(&others));
    for (key, (volume, _)) in &part.mounts {
        if stack.volumes.contains_key(volume) && observed.volume(stack, volume).is_none() {
            let summary = format!("The volume {} is missing", volume_name(name, volume));
            issues.push(Issue::new(
                at(key, "from_stack"),
                summary,
                "Restore the volume, or apply the `homelab_stack` to create an empty volume.",
            ));
        }
    }
    if stack.isolated {
        issues.extend(isolation::check_app(spec, name, Some(facts)));
    }
    let mut refuse = |summary: String, detail: &str| {
        issues.push(Issue::new(attribute("stack"), summary, detail))
    };
    let mut data = seen
        .volumes
        .iter()
        .filter(|one| spec.data_volumes().contains_key(&one.volume));
    if !seen.members.is_empty()
        && !seen
            .members
            .iter()
            .any(|one| Some(&one.name) == stack.member.as_ref())
    {
        refuse(
            format!("The member of stack {name} does not exist"),
            "Apply the `homelab_stack`, so that the provider chooses another member for the stack.",
        );
    } else if let Some(home) = data.find_map(|one| {
        one.member
            .as_ref()
            .filter(|home| Some(*home) != stack.member.as_ref())
    }) {
        refuse(
            format!(
                "The data of app {} is on member {home}, and stack {name} is on another member",
                spec.name
            ),
            &format!(
                "Use a stack with `member = {home:?}`, or first move the app with `homelabctl move`."
            ),
        );
    }
    if !spec.adopts.is_empty() {
        refuse(
            "Imported instances can't join a stack without being replaced".to_owned(),
            "Apply the import without `stack`. Then add `stack`, which replaces the instances.",
        );
    }
    if spec.image.is_oci() && facts.forbids_low_level() {
        refuse(
            format!("The project {:?} forbids raw.lxc", facts.project),
            &format!(
                "A stack needs `raw.lxc` to mount the hosts file of an OCI container. Run `incus project set {} \
                 restricted.containers.lowlevel=allow`.",
                facts.project
            ),
        );
    }
    if part.is_exclusive && spec.has_profile_card() && !has_managed_bridge(spec, facts) {
        refuse(
            format!("The {noun} has no network card on a managed bridge"),
            "Host names in a stack resolve to addresses on a managed bridge. Add a NIC to a profile or to `workload.devices`, such as \
             `eth1 = { type = \"nic\", network = \"incusbr0\" }`.",
        );
    }
    issues
}

fn has_managed_bridge(spec: &AppSpec, facts: &Facts) -> bool {
    let of_profiles = devices_of_profiles(spec, &facts.profiles);
    let devices = spec.workload.devices.iter().chain(&of_profiles);
    let mut links = devices.filter_map(|(name, device)| Link::of(name, device));
    links.any(|link| facts.dhcp_bridges.contains(&link.network))
}
