//! Converts mounted files, `secrets` and `configs` to entries of `files`.

mod declared;

use std::path::{Component, Path, PathBuf};

pub(super) use declared::Declarations;

use super::app::App;
use super::context::Context;
use super::secrets::is_secret;
use super::text::Text;
use super::variables::VariableKind;
use super::{engine, network};
use crate::hcl::{Expr, Object, identifier};
use crate::input::{self, Files, LocalFiles};
use crate::report::{Diagnostic, Location, Result};

/// Adds an entry to `files`.
pub(super) fn add(
    app: &mut App<'_>,
    target: &str,
    file: Object,
    guess: Option<&str>,
    location: &Location,
    context: &mut Context<'_>,
) {
    let attribute = app.body.child("files").set(target, file).origin(location);
    if let Some(guess) = guess {
        attribute.comment(guess);
        context.report.guess(location, guess);
    }
}

/// Returns the path on the machine of the input that a path of the Compose file stands for.
pub(super) fn local_path(source: &Text, context: &Context<'_>) -> Option<PathBuf> {
    let path = source.known()?;
    match path.strip_prefix("~/").or((path == "~").then_some("")) {
        Some(rest) => Some(Path::new(context.setting("HOME")?).join(rest)),
        None => Some(context.options.folder().join(path)),
    }
}

/// Returns the entry for a file of the user. A file with a secret goes through `secrets_wo`, and is never copied.
pub(super) fn from_path(
    app: &mut App<'_>,
    source: &Text,
    target: &str,
    has_secret: impl Fn(&str) -> bool,
    location: &Location,
    context: &mut Context<'_>,
) -> Result<Object> {
    let Some((path, bytes)) = read(source, location, context)? else {
        return Ok(Object::default().with(
            "secret",
            add_secret(app, target, missing(source, location, context)),
        ));
    };
    let name = target.rsplit('/').next().unwrap_or_default();
    let text = str::from_utf8(&bytes).ok();
    network::warn_of_docker_dns(text.unwrap_or_default(), location, context);
    let files = context.options.files();
    engine::read_file(app, text.unwrap_or_default(), location, context);
    let private = private_access(files, &path);
    // With a strict umask, others can't read the Compose file either.
    let is_kept_private =
        private.is_some() && private_access(files, &context.options.file).is_none();
    let has_secret =
        is_kept_private || has_secret_name(name) || has_secret(text.unwrap_or_default());
    let mut file = match (has_secret, text.is_some()) {
        (true, true) => {
            let content = secret_content(&path, text.unwrap_or_default(), location, context);
            Object::default().with("secret", add_secret(app, target, content))
        }
        (true, false) => {
            return Err(app.refuse(
                location,
                "has a binary file with a secret, but `secrets_wo` takes only text",
                "Encode the file",
            ));
        }
        (false, true) => Object::default().with(
            "content",
            Expr::Call("file", vec![copy(&path, bytes, context)]),
        ),
        (false, false) => Object::default().with(
            "content_base64",
            Expr::Call("filebase64", vec![copy(&path, bytes, context)]),
        ),
    };
    if let Some((mode, owner)) = private.filter(|_| has_secret) {
        file.set("mode", mode);
        file.set("owner", owner);
    } else if files
        .metadata(&path)
        .is_ok_and(|metadata| metadata.mode & 0o111 != 0)
    {
        file.set("mode", "0755");
    }
    Ok(file)
}

/// Puts the `text` of a file into the secrets file. Without one, OpenTofu reads the original.
fn secret_content(path: &Path, text: &str, location: &Location, context: &mut Context<'_>) -> Expr {
    let file = path.file_name().unwrap_or_default().to_string_lossy();
    if context.variables.has_secrets_file() {
        let (content, name) = context.variables.store_file(&file, text, location);
        context.report.guess(location, format!("The file has a secret, so all of it goes into the secrets file. To change it, run `homelabctl secret set {name} <FILE`."));
        return content;
    }
    // OpenTofu can't read the original on a Docker host.
    if context.options.running().is_some() {
        return context.variables.store_file(&file, text, location).0;
    }
    context.report.todo(location, "The file has a secret, so OpenTofu reads the original and stores nothing of it. Keep it there, and set a higher `secrets_wo_version` after each change.");
    Expr::Call("file", vec![original(path, context)])
}

/// Whether [`from_path`] accepts a file.
pub(super) fn can_convert(files: &dyn Files, path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let has_secret = has_secret_name(&name) || private_access(files, path).is_some();
    input::read_bytes(files, path).is_ok_and(|bytes| str::from_utf8(&bytes).is_ok() || !has_secret)
}

