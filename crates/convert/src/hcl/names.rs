//! Derives valid and unique names from the user's names.

use std::collections::{HashMap, HashSet};

/// The names that OpenTofu refuses for a variable.
const RESERVED: [&str; 8] = [
    "count",
    "depends_on",
    "for_each",
    "lifecycle",
    "locals",
    "providers",
    "source",
    "version",
];

/// Each reference repeats the name, so a long one would multiply the size of the result.
const MAX_LENGTH: usize = 100;

/// Returns a name for a resource or a variable, in lower case with underscores.
pub(crate) fn identifier(text: &str) -> String {
    let words = text
        .split(|letter: char| !letter.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty());
    let mut name = Vec::from_iter(words).join("_").to_ascii_lowercase();
    name.truncate(MAX_LENGTH);
    if name.starts_with(|letter: char| letter.is_ascii_alphabetic())
        && !RESERVED.contains(&name.as_str())
    {
        name
    } else {
        format!("app_{name}")
    }
}

/// The names that are taken in one namespace.
#[derive(Debug, Default)]
pub(crate) struct Names {
    taken: HashSet<String>,
    /// The last number that each wanted name got.
    numbers: HashMap<String, usize>,
}

impl Names {
    /// Takes `wanted`. If it is taken, appends `separator` and a number.
    pub(crate) fn claim(&mut self, wanted: &str, separator: char) -> String {
        let mut name = wanted.to_owned();
        while !self.taken.insert(name.clone()) {
            let number = self.numbers.entry(wanted.to_owned()).or_insert(1);
            *number += 1;
            name = format!("{wanted}{separator}{number}");
        }
        name
    }
}
