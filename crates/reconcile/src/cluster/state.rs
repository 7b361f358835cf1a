//! A type map: it holds one value of each type. It lets a `Cluster` carry the caches and locks of other modules without
//! depending on their types.

use std::any::Any;
use std::sync::OnceLock;

/// A list that only grows, so a reference to a value lives as long as the list.
#[derive(Default)]
pub(super) struct State(OnceLock<Box<(Box<dyn Any + Send + Sync>, State)>>);

impl State {
    /// Returns the value of type `T`. The first call creates it.
    pub(super) fn get<T: Any + Default + Send + Sync>(&self) -> &T {
        let create = || Box::new((Box::new(T::default()) as Box<_>, Self::default()));
        let (value, rest) = &**self.0.get_or_init(create);
        value.downcast_ref().unwrap_or_else(|| rest.get())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    #[test]
    fn each_type_has_one_value() {
        let state = State::default();
        *state.get::<Mutex<u8>>().lock().expect("a lock") = 1;
        *state.get::<Mutex<u16>>().lock().expect("a lock") = 2;
        assert_eq!(*state.get::<Mutex<u8>>().lock().expect("a lock"), 1);
        assert_eq!(*state.get::<Mutex<u16>>().lock().expect("a lock"), 2);
    }
}
