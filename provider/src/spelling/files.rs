//! Reads the configuration files of a module, and of the modules that it calls by a relative path.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use hcl_edit::structure::{Block, Body};

/// The size of the largest file that the check parses.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The limit for a file's bracket depth and operators per line. Parsing a file beyond it could overflow the stack.
const MAX_NESTING: usize = 200;

/// A parsed file.
pub(super) struct File {
    /// The file's path relative to the root module.
    pub(super) name: String,
    /// The canonical path of the file's folder.
    pub(super) module: PathBuf,
    pub(super) text: String,
    body: Body,
    line_ends: Vec<usize>,
}

impl File {
    /// Returns the top-level blocks of one kind, such as `resource`.
    pub(super) fn blocks<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Block> {
        self.body.get_blocks(kind)
    }

    /// Returns the 1-based line number of a byte offset.
    pub(super) fn line(&self, offset: usize) -> usize {
        self.line_ends.partition_point(|end| *end < offset) + 1
    }

    /// Returns each `module` block with a local `source`, with that source and its canonical path.
    pub(super) fn calls(&self) -> impl Iterator<Item = (&Block, &str, PathBuf)> {
        self.blocks("module").filter_map(|block| {
            let source = block.body.get_attribute("source")?.value.as_str()?;
            if !source.starts_with("./") && !source.starts_with("../") {
                return None;
            }
            Some((block, source, self.module.join(source).canonicalize().ok()?))
        })
    }
}

/// Parses the files of the module in `root` and of its local modules. Reads each folder once.
pub(super) fn read(root: &Path) -> Vec<File> {
    let mut modules = BTreeMap::new();
    let mut waiting = Vec::from_iter(root.canonicalize().map(|root| (root, PathBuf::new())));
    while let Some((module, shown)) = waiting.pop() {
        if modules.contains_key(&module) {
            continue;
        }
        let entries = fs::read_dir(&module).into_iter().flatten().flatten();
        let files: Vec<File> = entries
            .filter_map(|entry| parse(&entry.path(), &shown))
            .collect();
        for (_, source, called) in files.iter().flat_map(File::calls) {
            waiting.push((called, shown.join(source.trim_start_matches("./"))));
        }
        modules.insert(module, files);
    }
    modules.into_values().flatten().collect()
}

fn parse(path: &Path, shown: &Path) -> Option<File> {
    let name = path.file_name()?.to_str()?;
    // OpenTofu ignores hidden files. It also ignores `x.tf` if `x.tofu` exists.
    let is_loaded =
        name.ends_with(".tofu") || name.ends_with(".tf") && !path.with_extension("tofu").exists();
    if !is_loaded || name.starts_with('.') {
        return None;
    }
    let metadata = path.metadata().ok()?;
    if !metadata.is_file() || metadata.len() > MAX_FILE_BYTES {
        return None;
    }
    let text = fs::read_to_string(path).ok()?;
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");
    if is_too_deep(&text) {
        return None;
    }
    Some(File {
        name: shown.join(name).display().to_string(),
        module: path.parent()?.to_owned(),
        body: text.parse().ok()?,
        line_ends: text.match_indices('\n').map(|(at, _)| at).collect(),
        text,
    })
}

fn is_too_deep(text: &str) -> bool {
    let (mut brackets, mut operators) = (0_usize, 0);
    text.bytes().any(|byte| {
        match byte {
            b'(' | b'[' | b'{' => brackets += 1,
            b')' | b']' | b'}' => brackets = brackets.saturating_sub(1),
            b'?' | b'!' | b'-' | b'+' | b'*' | b'&' | b'|' => operators += 1,
            b'\n' | b',' => operators = 0,
            _ => {}
        }
        brackets.max(operators) > MAX_NESTING
    })
}
