//! Finds the higher versions of an image among the tags of its repository.

use domain_spec::image::{OciName, Version};
use serde::Serialize;

/// A tag as its numbers and the text around them. `17.2-alpine` has the form `0.0-alpine`.
#[derive(Debug, PartialEq, Eq)]
pub struct VersionTag {
    form: String,
    numbers: Vec<u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct HigherTags {
    /// The highest tag with the same first number.
    pub minor: Option<String>,
    /// The highest tag with a higher first number.
    pub major: Option<String>,
}

/// Returns the repository and the tag of an OCI image name, also if a digest follows the tag.
pub fn repository_and_tag(written: &str) -> Option<(String, String)> {
    let name = match written.split_once('@') {
        Some((named, _)) => named.contains(':').then_some(named)?,
        None => written,
    };
    let OciName {
        repository,
        version: Version::Tag(tag),
    } = OciName::parse(name)?
    else {
        return None;
    };
    Some((repository, tag))
}

impl VersionTag {
    /// Returns `None` for a tag without a number, such as `latest`.
    pub fn parse(tag: &str) -> Option<Self> {
        let (mut form, mut numbers) = (String::new(), Vec::new());
        for part in
            (tag.as_bytes()).chunk_by(|left, right| left.is_ascii_digit() == right.is_ascii_digit())
        {
            let text = str::from_utf8(part).ok()?;
            if part[0].is_ascii_digit() {
                numbers.push(text.parse().ok()?);
                form.push('0');
            } else {
                form.push_str(text);
            }
        }
        (!numbers.is_empty()).then_some(Self { form, numbers })
    }

    pub fn higher_among(&self, tags: &[String]) -> HigherTags {
        let digits = |number: u64| number.checked_ilog10().unwrap_or(0);
        // Some repositories also have tags of dates or build numbers, such as `2021.11.11` beside `10.9.1`.
        let is_higher = |other: &Self| {
            other.form == self.form
                && other.numbers > self.numbers
                && digits(other.numbers[0]) <= digits(self.numbers[0]) + 1
        };
        let parsed = tags.iter().filter_map(|tag| Some((Self::parse(tag)?, tag)));
        let higher = Vec::from_iter(parsed.filter(|(other, _)| is_higher(other)));
        let highest = |is_minor: bool| {
            let fitting = higher
                .iter()
                .filter(|(other, _)| (other.numbers[0] == self.numbers[0]) == is_minor);
            fitting
                .max_by_key(|(other, _)| &other.numbers)
                .map(|(_, tag)| (*tag).clone())
        };
        HigherTags {
            minor: highest(true),
            major: highest(false),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_higher_tag_of_the_same_form_is_newer() {
        let tags = "latest 9 17 18 19beta1 17.2 17.10 18.1 17.11-alpine 18.0-alpine3.22 v1.2.3 v1.10.0 v2.0.0-rc1 \
                    10.9.1 10.11.0 2021.11.11 20240101 99999999999999999999999";
        let tags = Vec::from_iter(tags.split_whitespace().map(str::to_owned));
        for (tag, minor, major) in [
            ("9", None, Some("18")),
            ("18", None, None),
            ("17.2", Some("17.10"), Some("18.1")),
            ("17.2-alpine", Some("17.11-alpine"), None),
            ("v1.2.3", Some("v1.10.0"), None),
            ("10.9.1", Some("10.11.0"), None),
        ] {
            let found = VersionTag::parse(tag)
                .expect("a version")
                .higher_among(&tags);
            assert_eq!(
                (found.minor.as_deref(), found.major.as_deref()),
                (minor, major),
                "{tag}"
            );
        }
        assert_eq!(VersionTag::parse("latest"), None);
    }

    #[test]
    fn a_tag_beside_a_digest_counts() {
        let digest = format!("@sha256:{}", "ab".repeat(32));
        for (written, tag) in [
            ("db".to_owned(), Some("latest")),
            (format!("db:17{digest}"), Some("17")),
            (format!("db{digest}"), None),
        ] {
            let found = repository_and_tag(&written);
            assert_eq!(
                found.as_ref().map(|(_, tag)| tag.as_str()),
                tag,
                "{written}"
            );
        }
    }
}
