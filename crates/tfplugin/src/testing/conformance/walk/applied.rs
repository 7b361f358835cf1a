//! The lifecycle steps of a conformance case that have side effects: create, update, replace, import and destroy.

use super::{Reached, Stop, errors, unless_refused};
use crate::testing::conformance::Rule;
use crate::testing::conformance::calls::{Object, Plan, ResourceClient};
use crate::testing::conformance::case::{Case, filled};
use crate::testing::conformance::compatible::compatible;
use crate::testing::conformance::finding::{Finding, short};
use crate::testing::proposed_new_state;
use crate::{Attribute, Kind, Value};

/// Whether a plan has all that the configuration says about this attribute.
fn is_wholly_planned(attribute: &Attribute) -> bool {
    let is_left_out = attribute.write_only || attribute.optional && attribute.computed;
    match &attribute.kind {
        Kind::Plain(_) => !is_left_out,
        Kind::Nested(_, nested) => !is_left_out && nested.iter().all(is_wholly_planned),
    }
}

impl ResourceClient {
    /// Runs a case through the whole lifecycle of a real object.
    pub(super) async fn run_lifecycle(
        &self,
        case: &Case,
        reached: &mut Reached,
    ) -> Result<(), Stop> {
        self.check_validation(case, &case.first).await?;
        reached.validated = true;
        let planned = self.plan_twice(case, &case.first, &Object::none()).await?;
        reached.planned = true;
        let made = self.create(&case.first, &planned).await?;
        reached.applied = true;
        let mut object = self.check_converged(&case.first, made).await?;
        self.check_stored(&object.state).await?;

        match self.change(case, object.clone(), reached).await {
            Ok(changed) => object = changed,
            // The provider returned an error and may have applied part of the change, so read the object again.
            Err(Stop::Refused) => {
                let (left, said) = self.read(&object).await?;
                unless_refused(&said)?;
                object = left;
            }
            Err(found) => return Err(found),
        }
        if object.state.is_null() {
            return Ok(());
        }
        self.check_upgrade_tolerance(&object.state).await?;
        self.check_import(&object).await?;
        self.destroy(&object).await?;
        Ok(())
    }

    async fn change(
        &self,
        case: &Case,
        object: Object,
        reached: &mut Reached,
    ) -> Result<Object, Stop> {
        let config = &case.second;
        self.check_validation(case, config).await?;
        let planned = self.plan_twice(case, config, &object).await?;
        if planned.object.state == object.state {
            return Ok(object);
        }
        let changed = if self.replaces(&planned, &object.state) {
            let planned = self.plan_replacement(config, &planned).await?;
            self.destroy(&object).await?;
            let made = self.create(config, &planned).await?;
            reached.replaced = true;
            made
        } else {
            // With `ignore_changes`, the apply gets another configuration than the plan.
            let mut written = config.clone();
            let attributes = self.schema.attributes.iter();
            for attribute in attributes.filter(|one| is_wholly_planned(one)) {
                let name = &attribute.name;
                written.set_attr(name, case.first.attr(name).clone());
            }
            let updated = self.update((config, &written), &planned, &object).await?;
            reached.updated = true;
            updated
        };
        self.check_converged(config, changed).await
    }

    async fn create(&self, config: &Value, planned: &Plan) -> Result<Object, Stop> {
        let step = "creating";
        let nothing = Object::none();
        let applied = self.apply(config, &planned.object, &nothing).await;
        let (made, said) = applied.map_err(|one| one.after(step))?;
        if said.has_errors() {
            self.clean_up(config, planned, made)
                .await
                .map_err(|one| one.after(step))?;
            return Err(Stop::Refused);
        }
        self.check_result(&planned.object, &made, &Value::Null)
            .map_err(|one| one.after(step))?;
        Ok(made)
    }

    /// Checks that a failed create returned the state of any object that it left behind. Then destroys that object, as
    /// OpenTofu does with a tainted resource.
    async fn clean_up(&self, config: &Value, planned: &Plan, made: Object) -> Result<(), Finding> {
        if made.state.is_null() {
            let guess = Object {
                state: filled(&planned.object.state, &Value::Null),
                ..Object::none()
            };
            let (seen, said) = self.read(&guess).await?;
            // A provider's `read` may return its input unchanged, so only a changed state proves that an object exists.
            if !said.has_errors() && !seen.state.is_null() && seen.state != guess.state {
                let seen = format!(
                    "The failed create returned a null state, but a read finds {}.",
                    short(&seen.state)
                );
                return Err(Finding::new(Rule::ForgottenAfterFailure, seen));
            }
            return Ok(());
        }
        if !made.state.is_wholly_known() {
            return Err(Finding::new(Rule::UnknownAfterApply, short(&made.state)));
        }
        let replacement = self.plan_checked(config, &Object::none()).await?;
        let tainted = Object {
            private: replacement.object.private.clone(),
            ..made
        };
        self.destroy(&tainted).await
    }

