//! Takes one case through a resource's lifecycle as OpenTofu would: validate, plan, create, read, update or replace,
//! import, destroy. The steps that change real objects are in the submodule `applied`.

mod applied;

use std::collections::BTreeMap;

use super::calls::{Object, Plan, ResourceClient, exists};
use super::case::{Case, filled};
use super::compatible::compatible;
use super::finding::{Finding, short};
use super::plan_valid::plan_valid;
use super::{Rule, Walk};
use crate::testing::proposed_new_state;
use crate::{Diagnostics, Path, PathStep, Value};

/// The lifecycle steps that a case completed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Reached {
    pub(super) validated: bool,
    pub(super) planned: bool,
    pub(super) applied: bool,
    pub(super) updated: bool,
    pub(super) replaced: bool,
}

/// Why a case ended early: the provider broke a rule (`Found`), or returned an error, which is allowed (`Refused`).
pub(super) enum Stop {
    Found(Finding),
    Refused,
}

impl From<Finding> for Stop {
    fn from(finding: Finding) -> Stop {
        Stop::Found(finding)
    }
}

/// Ends the case with `Stop::Refused` if the diagnostics contain an error.
pub(super) fn unless_refused(said: &Diagnostics) -> Result<(), Stop> {
    if said.has_errors() {
        Err(Stop::Refused)
    } else {
        Ok(())
    }
}

pub(super) fn errors(said: &Diagnostics) -> String {
    let errors = said.iter().filter(|one| one.is_error());
    let texts: Vec<String> = errors
        .map(|one| format!("{}: {}", one.summary, one.detail))
        .collect();
    format!("The provider reported: {}", texts.join("; "))
}

pub(super) async fn run(
    kind: &ResourceClient,
    case: &Case,
    walk: Walk,
) -> (Reached, Option<Finding>) {
    let mut reached = Reached::default();
    let ended = match walk {
        Walk::ValidateAndPlan => kind.run_plan_only(case, &mut reached).await,
        Walk::WithApply => kind.run_lifecycle(case, &mut reached).await,
    };
    match ended {
        Err(Stop::Found(finding)) => (reached, Some(finding)),
        Ok(()) | Err(Stop::Refused) => (reached, None),
    }
}

impl ResourceClient {
    /// Runs a case without applying anything: validates, and plans a create, an update and a destroy.
    async fn run_plan_only(&self, case: &Case, reached: &mut Reached) -> Result<(), Stop> {
        self.check_validation(case, &case.first).await?;
        reached.validated = true;
        let planned = self.plan_twice(case, &case.first, &Object::none()).await?;
        reached.planned = true;
        // Nothing was created, so build a prior state from the plan.
        let object = Object {
            state: filled(&planned.object.state, &case.filling),
            private: Vec::new(),
            identity: Value::Null,
        };
        self.check_stored(&object.state).await?;
        self.check_validation(case, &case.second).await?;
        let planned = self.plan_twice(case, &case.second, &object).await?;
        if self.replaces(&planned, &object.state) {
            reached.replaced = true;
            self.plan_replacement(&case.second, &planned).await?;
        } else {
            reached.updated = true;
        }
        self.plan_destruction(&object).await?;
        Ok(())
    }

    /// Validates a configuration, and checks that it stays valid when parts of it are unknown.
    async fn check_validation(&self, case: &Case, config: &Value) -> Result<(), Stop> {
        let step = "validating";
        let said = self.validate(config).await.map_err(|one| one.after(step))?;
        unless_refused(&said)?;
        let known_first = case.with_unknowns(config);
        if &known_first == config {
            return Ok(());
        }
        let judged = self.validate(&known_first).await;
        let judged = judged.map_err(|one| one.after(step))?;
        if judged.has_errors() {
            return Err(Finding::new(Rule::UnknownRefused, errors(&judged))
                .after(step)
                .into());
        }
        Ok(())
    }

