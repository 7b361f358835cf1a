//! Looks up a stack, a group of apps that run on one member, and its apps in the fleet's entries.

use domain_spec::stack::StackSpec;

use crate::store::entry::Entry;
use crate::store::{AppRecord, Fleet, Progress};
use crate::unit::{Unit, UnitsByMember};

impl Fleet {
    pub fn is_isolated(&self, stack: Option<&str>) -> bool {
        let entry = stack.and_then(|name| self.stack(name));
        entry.is_some_and(|entry| entry.spec.as_ref().is_some_and(|spec| spec.isolated))
    }

    /// Whether a process may change the DNS records of a stack now. An agent must not while an apply is running in the
    /// stack, because a change would disrupt DHCP for the workloads that the apply starts.
    pub fn may_change_dns(&self, stack: &str, is_agent: bool) -> bool {
        let mut apps = self.apps_of(stack);
        let has_apply = apps.any(|(_, record)| matches!(record.progress(), Progress::WithApply(_)));
        self.is_isolated(Some(stack)) && !(is_agent && has_apply)
    }

    /// Returns the entry of a stack, unless the stack is destroyed.
    pub fn stack(&self, name: &str) -> Option<&Entry<StackSpec>> {
        let entry = self.stacks.get(name);
        entry.filter(|entry| entry.deleted.is_none())
    }

    pub fn stacks_by_member(&self) -> UnitsByMember {
        let mut units = UnitsByMember::new();
        for name in self.stacks.keys() {
            let spec = self.stack(name).and_then(|entry| entry.spec.as_ref());
            if let Some(member) = spec.and_then(|spec| spec.member.clone()) {
                units
                    .entry(member)
                    .or_default()
                    .insert(Unit::Stack(name.clone()));
            }
        }
        units
    }

    /// Whether the stack has a shared volume, or any app in the stack has a volume of its own.
    pub fn has_volumes(&self, stack: &str) -> bool {
        let own = self.stack(stack).and_then(|entry| entry.spec.as_ref());
        let mut apps = self.apps_of(stack).filter_map(|(_, record)| record.spec());
        own.is_some_and(|own| !own.volumes.is_empty()) || apps.any(|spec| spec.has_data())
    }

    /// Returns the apps of a stack. An app that is leaving the stack is included until its rollout or destroy ends.
    pub fn apps_of<'a>(&'a self, stack: &'a str) -> impl Iterator<Item = (&'a str, &'a AppRecord)> {
        let apps = self.apps.iter().filter(move |(_, record)| {
            let mut specs = record.spec().into_iter().chain(record.last_good());
            specs.any(|spec| spec.stack.as_deref() == Some(stack))
                && record.progress() != Progress::Gone
        });
        apps.map(|(name, record)| (name.as_str(), record))
    }
}
