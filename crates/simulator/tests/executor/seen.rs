//! What a list of instances says, as far as it matters for judging: read from the JSON itself, not by the product's client.

use std::collections::BTreeMap;

use domain::app::observation::place;
use domain::app::spec::key;
use domain::app::spec::place::Place;
use serde::Deserialize;

/// How the names of copies begin that a person makes in a story.
pub(crate) const COPY: &str = "copy-of-";

/// An instance.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Seen {
    pub(crate) name: String,
    pub(crate) status: String,
    pub(crate) last_used_at: String,
    pub(crate) config: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct List {
    metadata: Vec<Seen>,
}

/// The instances of a list, by name.
pub(crate) fn read(list: &[u8]) -> BTreeMap<String, Seen> {
    let list: List = serde_json::from_slice(list).expect("a list of instances");
    let named = list.metadata.into_iter().map(|one| (one.name.clone(), one));
    named.collect()
}

impl Seen {
    /// Whether it is a workload of the app. A copy that a person has made has the same keys and is none.
    pub(crate) fn is_ours(&self) -> bool {
        self.config.contains_key(key::APP) && !self.name.starts_with(COPY)
    }

    pub(crate) fn place(&self) -> Place {
        place(&self.config)
    }

    pub(crate) fn generation(&self) -> u64 {
        let generation = self.config.get(key::GENERATION);
        generation
            .and_then(|text| text.parse().ok())
            .unwrap_or_default()
    }

    pub(crate) fn image(&self) -> &str {
        self.config.get(key::IMAGE).map_or("", String::as_str)
    }

    pub(crate) fn runs(&self) -> bool {
        self.status == "Running"
    }
}