    /// Plans `config` three times: twice with some values made unknown, then with all values known. Checks that the
    /// three plans are consistent.
    async fn plan_twice(&self, case: &Case, config: &Value, prior: &Object) -> Result<Plan, Stop> {
        let known_first = case.with_unknowns(config);
        let first = self.plan_checked(&known_first, prior).await;
        let first = first.map_err(|one| one.after("planning"))?;
        let again = self.plan_checked(&known_first, prior).await;
        let again = again.map_err(|one| one.after("planning"))?;
        if let Some(seen) = difference(&first, &again) {
            return Err(Finding::new(Rule::PlanNotRepeatable, seen)
                .after("planning")
                .into());
        }
        unless_refused(&first.diagnostics)?;
        if &known_first == config {
            return Ok(first);
        }
        let step = "planning with everything known";
        let last = self
            .plan_checked(config, prior)
            .await
            .map_err(|one| one.after(step))?;
        // An error here breaks no rule: the provider may reject a value that was unknown in the first plan.
        unless_refused(&last.diagnostics)?;
        self.check_final(&first, &last, &prior.state)
            .map_err(|one| one.after(step))?;
        Ok(last)
    }

    /// Plans once and checks the rules for a single plan.
    async fn plan_checked(&self, config: &Value, prior: &Object) -> Result<Plan, Finding> {
        let proposed = proposed_new_state(&self.schema, &prior.state, config);
        let plan = self.plan(config, &proposed, prior).await?;
        if plan.diagnostics.has_errors() {
            return Ok(plan);
        }
        plan_valid(
            &self.schema.attributes,
            &prior.state,
            config,
            &plan.object.state,
        )?;
        self.check_replacements(&plan, &prior.state)?;
        let replaces = self.replaces(&plan, &prior.state);
        if !prior.private.is_empty() && plan.object.private.is_empty() && !replaces {
            return Err(Finding::new(Rule::PlanLosesPrivate, ""));
        }
        if !prior.identity.is_null() && plan.object.identity != prior.identity && !replaces {
            let seen = format!("The identity is {}.", short(&plan.object.identity));
            return Err(Finding::new(Rule::PlanLosesIdentity, seen));
        }
        Ok(plan)
    }

    fn check_replacements(&self, plan: &Plan, prior: &Value) -> Result<(), Finding> {
        let planned = &plan.object.state;
        for path in &plan.requires_replace {
            let rule = if !exists(&self.schema.attributes, path) {
                Rule::ReplacePathMissing
            } else if prior.is_null() || planned.is_null() {
                Rule::ReplacesAtCreate
            } else if find(prior, path) == find(planned, path) {
                Rule::ReplacesWithoutChange
            } else {
                continue;
            };
            return Err(Finding::new(rule, "").at(path));
        }
        Ok(())
    }

    /// Whether the plan replaces the object. OpenTofu ignores `requires_replace` if the planned state equals `prior`.
    fn replaces(&self, plan: &Plan, prior: &Value) -> bool {
        !prior.is_null() && plan.object.state != *prior && !plan.requires_replace.is_empty()
    }

    /// Checks that the final plan differs from the first plan only by resolving unknown values.
    fn check_final(&self, first: &Plan, last: &Plan, prior: &Value) -> Result<(), Finding> {
        let inconsistent = |seen: &str| Err(Finding::new(Rule::InconsistentFinalPlan, seen));
        let action = |plan: &Plan| (plan.object.state != *prior, self.replaces(plan, prior));
        match (action(first), action(last)) {
            // The final plan must not turn a no-op into a change, or an update into a replacement.
            ((false, _), (true, _)) => return inconsistent("The first plan had no change."),
            ((true, false), (true, true)) => {
                return inconsistent("The first plan had no replacement.");
            }
            _ => {}
        }
        compatible(
            &first.object.state,
            &last.object.state,
            Rule::InconsistentFinalPlan,
        )
    }

    /// Plans the new object of a replacement. Sends a null prior state, and the private state from the plan `first`.
    async fn plan_replacement(&self, config: &Value, first: &Plan) -> Result<Plan, Stop> {
        let step = "planning the create half of a replacement";
        let nothing = Object {
            private: first.object.private.clone(),
            ..Object::none()
        };
        let plan = self
            .plan_checked(config, &nothing)
            .await
            .map_err(|one| one.after(step))?;
        if plan.diagnostics.has_errors() {
            let finding = Finding::new(Rule::ReplacementPlanFails, errors(&plan.diagnostics));
            return Err(finding.after(step).into());
        }
        Ok(plan)
    }

