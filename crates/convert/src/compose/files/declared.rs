//! Converts the `secrets` and `configs` of a service, whose content the top level of the file declares.

use std::collections::HashMap;

use super::{add, add_secret, from_path};
use crate::compose::app::App;
use crate::compose::conceal::{KnownSecrets, conceal_config};
use crate::compose::context::Context;
use crate::compose::context::interpolate::Scope;
use crate::compose::text::Text;
use crate::hcl::Object;
use crate::report::Result;
use crate::yaml::{Fields, Node};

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
                context.each(list, |node, context| {
                    self.convert_one(app, kind, node, known, context)
                });
            }
        }
    }

    fn convert_one(
        &self,
        app: &mut App<'_>,
        (kind, folder): (&'static str, &str),
        node: &Node,
        known: &KnownSecrets,
        context: &mut Context<'_>,
    ) -> Result<()> {
        let mut values = [Some(node), None, None, None, None];
        if let Ok(mut fields) = Fields::of(node) {
            values = ["source", "target", "uid", "gid", "mode"].map(|key| fields.take(key));
            fields.finish(&mut context.report);
        }
        let [source, target, uid, gid, mode] =
            values.map(|value| value.map(|node| context.value(node)).transpose());
        let name = source?.ok_or_else(|| node.error("The entry has no `source`."))?;
        let target = target?.unwrap_or_else(|| name.clone());
        let target = if target.starts_with('/') {
            target
        } else {
            format!("{folder}{target}")
        };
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
                    &known.conceal(&text, location, &mut context.variables),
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
            // YAML reads a number without a leading zero as a decimal one.
            let bits = mode.strip_prefix('0').map_or(mode.parse(), |octal| {
                u32::from_str_radix(octal.trim_start_matches('o'), 8)
            });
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

fn from_text(app: &mut App<'_>, text: &Text, target: &str, context: &mut Context<'_>) -> Object {
    let content = context.variables.expr(text);
    if context.variables.has_secret(text) {
        Object::default().with("secret", add_secret(app, target, content))
    } else {
        Object::default().with("content", content)
    }
}
