//! The conformance rules. They include OpenTofu's own checks, and checks for bugs that OpenTofu can't detect: plans
//! that never converge, forgotten objects and leaked secrets.

/// Defines the `Rule` enum and its accessors from one list.
macro_rules! rules {
    ($($rule:ident $name:literal $trap:literal $sentence:literal)*) => {
        /// A rule that a provider can break.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Rule {
            $(#[doc = $sentence] $rule,)*
        }

        impl Rule {
            /// All rules.
            pub const ALL: &[Rule] = &[$(Rule::$rule),*];

            /// Returns the rule's name in reports.
            pub fn name(self) -> &'static str {
                match self { $(Rule::$rule => $name,)* }
            }

            /// Returns the number of the known provider pitfall that this rule catches, or 0 if there is none.
            pub fn trap(self) -> u8 {
                match self { $(Rule::$rule => $trap,)* }
            }

            /// Returns the requirement as one sentence.
            pub fn sentence(self) -> &'static str {
                match self { $(Rule::$rule => $sentence,)* }
            }
        }
    };
}

rules! {
    // Rules for every response.
    CallBrokeOff "call-broke-off" 28
        "Every RPC must return a response. Errors must be diagnostics, not gRPC errors or crashes."
    Panicked "panicked" 28
        "A handler must not panic on any input."
    DoesNotFit "does-not-fit-the-schema" 7
        "A value must have exactly the schema's attributes and types."
    WriteOnlyLeaks "write-only-leaks" 26
        "Write-only attributes must be null in every plan and state."
    SecretTold "secret-told" 27
        "Diagnostics and logs must not contain the value of a sensitive or write-only attribute."
    DiagnosticPathMissing "diagnostic-path-missing" 38
        "A diagnostic's path must exist in the schema and must not point into a set."
    LegacyTypeSystem "legacy-type-system" 39
        "A response must not set `legacy_type_system`, which disables OpenTofu's checks."
    Deferred "deferred-not-allowed" 40
        "A response must not be deferred unless the client allows deferral."

    // Rules for the process and its schemas.
    NoHandshake "no-handshake" 29
        "The first line on standard output must be the handshake."
    OutputUsed "standard-output-used" 29
        "The provider must write only the handshake to standard output."
    EndsBadly "ends-badly" 31
        "The process must exit with status 0 after the Shutdown call."
    SchemaUnsound "schema-unsound" 35
        "Every schema must be valid and pass `Schema::check`."
    RegistryDisagrees "registry-disagrees" 22
        "The schema, metadata and function RPCs must list the same names."
    UnknownSettingRefused "unknown-setting-refused" 21
        "The provider must accept unknown values in the `provider` block. Only a call that needs those values may fail."
    NeedsConfiguration "needs-configuration" 22
        "Validation and functions must give the same results before and after the provider is configured."
    TooFewCases "too-few-cases" 0
        "Enough generated cases must pass validation, plan and apply for the run to be meaningful."

    // Rules for validation.
    UnknownRefused "unknown-refused" 21
        "A valid configuration must stay valid when some of its values are unknown."

    // Rules for plans.
    PlannedWithoutComputed "planned-without-computed" 1
        "An omitted attribute must be planned as null unless it is computed."
    PlanDiffersFromConfig "plan-differs-from-config" 2
        "A planned value must equal the configured or the prior value."
    PlanReordersList "plan-reorders-a-list" 3
        "A planned list must keep the configured order."
    PlanConfusesNullAndEmpty "plan-confuses-null-and-empty" 6
        "A plan must not turn a null value into an empty one, or an empty value into null."
    PlanChangesNumber "plan-changes-a-number" 8
        "A plan must not round a number."
    PlanLosesObject "plan-loses-the-object" 20
        "The planned state of a create or update must not be null."
    DestroyPlanned "destroy-plan-is-not-null" 20
        "Planning a destroy must succeed and return a null state."
    PlanNotRepeatable "plan-not-repeatable" 44
        "Planning the same change twice must give the same result."
    InconsistentFinalPlan "inconsistent-final-plan" 44
        "When unknown inputs become known, the plan must keep its known values and must not add an update or a replacement."
    ReplacesWithoutChange "replaces-without-change" 19
        "Every attribute in `requires_replace` must have changed."
    ReplacesAtCreate "replaces-at-create" 19
        "A create or destroy must have an empty `requires_replace`."
    ReplacePathMissing "replace-path-missing" 19
        "Every path in `requires_replace` must exist in the schema and must not point into a set."
    ReplacementPlanFails "replacement-plan-fails" 20
        "The second plan of a replacement, which has no prior state, must succeed."
    UnknownWithoutChange "unknown-without-change" 5
        "A plan for an unchanged configuration must have no unknown values."
    NeverSettles "never-settles" 2
        "A plan right after an apply must be empty."
    PlanLosesPrivate "plan-loses-private-state" 24
        "A plan must not drop the private state."
    PlanLosesIdentity "plan-loses-identity" 25
        "A plan must return the object's identity unchanged."

    // Rules for applies.
    ResultDiffersFromPlan "result-differs-from-plan" 4
        "Every known planned value must be unchanged after apply."
    UnknownAfterApply "unknown-after-apply" 4
        "The state after apply must have no unknown values."
    StateMissing "state-missing" 14
        "A successful create or update must return a state."
    StateLeft "state-left-behind" 16
        "A successful destroy must return a null state."
    ForgottenAfterFailure "forgotten-after-failure" 14
        "A failed create must return the state of any object that it created."
    FailureRecordedAsDone "failure-recorded-as-done" 15
        "After a failed update, the next plan must still show the change."
    ApplyLosesPrivate "apply-loses-private-state" 24
        "An update must not drop the private state."
    ApplyLosesIdentity "apply-loses-identity" 25
        "An apply must return the object's identity, and must not change that identity."
    DeleteOfAbsentFails "delete-of-absent-fails" 16
        "Destroying an object that is already gone must succeed."

    // Rules for reads, upgrades and imports.
    ReadOfAbsentFails "read-of-absent-fails" 16
        "Reading a deleted object must not return an error."
    ReadLosesObject "read-loses-the-object" 17
        "A read right after an apply must find the object."
    ReadDrifts "read-drifts" 18
        "A read right after an apply must return the same state."
    ReadLosesPrivate "read-loses-private-state" 24
        "A read must not drop the private state."
    ReadLosesIdentity "read-loses-identity" 25
        "A read must return the object's identity unchanged."
    UpgradeChangesState "upgrade-changes-the-state" 12
        "Upgrading a state of the current schema version must not change it."
    UpgradeRefusesState "upgrade-refuses-the-state" 12
        "Upgrading a state of the current schema version must tolerate extra and missing attributes."
    ImportIncomplete "import-incomplete" 18
        "An import followed by a read must return the complete state."

    // Rules for data sources, ephemeral resources and functions.
    AnswerDiffersFromConfig "answer-differs-from-config" 42
        "A result must keep the configured values."
    AnswerNotKnown "answer-not-known" 42
        "A successful result must be non-null and fully known."
    CloseNotRepeatable "close-not-repeatable" 43
        "Renewing an open ephemeral resource must succeed. Closing the resource must succeed, even a second time."
    FunctionNotRepeatable "function-not-repeatable" 41
        "A function must return the same result for the same arguments."
    FunctionErrorMisplaced "function-error-misplaced" 41
        "A function error must have a message, and its argument index must be in range."
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_rule_has_a_unique_name_and_a_sentence() {
        let mut names: Vec<&str> = Rule::ALL.iter().map(|rule| rule.name()).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), Rule::ALL.len());
        for rule in Rule::ALL {
            assert!(rule.sentence().ends_with('.'), "{rule:?}");
            assert!(rule.trap() <= 45, "{rule:?}");
        }
    }
}
