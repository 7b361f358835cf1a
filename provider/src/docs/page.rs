//! Renders a reference page: front matter, title, description, example, attributes and import. The layout works in both
//! the OpenTofu and the Terraform registry.

use std::collections::BTreeMap;

use tfplugin::{IdentitySchema, Resource, Schema};

use super::files::Files;
use super::guide;
use super::{IMPORTS, Kind, PROVIDER_EXAMPLE, RESOURCE, attributes};

pub(super) const GUIDES: &str = "docs/guides/";

/// Renders the provider's index page, with links to `guides`.
pub(super) fn index(
    schema: &Schema,
    guides: &BTreeMap<String, String>,
    pages: &BTreeMap<String, String>,
    files: &Files,
) -> String {
    let mut page = front_matter("homelab Provider", None, &schema.description);
    page.push_str("# homelab Provider\n\n");
    page.push_str(&schema.description);
    page.push_str("\n\n");
    page.push_str(&example(PROVIDER_EXAMPLE, files));
    page.push_str(&list(guides));
    page.push_str(&reference(pages, files));
    page.push_str(&attributes::section(&schema.attributes));
    with_final_newline(page)
}

/// Renders the links to the reference pages, because a git host has no sidebar.
fn reference(pages: &BTreeMap<String, String>, files: &Files) -> String {
    let row = |kind: &Kind| {
        let folder = format!("docs/{}/", kind.folder);
        let names = pages
            .keys()
            .filter_map(|path| path.strip_prefix(&folder)?.strip_suffix(".md"));
        let links =
            Vec::from_iter(names.map(|name| format!("[{name}]({}/{name}.md)", kind.folder)));
        (!links.is_empty()).then(|| format!("- {}s: {}\n", kind.word, links.join(", ")))
    };
    let topics = files.paths().filter(|path| guide::is_topic(path));
    let topics = topics.filter_map(|path| Some((path, files.text(path)?)));
    let of_ephemerals = pages
        .get(guide::PATH)
        .map(|text| (guide::PATH, text.as_str()));
    format!(
        "## Reference\n\n{}\n### Commands, rules, limits and formats\n\n{}\n",
        String::from_iter(super::KINDS.iter().filter_map(row)),
        String::from_iter(
            topics
                .chain(of_ephemerals)
                .map(|(path, text)| link(path, text))
        )
    )
}

/// Renders the entry of a list of pages.
fn link(path: &str, text: &str) -> String {
    let title = front_matter_value(text, "page_title").unwrap_or(path);
    let target = path.strip_prefix("docs/").unwrap_or(path);
    let description = front_matter_value(text, "description").unwrap_or_default();
    format!("- [{title}]({target}): {description}\n")
}

/// Renders the page of a resource, including its import section.
pub(super) fn resource(name: &str, resource: &dyn Resource, files: &Files) -> String {
    let mut page = render(RESOURCE, name, &resource.schema(), files);
    page.push_str(&import(name, resource.identity().as_ref(), files));
    with_final_newline(page)
}

/// Renders the page for a schema.
pub(super) fn render(kind: Kind, name: &str, schema: &Schema, files: &Files) -> String {
    let mut page = front_matter(
        &format!("{name} {} - homelab", kind.word),
        None,
        &schema.description,
    );
    page.push_str(&format!("# {name} ({})\n\n", kind.word));
    page.push_str(&deprecation(schema.deprecation.as_deref()));
    page.push_str(&schema.description);
    page.push_str("\n\n");
    page.push_str(&example(&kind.example(name, kind.example), files));
    page.push_str(&attributes::section(&schema.attributes));
    with_final_newline(page)
}

/// Renders the front matter that registries read: the title, and the first paragraph as plain text.
pub(super) fn front_matter(title: &str, category: Option<&str>, description: &str) -> String {
    let category = category.map_or_default(|name| format!("subcategory: \"{name}\"\n"));
    let paragraph = description.split("\n\n").next().unwrap_or_default();
    let plain = paragraph.replace(['`', '*'], "").replace('\n', " ");
    format!(
        "---\npage_title: \"{title}\"\n{category}description: |-\n  {plain}\n---\n\n\
         <!-- Generated from the schema and the examples by `make docs`. Change those instead. -->\n\n"
    )
}

/// Renders the deprecation notice, if any.
pub(super) fn deprecation(instead: Option<&str>) -> String {
    instead.map_or(String::new(), |instead| {
        format!("~> **Deprecated.** {instead}\n\n")
    })
}

/// Renders the example, if it exists. A separate test reports missing examples.
pub(super) fn example(path: &str, files: &Files) -> String {
    let fenced = |text: &str| format!("## Example Usage\n\n{}", fence("terraform", text));
    files.text(path).map_or(String::new(), fenced)
}

/// Renders the list of guides with their descriptions.
fn list(guides: &BTreeMap<String, String>) -> String {
    let mut sorted = Vec::from_iter(guides);
    sorted.sort_by_key(|(path, _)| guide::position(path));
    let (mut page, mut heading) = (String::new(), "");
    for guide in sorted {
        let category = front_matter_value(guide.1, "subcategory").unwrap_or_default();
        if !category.is_empty() && category != heading {
            page += &format!("\n### {category}\n\n");
            heading = category;
        }
        page += &link(guide.0, guide.1);
    }
    if page.is_empty() {
        page
    } else {
        format!("## Guides\n\n{}\n", page.trim_start())
    }
}

/// Reads a value from a page's front matter. The value may be on the key's line or on the next one.
fn front_matter_value<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    let head = text.strip_prefix("---\n")?.split("\n---\n").next()?;
    let value = head.split(&format!("{key}: ")).nth(1)?;
    let value = value.strip_prefix("|-\n").unwrap_or(value);
    Some(value.lines().next()?.trim().trim_matches('"'))
}

/// Renders the "Import" section from the resource's import examples. Skips example files that are missing.
fn import(name: &str, identity: Option<&IdentitySchema>, files: &Files) -> String {
    let said = [
        ("shell", "With the command:"),
        ("terraform", "With an `import` block:"),
        (
            "terraform",
            "With an `import` block that gives the identity:",
        ),
    ];
    let mut section = String::new();
    for (file, (language, said)) in IMPORTS.iter().zip(said) {
        if let Some(text) = files.text(&RESOURCE.example(name, file)) {
            section.push_str(&format!("{said}\n\n{}", fence(language, text)));
        }
    }
    if let Some(identity) = identity {
        section.push_str(&attributes::identity(identity));
    }
    if section.is_empty() {
        String::new()
    } else {
        format!("\n## Import\n\n{section}")
    }
}

fn fence(language: &str, text: &str) -> String {
    format!("```{language}\n{}\n```\n\n", text.trim_end())
}

pub(super) fn with_final_newline(page: String) -> String {
    format!("{}\n", page.trim_end())
}
