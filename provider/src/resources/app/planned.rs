//! The apps that this process has planned so far. Some checks of an app depend on what happens to other apps.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use domain_fleet::data::renames::Layout;
use domain_spec::app::{AppSpec, AppType};
use domain_workloads::service::bridge::Neighbour;
use domain_workloads::service::check::contends;
use tfplugin::{Diagnostic, Plan, Value};

use super::model::{declared, layout};
use super::private::Private;
use crate::activity::Activity;
use crate::diagnose;
use crate::strict::consent;

#[derive(Default)]
pub(crate) struct PlannedApps {
    /// The refreshes and plans. While one runs, OpenTofu may yet plan another app.
    pub(crate) activity: Activity,
    apps: Mutex<BTreeMap<String, PlannedApp>>,
    unpaired: Mutex<Unpaired>,
}

/// The apps that this plan creates or destroys. A pair of them may be one app under a new address.
#[derive(Default)]
struct Unpaired {
    created: Vec<Successor>,
    /// Each with whether the destroy deletes its volumes.
    destroyed: Vec<(Layout, bool)>,
    /// The apps whose destroy this apply has refused, because another resource takes their place.
    refused: Vec<Layout>,
    /// The errors with which a forced replacement fails the plan, by the old and the new name.
    replacements: BTreeMap<[String; 2], Diagnostic>,
}

/// A new app, which may take the place of another resource.
struct Successor {
    layout: Layout,
    config: Value,
}

impl Successor {
    fn of(config: &Value) -> Option<Self> {
        let (layout, config) = (layout(config)?, config.clone());
        Some(Self { layout, config })
    }

    fn replaces(&self, old: &Layout) -> bool {
        let mut left = self.layout.lost_from(old).into_iter();
        self.layout.may_replace(old) && left.any(|name| !consent::is_given(&self.config, &name))
    }

    fn warning(&self, old: &Layout, deletes_volumes: bool) -> Diagnostic {
        let mut issue = self.layout.replacement_warning(old, deletes_volumes);
        let line = consent::line(&self.config, &self.layout.lost_from(old));
        issue.detail += &format!(
            "\n\nTo start app {} without that data, set this on it:\n\n  {line}",
            self.layout.app
        );
        diagnose::warning(issue)
    }
}

/// The plan for one app name. Two resources can have the name if OpenTofu destroys one and creates the other.
#[derive(Default)]
struct PlannedApp {
    is_created: bool,
    is_destroyed: bool,
    /// `None` if the app is destroyed, or if its declaration has unknown values.
    spec: Option<AppSpec>,
    /// `None` if the app is destroyed, or if it is the agent.
    neighbour: Option<Neighbour>,
}

impl PlannedApps {
    /// Records the plan of an app. Returns a warning if the plan destroys an app and creates one with the same name.
    pub(crate) fn record(&self, plan: &Plan<'_>, is_isolated: bool) -> Option<Diagnostic> {
        let object = if plan.is_destroy() {
            plan.prior
        } else {
            plan.config
        };
        let name = object.attr("name").as_str()?;
        let mut apps = self.apps();
        // A renamed app gives up what it has under its old name.
        if let Some(old) = plan.prior.attr("name").as_str() {
            apps.entry(old.to_owned()).or_default();
        }
        let app = apps.entry(name.to_owned()).or_default();
        let was_moved = app.is_created && app.is_destroyed;
        app.is_created |= plan.is_create();
        app.is_destroyed |= plan.is_destroy();
        if !plan.is_destroy() {
            app.spec = declared(plan.config).spec().ok();
            app.neighbour = neighbour(name, plan, is_isolated);
        }
        self.activity.advance();
        (app.is_created && app.is_destroyed && !was_moved).then(|| {
            Diagnostic::warning(format!("This plan destroys app {name}, and creates it again")).detail(
                "The app is down in between, and `on_destroy.delete_volumes` deletes its data. If you have only renamed or \
                 moved the resource, add a block `moved { from = … to = … }`, which keeps the app running.",
            )
        })
    }

    /// Returns a warning if the plan destroys an app, and creates one that may be the same app without its data. A create
    /// whose `start_without` has the old volumes doesn't count.
    pub(crate) fn check_rename(&self, plan: &Plan<'_>) -> Option<Diagnostic> {
        let mut unpaired = self.unpaired();
        let Unpaired {
            created, destroyed, ..
        } = &mut *unpaired;
        let (new, (old, deletes_volumes)) = if plan.is_destroy() {
            let deletes_volumes = plan
                .prior
                .attr("on_destroy")
                .attr("delete_volumes")
                .as_bool()
                == Some(true);
            destroyed.push((layout(plan.prior)?, deletes_volumes));
            let last = destroyed.last()?;
            (created.iter().find(|new| new.replaces(&last.0))?, last)
        } else {
            created.push(Successor::of(plan.config).filter(|_| plan.is_create())?);
            self.activity.advance();
            let last = created.last()?;
            (last, destroyed.iter().find(|(old, _)| last.replaces(old))?)
        };
        Some(new.warning(old, *deletes_volumes))
    }

    /// Waits until OpenTofu has planned a new app that may take the place of `prior`, or plans nothing more.
    ///
    /// `is_refreshed` is false in `tofu destroy`, which creates nothing. An app without volumes doesn't wait then.
    pub(crate) async fn wait_for_successor(&self, prior: &Value, is_refreshed: bool) {
        let is_oci = || declared(prior).spec().is_ok_and(|spec| spec.image.is_oci());
        let Some(old) =
            layout(prior).filter(|old| !old.volumes.is_empty() || is_refreshed && is_oci())
        else {
            return;
        };
        // An app that wants a port of this one waits for the same idle time, so it must learn of the destroy now.
        self.apps().entry(old.app.clone()).or_default();
        self.activity.advance();
        let is_awaited = |new: &Successor| {
            new.replaces(&old) || old.volumes.is_empty() && new.layout.app == old.app
        };
        loop {
            let seen = self.activity.progress();
            if self.unpaired().created.iter().any(is_awaited) || !self.activity.wait(seen).await {
                return;
            }
        }
    }

