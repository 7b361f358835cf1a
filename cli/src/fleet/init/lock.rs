//! Removes the provider's entry from OpenTofu's lock file. A rebuild changes the checksum but not the version, and even
//! `tofu init -upgrade` refuses that.

use std::path::Path;
use std::{fs, io};

pub(super) const FILE: &str = ".terraform.lock.hcl";

/// Returns whether the file had an entry to remove.
pub(super) fn forget_own_build(project: &Path) -> io::Result<bool> {
    let file = project.join(FILE);
    let text = fs::read_to_string(&file)?;
    let kept = without_own_build(&text);
    if kept == text {
        return Ok(false);
    }
    fs::write(file, kept).map(|()| true)
}

/// An entry with a `zh:` checksum stays. It comes from a registry, where a version never changes.
fn without_own_build(text: &str) -> String {
    let (mut kept, mut entry) = (String::new(), String::new());
    for line in text.split_inclusive('\n') {
        let is_start = line.starts_with("provider \"")
            && line.trim_end().ends_with("/homelab-ops/homelab\" {");
        if entry.is_empty() && !is_start {
            kept.push_str(line);
            continue;
        }
        entry.push_str(line);
        if line.trim_end() == "}" {
            if entry.contains("\"zh:") {
                kept.push_str(&entry);
            }
            entry.clear();
        }
    }
    // An entry without an end stays, and OpenTofu reports it.
    kept + &entry
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(address: &str, hash: &str) -> String {
        format!(
            "provider \"{address}\" {{\n  version = \"0.5.0\"\n  hashes = [\n    \"{hash}\",\n  ]\n}}\n"
        )
    }

    #[test]
    fn only_the_entries_of_an_own_build_go() {
        let before = "# A comment\n".to_owned() + &entry("registry.opentofu.org/a/b", "h1:a");
        let after = entry("registry.opentofu.org/homelab-ops/homelab-dns", "h1:b");
        let own = ["registry.opentofu.org", "registry.terraform.io"]
            .map(|host| entry(&format!("{host}/homelab-ops/homelab"), "h1:c"));
        for line_end in ["\n", "\r\n"] {
            let text = format!("{before}{}{after}", own.concat()).replace('\n', line_end);
            let expected = format!("{before}{after}").replace('\n', line_end);
            assert_eq!(without_own_build(&text), expected);
        }
    }

    #[test]
    fn a_published_version_and_a_broken_entry_stay() {
        let address = "registry.opentofu.org/homelab-ops/homelab";
        for text in [
            entry(address, "zh:a"),
            entry(address, "h1:a").replace("}\n", ""),
        ] {
            assert_eq!(without_own_build(&text), text);
        }
    }
}
