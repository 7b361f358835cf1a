//! Orders the guides, and generates one that repeats the pages of the ephemeral resources, because OpenTofu's registry
//! doesn't show those pages.

use super::files::is_generated;
use super::page::{GUIDES, front_matter, with_final_newline};

pub(super) const PATH: &str = "docs/guides/ephemeral-resources.md";

/// The guides in the order in which a user needs them.
pub(super) const ORDER: &[&str] = &[
    "getting-started",
    "move-from-docker",
    "three-mini-pcs",
    "concepts",
    "convert-compose-files",
    "apps",
    "storage",
    "networking",
    "jobs",
    "upgrades",
    "daily-chores",
    "console",
    "backups",
    "failures",
    "monitoring",
    "git-and-state",
    "troubleshooting",
    "incusos",
    "members",
    "certificates",
    "remote-sites",
    "raspberry-pi",
];

/// Returns the place of a guide in the index. A guide that [`ORDER`] lacks comes last.
pub(super) fn position(path: &str) -> usize {
    ORDER
        .iter()
        .position(|name| path == format!("{GUIDES}{name}.md"))
        .unwrap_or(ORDER.len())
}

/// Whether `path` is a guide that is not generated.
pub(super) fn is_written(path: &str) -> bool {
    path.starts_with(GUIDES) && !is_generated(path) && !is_topic(path)
}

/// Whether `path` is a page for look-up that is not generated from a schema. These pages lie among the guides,
/// because a registry shows no other folder.
pub(super) fn is_topic(path: &str) -> bool {
    path.starts_with("docs/guides/reference-")
}

/// Renders the guide, with one section for each page.
pub(super) fn of_ephemerals(pages: &[(&str, String)]) -> String {
    let mut guide = front_matter(
        "Ephemeral resources",
        Some("Reference"),
        "Keys and tokens that OpenTofu stores neither in the plan nor in the state.",
    );
    guide.push_str(
        "# Ephemeral resources\n\nTheir values last for one run of OpenTofu, which stores them neither in the plan nor \
         in the state. Use them in provider blocks, in write-only attributes, and wherever else OpenTofu allows \
         ephemeral values.\n\n",
    );
    for (name, page) in pages {
        guide.push_str(&section(name, page));
    }
    with_final_newline(guide)
}

/// Turns a page into a section: drops the front matter, demotes the headings, and prefixes anchors with `name` to keep
/// them unique.
fn section(name: &str, page: &str) -> String {
    let start = page.find("\n# ").map_or(0, |end| end + 1);
    let mut in_code = false;
    let mut section = String::new();
    for line in page[start..].lines() {
        in_code ^= line.starts_with("```");
        if line.starts_with('#') && !in_code {
            section.push('#');
        }
        section.push_str(line);
        section.push('\n');
    }
    section.replace("nestedatt--", &format!("{name}--")) + "\n"
}