    async fn update(
        &self,
        (config, written): (&Value, &Value),
        planned: &Plan,
        object: &Object,
    ) -> Result<Object, Stop> {
        let step = "updating";
        let applied = self.apply(written, &planned.object, object).await;
        let (updated, said) = applied.map_err(|one| one.after(step))?;
        if said.has_errors() {
            let proposed = proposed_new_state(&self.schema, &updated.state, config);
            let next = self
                .plan(config, &proposed, &updated)
                .await
                .map_err(|one| one.after(step))?;
            if !next.diagnostics.has_errors() && next.object.state == updated.state {
                let seen = format!("The state is {}.", short(&updated.state));
                return Err(Finding::new(Rule::FailureRecordedAsDone, seen)
                    .after(step)
                    .into());
            }
            return Err(Stop::Refused);
        }
        self.check_result(&planned.object, &updated, &object.identity)
            .map_err(|one| one.after(step))?;
        let noted = !object.private.is_empty() || !planned.object.private.is_empty();
        if noted && updated.private.is_empty() {
            return Err(Finding::new(Rule::ApplyLosesPrivate, "").after(step).into());
        }
        Ok(updated)
    }

    /// Checks the state and the identity after a successful apply.
    fn check_result(
        &self,
        planned: &Object,
        result: &Object,
        identity_before: &Value,
    ) -> Result<(), Finding> {
        if result.state.is_null() {
            return Err(Finding::new(Rule::StateMissing, ""));
        }
        if !result.state.is_wholly_known() {
            return Err(Finding::new(Rule::UnknownAfterApply, short(&result.state)));
        }
        compatible(&planned.state, &result.state, Rule::ResultDiffersFromPlan)?;
        if self.identity.is_some() {
            let before = [identity_before, &planned.identity];
            let mut before = before.into_iter().filter(|identity| !identity.is_null());
            let changed = before.any(|identity| {
                compatible(identity, &result.identity, Rule::ApplyLosesIdentity).is_err()
            });
            if changed || result.identity.is_null() || !result.identity.is_wholly_known() {
                let seen = format!("The identity is {}.", short(&result.identity));
                return Err(Finding::new(Rule::ApplyLosesIdentity, seen));
            }
        }
        Ok(())
    }

    /// Checks that a read right after an apply returns the same state, and that the next plan is empty.
    async fn check_converged(&self, config: &Value, object: Object) -> Result<Object, Stop> {
        let step = "reading the applied object";
        let (read, said) = self.read(&object).await.map_err(|one| one.after(step))?;
        unless_refused(&said)?;
        let found = |rule, seen: String| Err(Finding::new(rule, seen).after(step).into());
        if read.state.is_null() {
            return found(Rule::ReadLosesObject, String::new());
        }
        compatible(&self.lasting(&object.state), &read.state, Rule::ReadDrifts)
            .map_err(|one| one.after(step))?;
        if !object.private.is_empty() && read.private.is_empty() {
            return found(Rule::ReadLosesPrivate, String::new());
        }
        if read.identity != object.identity {
            let seen = format!("The identity is {}.", short(&read.identity));
            return found(Rule::ReadLosesIdentity, seen);
        }
        let step = "planning the applied configuration again";
        let plan = self
            .plan_checked(config, &read)
            .await
            .map_err(|one| one.after(step))?;
        unless_refused(&plan.diagnostics)?;
        if plan.object.state != read.state {
            let (rule, seen) = if plan.object.state.is_wholly_known() {
                (Rule::NeverSettles, "The plan is")
            } else {
                (Rule::UnknownWithoutChange, "The plan is")
            };
            let seen = format!(
                "{seen} {}, but the state is {}.",
                short(&plan.object.state),
                short(&read.state)
            );
            return Err(Finding::new(rule, seen).after(step).into());
        }
        Ok(read)
    }

    /// Checks that an import by identity, followed by a read, returns the complete state.
    async fn check_import(&self, object: &Object) -> Result<(), Stop> {
        if self.identity.is_none() {
            return Ok(());
        }
        let step = "importing";
        let imported = self.import("", &object.identity).await;
        let (imported, said) = imported.map_err(|one| one.after(step))?;
        unless_refused(&said)?;
        let (read, said) = self.read(&imported).await.map_err(|one| one.after(step))?;
        if said.has_errors() {
            let finding = Finding::new(Rule::ImportIncomplete, errors(&said));
            return Err(finding.after(step).into());
        }
        compatible(&object.state, &read.state, Rule::ImportIncomplete)
            .map_err(|one| one.after(step))?;
        Ok(())
    }

    /// Destroys the object, then checks that a second destroy and a read both succeed.
    pub(super) async fn destroy(&self, object: &Object) -> Result<(), Finding> {
        let plan = self.plan_destruction(object).await?;
        let planned = Object {
            state: Value::Null,
            ..plan.object
        };
        for (step, rule) in [
            ("destroying", Rule::StateLeft),
            ("destroying a second time", Rule::DeleteOfAbsentFails),
        ] {
            let applied = self.apply(&Value::Null, &planned, object).await;
            let (left, said) = applied.map_err(|one| one.after(step))?;
            if said.has_errors() && rule == Rule::StateLeft {
                // A provider may refuse to destroy an existing object. Only an error in the second destroy is a bug.
                return Ok(());
            }
            if said.has_errors() || !left.state.is_null() {
                let seen = if said.has_errors() {
                    errors(&said)
                } else {
                    format!("The state is {}.", short(&left.state))
                };
                return Err(Finding::new(rule, seen).after(step));
            }
        }
        let step = "reading the destroyed object";
        let (_, said) = self.read(object).await.map_err(|one| one.after(step))?;
        if said.has_errors() {
            Err(Finding::new(Rule::ReadOfAbsentFails, errors(&said)).after(step))
        } else {
            Ok(())
        }
    }
}
