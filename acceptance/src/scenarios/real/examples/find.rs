//! Finds the examples that name an image: folders with `.tf` files, and pages with blocks of HCL.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::scenarios::real::{getting_started, tutorial};

/// An example puts this text in a comment, in or above a resource, to exclude that resource from these tests.
pub(super) const UNTESTED: &str = "Not tested with a real image";

/// Returns the top-level blocks of each example that names an image, by path. Omits untested resources.
pub(super) fn all(root: &Path) -> Result<BTreeMap<String, Vec<String>>> {
    let mut paths = vec![root.join("README.md")];
    for folder in ["docs", "examples", "modules"] {
        list(&root.join(folder), &mut paths)?;
    }
    let (mut folders, mut pages) = (BTreeMap::<String, String>::new(), Vec::new());
    for path in paths {
        let name = path.strip_prefix(root)?.display().to_string();
        let (folder, file) = name.rsplit_once('/').unwrap_or_default();
        // These two pages need `homelabctl init`, and have scenarios of their own.
        if name.ends_with(".md")
            && ![getting_started::PAGE, tutorial::PAGE].contains(&name.as_str())
        {
            pages.push((name, fs::read_to_string(&path)?));
        } else if file.ends_with(".tf") && !file.starts_with("import") && name.contains("examples/")
        {
            let text = folders.entry(folder.to_owned()).or_default();
            text.push_str(&fs::read_to_string(&path)?);
        }
    }
    // Skip a page's code block if it is a copy of an example folder, as in the generated pages.
    let is_copy = |code: &&str| folders.values().any(|text| text.trim() == code.trim());
    let pages: Vec<(String, String)> = pages
        .into_iter()
        .map(|(name, page)| (name, code_of(&page).filter(|code| !is_copy(code)).collect()))
        .collect();
    Ok(folders
        .into_iter()
        .chain(pages)
        .map(|(name, text)| (name, tested_blocks(&text)))
        .filter(|(_, blocks)| blocks.iter().any(|block| names_an_image(block)))
        .collect())
}

fn list(folder: &Path, paths: &mut Vec<PathBuf>) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if !entry.file_type()?.is_dir() {
            paths.push(entry.path());
        } else if !entry.file_name().to_string_lossy().starts_with('.') {
            list(&entry.path(), paths)?;
        }
    }
    Ok(())
}

/// Returns the code blocks that form a page's configuration: `terraform` blocks, and `hcl` blocks with an image.
fn code_of(page: &str) -> impl Iterator<Item = &str> {
    page.split("```").skip(1).step_by(2).filter_map(|fenced| {
        let hcl = fenced.strip_prefix("hcl\n");
        let hcl = hcl.filter(|code| names_an_image(code));
        fenced.strip_prefix("terraform\n").or(hcl)
    })
}

fn names_an_image(code: &str) -> bool {
    code.lines().any(|line| {
        let name = line.split_once('=').map(|(name, _)| name.trim());
        name == Some("image") || (name == Some("source") && line.contains("modules/proxy"))
    })
}

/// Splits formatted HCL into its top-level blocks, each with the comments above it. Drops the untested resources
/// and the outputs that refer to them.
fn tested_blocks(text: &str) -> Vec<String> {
    let mut blocks = vec![String::new()];
    for line in text.split_inclusive('\n') {
        if let Some(block) = blocks.last_mut() {
            block.push_str(line);
        }
        let code = line.split(" #").next().unwrap_or_default().trim_end();
        if code.ends_with('}') && !line.starts_with([' ', '#']) {
            blocks.push(String::new());
        }
    }
    let (untested, mut tested): (Vec<_>, Vec<_>) = blocks
        .into_iter()
        // The apps of devices need no Incus. `make soak` applies them on a device.
        .partition(|block| {
            block.contains(UNTESTED) || header(block).get(1) == Some(&"homelab_device_app")
        });
    for block in &untested {
        if let ["resource", kind, label] = header(block)[..] {
            let address = format!("{kind}.{label}.");
            tested.retain(|one| !(header(one).starts_with(&["output"]) && one.contains(&address)));
        }
    }
    tested
}

/// Returns the keyword and the labels of a block.
pub(super) fn header(block: &str) -> Vec<&str> {
    let mut code = block.lines().filter(|line| !line.starts_with('#'));
    let first = code.find_map(|line| Some(line.split_once('{')?.0));
    let words = first.unwrap_or_default().split_whitespace();
    words.map(|word| word.trim_matches('"')).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const APP: &str =
        "resource \"homelab_app\" \"web\" {\n  image = { reference = \"nginx\" }\n}\n";

    #[test]
    fn a_new_example_with_an_image_is_found_unless_it_says_that_it_is_untested() {
        let root = tempfile::tempdir().expect("a folder");
        let marked = format!("# {UNTESTED}: no package.\n{APP}");
        let output = "output \"url\" {\n  value = homelab_app.web.endpoints\n}\n";
        let other = APP.replace("web", "other");
        for (path, text) in [
            ("README.md", format!("```hcl\n{other}```\n")),
            ("docs/copy.md", format!("```terraform\n{APP}```\n")),
            ("docs/marked.md", format!("```hcl\n{marked}```\n")),
            ("docs/plan.md", format!("```text\n{other}```\n")),
            ("examples/new/main.tf", APP.to_owned()),
            ("examples/half/main.tf", format!("{marked}{other}{output}")),
            ("modules/one/main.tf", APP.to_owned()),
        ] {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
            fs::write(path, text).expect("a file");
        }
        let found = all(root.path()).expect("examples");
        let names: Vec<&String> = found.keys().collect();
        assert_eq!(names, ["README.md", "examples/half", "examples/new"]);
        assert_eq!(found["examples/half"].concat(), other);
    }
}
