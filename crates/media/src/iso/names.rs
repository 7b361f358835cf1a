//! Derives plain ISO 9660 file names: at most 30 upper-case letters, digits and `_`. Rock Ridge and Joliet readers
//! ignore these names, but the names must exist, be unique and be sorted.

use std::collections::BTreeSet;

use crate::pack::Files;

/// Stem and extension together may have 30 characters, and seed extensions have at most 4.
const LONGEST_STEM: usize = 26;

/// A plain ISO 9660 name as (stem, extension), which is also its sort order.
pub(super) type Plain = (String, String);

/// Returns a unique plain name for each file, in the order of `files`.
pub(super) fn plain(files: &Files) -> Vec<Plain> {
    let mut taken = BTreeSet::new();
    files
        .keys()
        .map(|name| {
            let name = unique_name(name, &taken);
            taken.insert(name.clone());
            name
        })
        .collect()
}

fn unique_name(name: &str, taken: &BTreeSet<Plain>) -> Plain {
    let upper = name.to_ascii_uppercase().replace('-', "_");
    let (stem, ending) = upper.rsplit_once('.').unwrap_or((&upper, ""));
    let candidate = |number: usize| {
        let tail = if number == 0 {
            String::new()
        } else {
            format!("_{number}")
        };
        let room = LONGEST_STEM - tail.len();
        let stem = &stem[..stem.len().min(room)];
        (format!("{stem}{tail}"), ending.to_owned())
    };
    // The range is unbounded, so `find` always succeeds.
    let free = (0..).map(candidate).find(|name| !taken.contains(name));
    free.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_names_are_short_and_unique() {
        let long = "n".repeat(40);
        let names = [
            "a-b.json",
            "a_b.json",
            &format!("{long}1.yml"),
            &format!("{long}2.yml"),
        ];
        let files = names.map(|name| (name.to_owned(), String::new())).into();
        let shown: Vec<String> = plain(&files)
            .iter()
            .map(|(stem, ending)| format!("{stem}.{ending}"))
            .collect();
        let n = "N".repeat(24);
        assert_eq!(
            shown,
            [
                "A_B.JSON",
                "A_B_1.JSON",
                &format!("{n}NN.YML"),
                &format!("{n}_1.YML")
            ]
        );
    }
}
