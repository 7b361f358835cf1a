//! The plan that a resource can modify after the schema's rules have run. A plan must be a pure function of the
//! configuration, the prior state and the private state.

use crate::{Diagnostics, Path, Value};

/// A plan in progress, passed to [`crate::Resource::plan`].
///
/// OpenTofu requires each attribute in `planned` to equal its configured or its prior value. Only a computed attribute
/// that the configuration omits may have any value, including unknown. Every known planned value must be unchanged
/// after apply.
pub struct Plan<'a> {
    /// The configuration. Null for a destroy.
    pub config: &'a Value,
    /// The prior state. Null for a create.
    pub prior: &'a Value,
    /// The planned state. Null for a destroy.
    pub planned: Value,
    /// The private state from the previous call. Changes to it are passed on to apply.
    pub private: Vec<u8>,
    /// The attributes that force a replacement.
    pub requires_replace: Vec<Path>,
    /// Errors and warnings for the user.
    pub diagnostics: Diagnostics,
}

impl Plan<'_> {
    /// Whether this plans a create, which includes the create half of a replacement.
    pub fn is_create(&self) -> bool {
        self.prior.is_null() && !self.planned.is_null()
    }

    /// Whether both the prior and the planned state are non-null.
    pub fn is_update(&self) -> bool {
        !self.prior.is_null() && !self.planned.is_null()
    }

    /// Whether this plans a destroy.
    pub fn is_destroy(&self) -> bool {
        self.planned.is_null()
    }

    /// Whether the planned state differs from the prior state.
    pub fn changed(&self) -> bool {
        &self.planned != self.prior
    }

    /// Whether an attribute's planned value differs from its prior value.
    pub fn attr_changed(&self, name: &str) -> bool {
        self.planned.attr(name) != self.prior.attr(name)
    }

    /// Marks an attribute as known after apply. Valid only for a computed attribute that the configuration omits.
    pub fn set_unknown(&mut self, name: &str) {
        self.set(name, Value::Unknown);
    }

    /// Plans the attribute's prior value, unless that value is null.
    pub fn keep_prior(&mut self, name: &str) {
        let prior = self.prior.attr(name).clone();
        if !prior.is_null() {
            self.set(name, prior);
        }
    }

    /// Sets an attribute's planned value. Does nothing in a destroy plan.
    pub fn set(&mut self, name: &str, value: impl Into<Value>) {
        if !self.is_destroy() {
            self.planned.set_attr(name, value);
        }
    }

    /// Forces a replacement because of this attribute. Does nothing unless the plan is an update.
    pub fn replace_because_of(&mut self, path: impl Into<Path>) {
        if self.is_update() {
            self.requires_replace.push(path.into());
        }
    }
}

impl std::fmt::Debug for Plan<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let shape = (self.config, self.prior, &self.planned);
        formatter
            .debug_tuple("Plan")
            .field(&shape)
            .finish_non_exhaustive()
    }
}