    async fn plan_destruction(&self, object: &Object) -> Result<Plan, Finding> {
        let step = "planning the destruction";
        let null = Value::Null;
        let plan = self
            .plan(&null, &null, object)
            .await
            .map_err(|one| one.after(step))?;
        let state = &plan.object.state;
        if !state.is_null() || plan.diagnostics.has_errors() {
            let seen = if state.is_null() {
                errors(&plan.diagnostics)
            } else {
                format!("The planned state is {}.", short(state))
            };
            return Err(Finding::new(Rule::DestroyPlanned, seen).after(step));
        }
        self.check_replacements(&plan, &object.state)
            .map_err(|one| one.after(step))?;
        Ok(plan)
    }

    /// Checks that upgrading a state of the current schema version returns it unchanged.
    async fn check_stored(&self, state: &Value) -> Result<(), Finding> {
        match stored(state) {
            Some(text) => {
                self.check_upgrade(state, text, Rule::UpgradeChangesState)
                    .await
            }
            None => Ok(()),
        }
    }

    /// Checks that the upgrade tolerates a stored state with an extra attribute and with missing attributes.
    async fn check_upgrade_tolerance(&self, state: &Value) -> Result<(), Finding> {
        let mut other = state.clone();
        if let Value::Object(members) = &mut other {
            members.retain(|_, member| !member.is_null());
        }
        other.set_attr("an_attribute_of_the_past", "x");
        match stored(&other) {
            Some(text) => {
                self.check_upgrade(state, text, Rule::UpgradeRefusesState)
                    .await
            }
            None => Ok(()),
        }
    }

    async fn check_upgrade(&self, state: &Value, text: String, rule: Rule) -> Result<(), Finding> {
        let step = "reading a stored state";
        let upgraded = self.upgrade(text).await;
        let (upgraded, said) = upgraded.map_err(|one| one.after(step))?;
        if said.has_errors() {
            return Err(Finding::new(rule, errors(&said)).after(step));
        }
        compatible(&self.lasting(state), &upgraded, rule).map_err(|one| one.after(step))
    }

    /// Returns what a later run must find of a state.
    fn lasting(&self, state: &Value) -> Value {
        let mut state = state.clone();
        crate::plan_rules::empty_transient(&self.schema.attributes, &mut state);
        state
    }
}

fn difference(one: &Plan, other: &Plan) -> Option<String> {
    if one.object.state != other.object.state {
        let (one, other) = (short(&one.object.state), short(&other.object.state));
        return Some(format!("First {one}, then {other}."));
    }
    if one.requires_replace != other.requires_replace {
        return Some("The `requires_replace` paths differ.".to_owned());
    }
    None
}

/// Formats a state as OpenTofu stores it: JSON with exact numbers. Returns `None` if a value is unknown.
fn stored(value: &Value) -> Option<String> {
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let members = |members: &BTreeMap<String, Value>| {
        let members = members.iter();
        let members: Option<Vec<_>> = members
            .map(|(name, member)| Some(format!("{}:{}", quoted(name), stored(member)?)))
            .collect();
        Some(format!("{{{}}}", members?.join(",")))
    };
    match value {
        Value::Unknown => None,
        Value::Null => Some("null".to_owned()),
        Value::Bool(truth) => Some(truth.to_string()),
        Value::Number(number) => Some(number.as_str().to_owned()),
        Value::String(text) => Some(quoted(text)),
        Value::List(elements) | Value::Set(elements) => {
            let elements: Option<Vec<_>> = elements.iter().map(stored).collect();
            Some(format!("[{}]", elements?.join(",")))
        }
        Value::Map(map) => members(map),
        Value::Object(object) => members(object),
        Value::Dynamic(of, value) => {
            let (of, value) = (of.to_json(), stored(value)?);
            Some(format!(r#"{{"type":{of},"value":{value}}}"#))
        }
    }
}

/// Returns the value at a path.
fn find<'a>(value: &'a Value, path: &Path) -> &'a Value {
    path.steps.iter().fold(value, |value, step| match step {
        PathStep::Attribute(name) | PathStep::Key(name) => value.attr(name),
        PathStep::Index(index) => {
            let index = usize::try_from(*index).ok();
            let element = index.and_then(|index| value.as_list()?.get(index));
            element.unwrap_or_else(|| value.attr(""))
        }
    })
}
