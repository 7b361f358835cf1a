//! Converts the `secrets` and `configs` of a service, whose content the top level of the file declares.

use std::collections::HashMap;

use super::{add, add_secret, from_path};
use crate::compose::app::App;
use crate::compose::conceal::{KnownSecrets, conceal_config};
use crate::compose::context::interpolate::Scope;
use crate::compose::context::{Context, last_wins};
use crate::compose::text::Text;
use crate::hcl::Object;
use crate::report::Result;
use crate::yaml::{Fields, Node, Value};

/// Each key, and the folder of its files in the container.
const KINDS: [(&str, &str); 2] = [("secrets", "/run/secrets/"), ("configs", "/")];

enum Content<'a> {
    File(&'a Node),
    Variable(&'a Node),
    Inline(&'a Node),
    /// Docker has the content.
    External,
}

/// The contents, by the key and the name.
pub(in crate::compose) struct Declarations<'a>(HashMap<(&'static str, String), Content<'a>>);

impl<'a> Declarations<'a> {
    pub(in crate::compose) fn read(top: &mut Fields<'a>, context: &mut Context<'_>) -> Self {
        let mut all = HashMap::new();
        for (kind, _) in KINDS {
            for (name, node) in top
                .take(kind)
                .and_then(|node| context.report.ok(node.entries()))
                .unwrap_or_default()
            {
                let Some(mut fields) = context.report.ok(Fields::of(node)) else {
                    continue;
                };
                let sources = [
                    fields.take("file").map(Content::File),
                    fields.take("environment").map(Content::Variable),
                    fields.take("content").map(Content::Inline),
                ];
                fields.ignore(
                    &["name", "external", "labels"],
                    "A secret or a config is a file of its app, without a name of its own.",
                    &mut context.report,
                );
                fields.finish(&mut context.report);
                all.insert(
                    (kind, name.to_string()),
                    sources
                        .into_iter()
                        .flatten()
                        .next()
                        .unwrap_or(Content::External),
                );
            }
        }
        Self(all)
    }

    pub(in crate::compose) fn convert(
        &self,
        app: &mut App<'_>,
        known: &KnownSecrets,
        context: &mut Context<'_>,
    ) {
        for kind in KINDS {
            if let Some(list) = app.fields.take(kind.0) {
                let mut entries = Vec::new();
                context.each(list, |node, context| {
                    names(node, kind.1, context).map(|names| entries.push((node, names)))
                });
                for (node, names) in last_wins(entries, |(_, (_, target))| target.clone()) {
                    let result = self.convert_one(app, kind.0, node, names, known, context);
                    context.report.ok(result);
                }
            }
        }
    }

    fn convert_one(
        &self,
        app: &mut App<'_>,
        kind: &'static str,
        node: &Node,
        (name, target): (String, String),
        known: &KnownSecrets,
        context: &mut Context<'_>,
    ) -> Result<()> {
        let mut values = [None; 5];
        if let Ok(mut fields) = Fields::of(node) {
            values = ["source", "target", "uid", "gid", "mode"].map(|key| fields.take(key));
            fields.finish(&mut context.report);
        }
        let [_, _, uid, gid, mode] =
            values.map(|value| value.map(|node| context.value(node)).transpose());
        let content = self
            .0
            .get(&(kind, name.clone()))
            .ok_or_else(|| node.error(format!("The top-level `{kind}` has no entry {name}.")))?;
        let location = &node.location;
        let (text, is_secret) = match content {
            Content::File(path) => (context.text(path)?, kind == "secrets"),
            Content::Variable(variable) => {
                let variable = context.value(variable)?;
                let value = context.lookup(&variable, &Scope::new(), location)?;
                (
                    value.unwrap_or_else(|| context.variables.input(&variable, None, location)),
                    kind == "secrets",
                )
            }
            Content::Inline(text) => (context.text(text)?, kind == "secrets"),
            Content::External => (context.variables.input(&name, None, location), true),
        };
        let mut file = match content {
            Content::File(_) => from_path(
                app,
                &text,
                &target,
                |content| is_secret || known.are_in(content),
                location,
                context,
            )?,
            _ if is_secret => from_text(
                app,
                &context.variables.conceal(&text, &name, location),
                &target,
                context,
            ),
            _ => {
                let text = conceal_config(
                    &text,
                    &format!("{name}_PASSWORD"),
                    location,
                    &mut context.variables,
                );
                from_text(
                    app,
                    &known.conceal(&text, &target, location, &mut context.variables),
                    &target,
                    context,
                )
            }
        };
        if let (uid, gid) = (uid?, gid?)
            && (uid.is_some() || gid.is_some())
        {
            file.set(
                "owner",
                format!(
                    "{}:{}",
                    uid.as_deref().unwrap_or("0"),
                    gid.as_deref().unwrap_or("0")
                ),
            );
        }
        if let Some(mode) = mode? {
            // YAML reads a number without a leading zero as a decimal one. Compose reads a text as an octal one.
            let is_decimal = node.get("mode").is_some_and(|node| matches!(&node.value, Value::Scalar { text, is_plain: true } if !text.starts_with(['0', '$'])));
            let bits = u32::from_str_radix(
                mode.trim_start_matches("0o"),
                if is_decimal { 10 } else { 8 },
            );
            file.set(
                "mode",
                format!(
                    "{:04o}",
                    bits.map_err(|_| node.error("Expected a mode such as 0440."))?
                ),
            );
        }
        add(app, &target, file, None, location, context);
        Ok(())
    }
}

/// Returns the name of an entry, and its path in the container.
fn names(node: &Node, folder: &str, context: &mut Context<'_>) -> Result<(String, String)> {
    let source = node.text().map_or(node.get("source"), |_| Some(node));
    let name = context.value(source.ok_or_else(|| node.error("The entry has no `source`."))?)?;
    let target = node
        .get("target")
        .map_or(Ok(name.clone()), |target| context.value(target))?;
    let folder = if target.starts_with('/') { "" } else { folder };
    Ok((name, format!("{folder}{target}")))
}

fn from_text(app: &mut App<'_>, text: &Text, target: &str, context: &mut Context<'_>) -> Object {
    let content = context.variables.expr(text);
    if context.variables.has_secret(text) {
        Object::default().with("secret", add_secret(app, target, content))
    } else {
        Object::default().with("content", content)
    }
}
