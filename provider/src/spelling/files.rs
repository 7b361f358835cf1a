//! Reads the configuration files of a module, and of the modules that it calls by a relative path.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use hcl_edit::expr::{Expression, FuncCall};
use hcl_edit::structure::{Block, Body};
use hcl_edit::visit::{Visit, visit_func_call};
use serde_json::Value as Json;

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
    /// The YAML and JSON files that this file decodes, by the path as it is written.
    pub(super) data: BTreeMap<String, Data>,
}

/// A YAML or JSON file, with its content as an expression.
pub(super) struct Data {
    pub(super) file: File,
    pub(super) expression: Expression,
}

/// Returns the path as it is written, if `call` is like `yamldecode(file("apps.yaml"))`.
pub(super) fn decoded_path(call: &FuncCall) -> Option<String> {
    let inner = call.args.iter().next()?.as_func_call()?;
    let is_decoded = ["yamldecode", "jsondecode"].contains(&call.name.name.as_str())
        && inner.name.name.as_str() == "file";
    let path = inner.args.iter().next().filter(|_| is_decoded)?;
    Some(path.to_string().trim().trim_matches('"').to_owned())
}

struct DecodedPaths(Vec<String>);

impl Visit for DecodedPaths {
    fn visit_func_call(&mut self, call: &FuncCall) {
        self.0.extend(decoded_path(call));
        visit_func_call(self, call);
    }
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
            .filter_map(|entry| parse(&entry.path(), &shown, root))
            .collect();
        for (_, source, called) in files.iter().flat_map(File::calls) {
            waiting.push((called, shown.join(source.trim_start_matches("./"))));
        }
        modules.insert(module, files);
    }
    modules.into_values().flatten().collect()
}

fn parse(path: &Path, shown: &Path, root: &Path) -> Option<File> {
    let name = path.file_name()?.to_str()?;
    // OpenTofu ignores hidden files. It also ignores `x.tf` if `x.tofu` exists.
    let is_loaded =
        name.ends_with(".tofu") || name.ends_with(".tf") && !path.with_extension("tofu").exists();
    if !is_loaded || name.starts_with('.') {
        return None;
    }
    let mut file = read_text(path, &shown.join(name))?;
    if is_too_deep(&file.text) {
        return None;
    }
    file.body = file.text.parse().ok()?;
    let mut paths = DecodedPaths(Vec::new());
    paths.visit_body(&file.body);
    for written in paths.0 {
        let relative = match written.strip_prefix("${path.module}/") {
            Some(rest) => shown.join(rest),
            None => written.trim_start_matches("${path.root}/").into(),
        };
        let data = parse_data(&root.join(&relative), &relative);
        file.data.extend(data.map(|data| (written, data)));
    }
    Some(file)
}

fn parse_data(path: &Path, shown: &Path) -> Option<Data> {
    let file = read_text(path, shown)?;
    let expression = to_expression(serde_saphyr::from_str(&file.text).ok()?);
    Some(Data { file, expression })
}

/// Keeps only the keys, because the check needs no values.
fn to_expression(json: Json) -> Expression {
    match json {
        Json::Array(list) => Expression::Array(list.into_iter().map(to_expression).collect()),
        Json::Object(map) => {
            let entry =
                |(key, value): (String, Json)| (Expression::from(key), to_expression(value));
            Expression::Object(map.into_iter().map(entry).collect())
        }
        _ => Expression::null(),
    }
}

/// Returns a file without a body.
fn read_text(path: &Path, shown: &Path) -> Option<File> {
    let metadata = path.metadata().ok()?;
    if !metadata.is_file() || metadata.len() > MAX_FILE_BYTES {
        return None;
    }
    let bytes = fs::read(path).ok()?;
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(&bytes);
    let text = (!has_errors).then(|| text.replace("\r\n", "\n"))?;
    Some(File {
        name: shown.display().to_string(),
        module: path.parent()?.to_owned(),
        body: Body::new(),
        line_ends: text.match_indices('\n').map(|(at, _)| at).collect(),
        data: BTreeMap::new(),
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
