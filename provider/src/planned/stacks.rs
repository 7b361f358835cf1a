//! Checks each app against its stack and the stack's other apps during the plan. OpenTofu plans
//! a stack before the apps that refer to it. Of two conflicting apps, the one planned later reports the conflict.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use domain_spec::app::AppType;
use domain_spec::stack::StackSpec;
use domain_spec::stack::declared::Declared;
use domain_workloads::stack::apps::StackApp;
use tfplugin::{Diagnostic, Diagnostics, Value};

use crate::diagnose;

/// The stacks and their apps that this process has planned.
#[derive(Default)]
pub(crate) struct PlannedStacks(Mutex<Configuration>);

#[derive(Default)]
struct Configuration {
    /// The planned stacks by name. A stack's spec is `None` while its configuration has unknown values.
    stacks: BTreeMap<String, Option<StackSpec>>,
    /// The value of `isolated`, by the name of each planned stack in which it is known.
    isolated: BTreeMap<String, bool>,
    /// The stacks that the plan replaces with one of the same name.
    replaced: BTreeSet<String>,
    apps: BTreeMap<String, StackApp>,
}

impl PlannedStacks {
    pub(crate) fn add_stack(&self, mut declared: Declared, is_replaced: bool) {
        // Apps only need the stack's volumes, so drop `member`. An unknown `member` would make `spec()` fail.
        declared.member = domain_spec::value::given::Given::Absent;
        if let Some(name) = declared.name.known() {
            let mut planned = self.lock();
            planned.stacks.insert(name.clone(), declared.spec().ok());
            if is_replaced {
                planned.replaced.insert(name.clone());
            }
            if !declared.isolated.is_unknown() {
                let is_isolated = declared.isolated.known() == Some(&true);
                planned.isolated.insert(name.clone(), is_isolated);
            }
        }
    }

    /// Whether the stack of an app is planned as isolated; `None` if this process has not planned that.
    pub(crate) fn is_isolated(&self, app: &Value) -> Option<bool> {
        self.lock()
            .isolated
            .get(app.attr("stack").as_str()?)
            .copied()
    }

    pub(crate) fn protection(&self, stack: &str) -> Option<domain_spec::protection::Protection> {
        Some(self.spec(stack)?.protection)
    }

    /// Returns a planned stack, unless it has unknown values.
    pub(crate) fn spec(&self, stack: &str) -> Option<StackSpec> {
        self.lock().stacks.get(stack)?.clone()
    }

    pub(crate) fn has(&self, stack: &str) -> bool {
        self.lock().stacks.contains_key(stack)
    }

    /// Warns if the plan replaces the stack of an app that exists. OpenTofu drops the warnings of the stack's own second plan.
    pub(crate) fn check_replacement(&self, prior: &Value) -> Option<Diagnostic> {
        let stack = prior.attr("stack").as_str()?;
        self.lock().replaced.remove(stack).then(|| {
            Diagnostic::warning(format!("Stack {stack} can't be replaced while it has apps"))
                .detail("The apply refuses to destroy it, unless it destroys those apps first. Replace the apps instead.")
        })
    }

    /// Records an app, and returns its conflicts with the stacks and apps planned so far.
    pub(crate) fn add_app(&self, config: &Value) -> Diagnostics {
        let Some(part) = part(config) else {
            return Diagnostics::new();
        };
        let mut planned = self.lock();
        let stack = planned.stacks.get(&part.stack).and_then(Option::as_ref);
        let issues = part.check(stack, &Vec::from_iter(planned.apps.values()));
        planned.apps.insert(part.app.clone(), part);
        diagnose::issues(&issues)
    }

    pub(crate) fn declared_member(&self, stack: &str) -> Option<String> {
        self.lock().stacks.get(stack)?.as_ref()?.member.clone()
    }

    fn lock(&self) -> MutexGuard<'_, Configuration> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Reads the stack-related settings of a `homelab_app`. Returns `None` if its name or stack is unset or unknown.
pub(crate) fn part(config: &Value) -> Option<StackApp> {
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let volumes = config.attr("volumes").as_map().into_iter().flatten();
    let mounts = volumes.filter_map(|(key, volume)| {
        let read_only = volume.attr("read_only");
        let writes = read_only.is_null() || read_only.as_bool() == Some(false);
        Some((key.clone(), (text(volume.attr("from_stack"))?, writes)))
    });
    Some(StackApp {
        app: text(config.attr("name"))?,
        stack: text(config.attr("stack"))?,
        is_exclusive: config.attr("type").as_str() == Some(AppType::GenericExclusive.name()),
        aliases: config
            .attr("aliases")
            .as_list()
            .into_iter()
            .flatten()
            .filter_map(text)
            .collect(),
        uses_member_address: config.attr("service").attr("address").is_null()
            && !config.attr("service").is_null()
            && !config.attr("service").is_unknown(),
        mounts: mounts.collect(),
        user: text(config.attr("workload").attr("user")),
    })
}
