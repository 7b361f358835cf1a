//! The value of a configuration attribute, which in OpenTofu can be null, unknown or known. Validation in this crate
//! checks known values and skips unknown ones.

/// An attribute value that is null, unknown or known.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Given<T> {
    /// The user did not set the attribute.
    #[default]
    Absent,
    /// The value is "known after apply".
    Unknown,
    Known(T),
}

impl<T> Given<T> {
    pub fn known(&self) -> Option<&T> {
        match self {
            Given::Known(value) => Some(value),
            Given::Absent | Given::Unknown => None,
        }
    }

    pub fn is_unknown(&self) -> bool {
        matches!(self, Given::Unknown)
    }

    /// Whether the user set the attribute, even to an unknown value.
    pub fn is_set(&self) -> bool {
        !matches!(self, Given::Absent)
    }

    /// Falls back to `other` if the attribute is absent.
    pub fn or(self, other: impl FnOnce() -> Given<T>) -> Given<T> {
        match self {
            Given::Absent => other(),
            set => set,
        }
    }

    /// Reads an optional attribute: `Some(None)` if it is absent, and `None` if it is unknown or `read` refuses it.
    pub fn optional<'a, U>(&'a self, read: impl FnOnce(&'a T) -> Option<U>) -> Option<Option<U>> {
        match self {
            Given::Absent => Some(None),
            Given::Unknown => None,
            Given::Known(value) => read(value).map(Some),
        }
    }

    pub fn map<U>(self, change: impl FnOnce(T) -> U) -> Given<U> {
        match self {
            Given::Absent => Given::Absent,
            Given::Unknown => Given::Unknown,
            Given::Known(value) => Given::Known(change(value)),
        }
    }
}
