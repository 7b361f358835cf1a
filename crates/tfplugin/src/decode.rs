//! The error type and the limits shared by the MessagePack and JSON decoders. For any input, the decoders must not
//! panic, recurse without bound, or allocate out of proportion to the input.

use std::cell::Cell;
use std::fmt;

use crate::{Path, PathStep};

/// The maximum nesting depth of a value. Real schemas stay below 10.
pub(crate) const MAXIMUM_DEPTH: usize = 100;

/// The maximum number of nested values in one decoded value. Real states have only thousands. Without a limit, a
/// message full of nulls could exhaust memory, because a null takes one byte on the wire but many bytes in memory.
pub(crate) const MAXIMUM_VALUES: usize = 1 << 20;

/// An error for bytes that don't encode a value of the expected type.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct DecodeError {
    /// The path of the invalid value.
    pub path: Path,
    /// A description of the problem. Never contains the value.
    pub problem: String,
}

impl fmt::Display for DecodeError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.path.steps.is_empty() {
            return write!(formatter, "decoding a value: {}", self.problem);
        }
        write!(
            formatter,
            "decoding the value of `{}`: {}",
            self.path, self.problem
        )
    }
}

impl DecodeError {
    pub(crate) fn new(problem: impl Into<String>) -> DecodeError {
        DecodeError {
            path: Path::root(),
            problem: problem.into(),
        }
    }

    /// Prepends a path step while the error propagates, so that the success case builds no paths.
    pub(crate) fn prepend_step(mut self, step: impl FnOnce() -> PathStep) -> DecodeError {
        self.path.steps.insert(0, step());
        self
    }
}

/// A decoder's nesting depth and value count, for enforcing the limits.
#[derive(Clone, Copy)]
pub(crate) struct DecodeBudget<'a> {
    depth: usize,
    values: &'a Cell<usize>,
}

impl DecodeBudget<'_> {
    pub(crate) fn root(values: &Cell<usize>) -> DecodeBudget<'_> {
        DecodeBudget { depth: 0, values }
    }

    /// Counts one more value, one level deeper. Fails if that exceeds a limit.
    pub(crate) fn next(self) -> Result<Self, DecodeError> {
        if self.depth >= MAXIMUM_DEPTH {
            let problem = format!("the value is nested deeper than {MAXIMUM_DEPTH} levels");
            return Err(DecodeError::new(problem));
        }
        self.values.update(|values| values + 1);
        if self.values.get() > MAXIMUM_VALUES {
            let problem = format!("the value holds more than {MAXIMUM_VALUES} values");
            return Err(DecodeError::new(problem));
        }
        Ok(DecodeBudget {
            depth: self.depth + 1,
            ..self
        })
    }
}
