//! A conformance suite: starts a provider, runs generated cases against every registered type, and checks OpenTofu's
//! rules. Cases come from a seed, so runs are repeatable. A failing case is shrunk and reported with its seed and
//! number.

mod calls;
mod case;
mod compatible;
mod finding;
mod generate;
mod others;
mod plan_valid;
mod registered;
mod report;
mod rule;
mod runner;
mod walk;

use std::collections::BTreeMap;

pub use finding::Finding;
pub use report::{Failure, Report, Tally};
pub use rule::Rule;

use super::{HostError, Launch};
use crate::Value;
use generate::Hints;

/// The part of a resource's lifecycle that the cases cover.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Walk {
    /// Creates, updates, replaces, imports and destroys real objects.
    #[default]
    WithApply,
    /// Validates and plans, but never applies. Use this for a resource whose objects a test can't create.
    ValidateAndPlan,
}

/// A builder for a conformance run against one provider.
///
/// Every registered type gets generated cases. Hints supply valid values, because a provider rejects most values that
/// its schema allows.
///
/// ```no_run
/// # async fn example() -> Result<(), tfplugin::testing::HostError> {
/// use tfplugin::testing::{Conformance, Launch};
/// use tfplugin::Value;
/// let report = Conformance::new(Launch::new("target/debug/terraform-provider-toy"))
///     .configured(Value::object([("folder", "/tmp/toy".into())]))
///     .hint("toy_box", "name", ["a", "b"])
///     .hint("toy_box", "lid.period", ["90m", "1h30m"])
///     .run()
///     .await?;
/// assert!(report.is_sound(), "{report}");
/// # Ok(())
/// # }
/// ```
pub struct Conformance {
    launch: Launch,
    settings: Settings,
}

struct Settings {
    provider_config: Value,
    cases: u32,
    seed: u64,
    only: Option<String>,
    case: Option<u32>,
    smaller_forms: u32,
    minimum_share: f64,
    hints: BTreeMap<String, Hints>,
    walks: BTreeMap<String, Walk>,
    transient: Vec<String>,
    /// Empty hints, returned for types that have none.
    no_hints: Hints,
}

impl Conformance {
    /// Creates a run with 256 cases for each registered type.
    pub fn new(launch: Launch) -> Conformance {
        Conformance {
            launch,
            settings: Settings {
                provider_config: Value::Object(BTreeMap::new()),
                cases: 256,
                seed: 1,
                only: None,
                case: None,
                smaller_forms: 400,
                minimum_share: 0.25,
                hints: BTreeMap::new(),
                walks: BTreeMap::new(),
                transient: Vec::new(),
                no_hints: Hints::default(),
            },
        }
    }

    /// Sets the provider block. Omitted attributes are null.
    pub fn configured(mut self, config: Value) -> Conformance {
        self.settings.provider_config = config;
        self
    }

    /// Sets the number of cases for each type.
    pub fn cases(mut self, cases: u32) -> Conformance {
        self.settings.cases = cases;
        self
    }

    /// Sets the seed from which the cases are generated.
    pub fn seed(mut self, seed: u64) -> Conformance {
        self.settings.seed = seed;
        self
    }

    /// Restricts the run to the type or function `name`. Pass `"provider"` to test only the provider block.
    pub fn only(mut self, name: impl Into<String>) -> Conformance {
        self.settings.only = Some(name.into());
        self
    }

    /// Restricts the run to one case number, to reproduce a failure.
    pub fn case(mut self, case: u32) -> Conformance {
        self.settings.case = Some(case);
        self
    }

    /// Disables the shrinking of failing cases.
    pub fn without_smaller_forms(mut self) -> Conformance {
        self.settings.smaller_forms = 0;
        self
    }

    /// Supplies valid values for the attribute or function parameter at `path`, in the type or function `name`. A path
    /// joins attribute names with dots (`lid.period`) and may end at a nested attribute (`lid`). `*` stands for the
    /// elements of a list, set or map that isn't a nested attribute (`claims.*`).
    pub fn hint<V: Into<Value>>(
        mut self,
        name: &str,
        path: &str,
        values: impl IntoIterator<Item = V>,
    ) -> Conformance {
        let values = values.into_iter().map(Into::into).collect();
        let hints = self.settings.hints.entry(name.to_owned()).or_default();
        hints.values.insert(path.to_owned(), values);
        self
    }

    /// Names an attribute that is [transient](crate::Attribute::transient) in each resource. The protocol doesn't tell.
    pub fn transient(mut self, attribute: &str) -> Conformance {
        self.settings.transient.push(attribute.to_owned());
        self
    }

    /// Lists the paths of optional attributes that a valid configuration must set.
    pub fn always<'a>(
        mut self,
        name: &str,
        paths: impl IntoIterator<Item = &'a str>,
    ) -> Conformance {
        let paths = paths.into_iter().map(str::to_owned);
        let hints = self.settings.hints.entry(name.to_owned()).or_default();
        hints.always.extend(paths);
        self
    }

    /// Supplies valid keys for a map.
    pub fn keys<K: Into<String>>(
        mut self,
        name: &str,
        path: &str,
        keys: impl IntoIterator<Item = K>,
    ) -> Conformance {
        let keys = keys.into_iter().map(Into::into).collect();
        let hints = self.settings.hints.entry(name.to_owned()).or_default();
        hints.keys.insert(path.to_owned(), keys);
        self
    }

    /// Sets how much of a resource's lifecycle is tested. The default is [`Walk::WithApply`].
    pub fn walk(mut self, name: &str, walk: Walk) -> Conformance {
        self.settings.walks.insert(name.to_owned(), walk);
        self
    }

    /// Sets the fraction of cases that must reach apply, for each resource that has hints. The default is 0.25. With
    /// [`Walk::ValidateAndPlan`], the cases only have to reach plan.
    pub fn minimum_share(mut self, share: f64) -> Conformance {
        self.settings.minimum_share = share;
        self
    }

    /// Runs the suite. Fails only if the provider can't be started; rule violations are in the report.
    pub async fn run(self) -> Result<Report, HostError> {
        runner::run(self.launch, self.settings).await
    }
}

impl Settings {
    fn hints(&self, name: &str) -> &Hints {
        self.hints.get(name).unwrap_or(&self.no_hints)
    }
}