fn has_secret_name(file: &str) -> bool {
    is_secret(file, "")
        || ["passw", "pwfile"].iter().any(|word| file.contains(word))
        || ["users", "logins", "shadow"].contains(&file)
}

/// Returns the mode and the owner of a file that others can't read.
fn private_access(files: &dyn Files, path: &Path) -> Option<(String, String)> {
    let metadata = files
        .metadata(path)
        .ok()
        .filter(|one| one.mode & 0o004 == 0)?;
    let owner = format!("{}:{}", metadata.uid, metadata.gid);
    Some((format!("{:04o}", metadata.mode & 0o777), owner))
}

/// Returns `None` if the file is missing.
fn read(
    source: &Text,
    location: &Location,
    context: &mut Context<'_>,
) -> Result<Option<(PathBuf, Vec<u8>)>> {
    let files = context.options.files();
    let Some(path) = local_path(source, context).filter(|path| input::is_file(files, path)) else {
        return Ok(None);
    };
    context.charge(0, location)?;
    let bytes = input::read_bytes(files, &path).map_err(|error| {
        Diagnostic::error(
            location,
            format!("{} can't be read: {error}.", path.display()),
        )
    })?;
    context.charge(bytes.len(), location)?;
    Ok(Some((path, bytes)))
}

/// Reads a file whose path the user must still give. Its content is unknown, so it counts as a secret.
fn missing(source: &Text, location: &Location, context: &mut Context<'_>) -> Expr {
    let shown = context.variables.describe_unknown(source);
    let description = format!(
        "It is the path of {shown}, which is missing here. Set a higher `secrets_wo_version` after each change of that file."
    );
    let path = context.variables.ask(
        &format!("{} path", shown.trim_start_matches(['.', '/'])),
        VariableKind::Required(description),
        location,
    );
    Expr::Call("file", vec![path])
}

/// Adds the content of the file at `target` to the app's secrets, and returns its name there.
fn add_secret(app: &mut App<'_>, target: &str, content: Expr) -> String {
    let name = app
        .secret_names
        .claim(&format!("FILE_{}", identifier(target).to_uppercase()), '_');
    app.secrets().set(&name, content);
    name
}

/// Returns the path of a copy in the output folder. A file of this computer stays where it is, if it needs no copy or is
/// outside the project.
fn copy(path: &Path, bytes: Vec<u8>, context: &mut Context<'_>) -> Expr {
    let options = context.options;
    let [file, project] = [path, options.folder()].map(|path| absolute(options.files(), path));
    let needs_copy = |out: &PathBuf| !file.starts_with(absolute(&LocalFiles, out));
    let name = match (file.strip_prefix(project), options.running()) {
        (Ok(inside), Some(_)) => inside.to_owned(),
        (Err(_), Some(_)) => Path::new("_host").join(file.strip_prefix("/").unwrap_or(&file)),
        (Ok(inside), None) if options.out.as_ref().is_some_and(needs_copy) => inside.to_owned(),
        (_, None) => return original(path, context),
    };
    let copy = Path::new("files")
        .join(context.namespace().unwrap_or_default())
        .join(name);
    let expr = in_module(&copy);
    context.output.copies.insert(copy, bytes);
    expr
}

fn original(path: &Path, context: &Context<'_>) -> Expr {
    let (path, module) = (
        absolute(&LocalFiles, path),
        absolute(
            &LocalFiles,
            context.options.out.as_deref().unwrap_or(Path::new(".")),
        ),
    );
    pathdiff::diff_paths(&path, module)
        .filter(|relative| relative.is_relative())
        .map_or_else(
            || path.to_string_lossy().as_ref().into(),
            |relative| in_module(&relative),
        )
}

fn in_module(path: &Path) -> Expr {
    let names = Vec::from_iter(path.iter().map(|name| name.to_string_lossy()));
    Expr::Template(vec![
        Expr::code("path.module"),
        format!("/{}", names.join("/")).into(),
    ])
}

/// Resolves the links of the folders on `path`, as far as they exist.
fn absolute(files: &dyn Files, path: &Path) -> PathBuf {
    let mut resolved = PathBuf::new();
    for component in std::path::absolute(path)
        .unwrap_or_else(|_| path.to_owned())
        .components()
    {
        if component == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(component);
        }
        if files
            .metadata(&resolved)
            .is_ok_and(|metadata| metadata.is_folder)
        {
            resolved = files.canonicalize(&resolved).unwrap_or(resolved);
        }
    }
    resolved
}