    /// Returns the configuration of a new app with the name of `prior`, or else with its program.
    pub(crate) fn heir_of(&self, prior: &Value) -> Option<Value> {
        let (old, unpaired) = (layout(prior)?, self.unpaired());
        let mut created = unpaired.created.iter();
        let named = created.clone().find(|new| new.layout.app == old.app);
        let heir = named.or_else(|| {
            created.find(|new| old.repository.is_some() && new.layout.repository == old.repository)
        });
        Some(heir?.config.clone())
    }

    /// Remembers the `error` for a replacement of the app `old` by `new`.
    pub(crate) fn note_refused_replacement(&self, [old, new]: [&str; 2], error: Diagnostic) {
        let names = [old, new].map(str::to_owned);
        self.unpaired().replacements.insert(names, error);
    }

    pub(crate) fn take_refused_replacement(&self, names: [&str; 2]) -> Option<Diagnostic> {
        self.unpaired()
            .replacements
            .remove(&names.map(str::to_owned))
    }

    pub(crate) fn note_refused_destroy(&self, prior: &Value) {
        self.unpaired().refused.extend(layout(prior));
    }

    /// Returns the warning for a new app in the place of one whose destroy this apply has refused.
    pub(crate) fn check_successor(&self, config: &Value) -> Option<Diagnostic> {
        let (new, unpaired) = (Successor::of(config)?, self.unpaired());
        let old = unpaired.refused.iter().find(|old| new.replaces(old))?;
        Some(new.warning(old, false))
    }

    fn unpaired(&self) -> MutexGuard<'_, Unpaired> {
        self.unpaired.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether this plan takes from `rival` what `spec` needs. Waits until OpenTofu has planned `rival`. Returns `false`
    /// if it doesn't, or if `rival` needs something of `before` in turn, because each app would wait for the other.
    pub(crate) async fn gives_way(
        &self,
        rival: &str,
        spec: &AppSpec,
        before: Option<&AppSpec>,
    ) -> bool {
        loop {
            let seen = self.activity.progress();
            if let Some(planned) = self.apps().get(rival) {
                let keeps = |rival: &AppSpec| {
                    contends(spec, rival) || before.is_some_and(|before| contends(rival, before))
                };
                return !planned.spec.as_ref().is_some_and(keeps);
            }
            if !self.activity.wait(seen).await {
                return false;
            }
        }
    }

    /// Whether this plan has `app`. Waits as long as OpenTofu may yet plan it.
    pub(crate) async fn has(&self, app: &str) -> bool {
        loop {
            let seen = self.activity.progress();
            if self.apps().contains_key(app) {
                return true;
            }
            if !self.activity.wait(seen).await {
                return false;
            }
        }
    }

    /// Whether this plan leaves `client` in the network of `owner`.
    pub(crate) async fn keeps_client(&self, client: &str, owner: &str) -> bool {
        let uses_owner = |spec: &AppSpec| spec.networking.network_of.as_deref() == Some(owner);
        self.has(client).await
            && self
                .apps()
                .get(client)
                .filter(|app| !app.is_destroyed)
                .and_then(|app| app.spec.as_ref())
                .is_some_and(uses_owner)
    }

    /// Returns an app with which `app` can't connect without `br_netfilter`. The `published` apps stand in for those that
    /// OpenTofu has not planned yet.
    pub(crate) fn first_blocked(&self, app: &str, published: &[Neighbour]) -> Option<String> {
        let apps = self.apps();
        let others = apps.values().filter_map(|other| other.neighbour.as_ref());
        let others = others.chain(
            published
                .iter()
                .filter(|other| !apps.contains_key(&other.name)),
        );
        Some(
            apps.get(app)?
                .neighbour
                .as_ref()?
                .first_blocked(others)?
                .name
                .clone(),
        )
    }

    /// Returns the planned apps that share a stack with `spec`.
    pub(crate) fn in_stack_of(&self, spec: &AppSpec) -> Vec<AppSpec> {
        if spec.stack.is_none() {
            return Vec::new();
        }
        let apps = self.apps();
        let specs = apps.values().filter_map(|app| app.spec.as_ref());
        specs
            .filter(|other| other.stack == spec.stack)
            .cloned()
            .collect()
    }

    fn apps(&self) -> MutexGuard<'_, BTreeMap<String, PlannedApp>> {
        self.apps.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Reads the configuration directly, because a client's declaration often has the unknown `endpoints` of its server.
fn neighbour(name: &str, plan: &Plan<'_>, is_isolated: bool) -> Option<Neighbour> {
    let config = plan.config;
    let has_address =
        !config.attr("service").is_null() && !config.attr("service").attr("address").is_null();
    let published = (has_address && !plan.is_create())
        .then(|| Private::read(&plan.private)?.spec)
        .flatten();
    (config.attr("type").as_str() != Some(AppType::Agent.name())).then(|| Neighbour {
        name: name.to_owned(),
        has_service: !config.attr("service").is_null(),
        has_own_bridge: is_isolated
            || has_address
                && config.attr("workload").attr("kind").as_str() != Some("vm")
                && published.is_none_or(|spec| spec.has_own_bridge || spec.address().is_none()),
        stack: config.attr("stack").as_str().map(str::to_owned),
    })
}
