//! Filler instances that belong to no app and only make lists longer. Their JSON is as large as that of real instances.

use super::instance::Instance;
use super::state::{Config, Devices, POOL, State, key};

/// Adds `count` running instances, spread evenly over the members.
pub(super) fn add_filler_instances(state: &mut State, count: usize) {
    let members: Vec<String> = state
        .members
        .iter()
        .map(|one| state.location_of(&one.name))
        .collect();
    for (number, member) in (1..=count).zip(members.iter().cycle()) {
        let mut instance = Instance::new("container", member);
        instance.config = Config::from([
            ("user.owner".to_owned(), "somebody else".to_owned()),
            ("image.description".to_owned(), "an image".to_owned()),
            ("volatile.base_image".to_owned(), "0".repeat(64)),
        ]);
        let root = [("type", "disk"), ("path", "/"), ("pool", POOL)];
        let root = root.map(|(key, value)| (key.to_owned(), value.to_owned()));
        instance.devices = Devices::from([("root".to_owned(), root.into())]);
        instance.profiles = vec!["default".to_owned()];
        instance.start();
        state.put(key("default", &format!("other-{number:05}")), instance);
    }
}
