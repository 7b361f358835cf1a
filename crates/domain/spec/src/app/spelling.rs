//! Keeps the published text of an image, address or size if the user only writes the same value differently. The spec
//! hash is computed from the text, so the new text would otherwise start a rollout.

use std::collections::BTreeMap;

use super::AppSpec;
use crate::app::device::address::{canonical_address, is_address};
use crate::value::size::parse_size;

impl AppSpec {
    /// Copies the spelling from `other` for each image, address and size that has the same meaning in both specs.
    pub fn with_spelling_of(mut self, other: &AppSpec) -> Self {
        if self.image.has_same_name(&other.image) {
            self.image.reference.clone_from(&other.image.reference);
            self.image.server.clone_from(&other.image.server);
        }
        respell(&mut self.workload.config, &other.workload.config);
        for (name, device) in &mut self.workload.devices {
            if let Some(before) = other.workload.devices.get(name) {
                respell(device, before);
            }
        }
        self
    }
}

fn respell(settings: &mut BTreeMap<String, String>, before: &BTreeMap<String, String>) {
    for (key, value) in settings {
        if let Some(before) = before
            .get(key)
            .filter(|before| is_equivalent(key, before, value))
        {
            value.clone_from(before);
        }
    }
}

fn is_equivalent(key: &str, one: &str, other: &str) -> bool {
    let is_size = matches!(key, "size" | "size.state")
        || key.starts_with("limits.memory")
        || key.starts_with("limits.hugepages.");
    if is_size {
        parse_size(one).is_some_and(|bytes| parse_size(other) == Some(bytes))
    } else {
        is_address(key) && canonical_address(one) == canonical_address(other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::app::{AppType, Replicas};
    use crate::image::{Image, ImageReference};

    #[test]
    fn another_spelling_of_a_size_starts_no_rollout() {
        for (key, before, after, is_same) in [
            ("limits.memory", "1GiB", "1024MiB", true),
            ("limits.memory", "1GiB", "1GB", false),
            ("limits.memory", "50%", "60%", false),
            ("user.note", "1GiB", "1024MiB", false),
        ] {
            let [before, after] = [before, after].map(|value| {
                let image = Image::local(ImageReference::Alias("a".to_owned()));
                let mut spec =
                    AppSpec::new("db", AppType::GenericExclusive, Replicas::Count(1), image);
                spec.workload
                    .config
                    .insert(key.to_owned(), value.to_owned());
                spec
            });
            assert_eq!(
                after.with_spelling_of(&before).hash() == before.hash(),
                is_same,
                "{before:?}"
            );
        }
    }
}
