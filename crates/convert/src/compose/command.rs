//! Converts `entrypoint` and `command`.

pub(super) mod shell;

use domain_spec::app::argument_error;

use super::app::App;
use super::conceal::{KnownSecrets, conceal_arguments};
use super::context::Context;
use super::engine;
use super::text::Text;
use crate::hcl::{Expr, Object};
use crate::report::{Location, Result};
use crate::yaml::Node;

/// The path of a script that can't be an argument.
const SCRIPT: &str = "/etc/homelab/command.sh";

const TUNNEL_TOKEN: &str = "TUNNEL_TOKEN";

pub(super) struct CommandLine {
    /// The entrypoint, followed by the command.
    words: Vec<Text>,
    /// The number of words of `entrypoint`, if it is set.
    entrypoint: Option<usize>,
    has_command: bool,
    location: Location,
}

impl CommandLine {
    pub(super) fn read(app: &mut App<'_>, context: &mut Context<'_>) -> Self {
        let [entrypoint, command] = ["entrypoint", "command"]
            .map(|key| app.convert(key, context, |_, node, context| words(node, context)));
        let location = app
            .node
            .get("command")
            .or(app.node.get("entrypoint"))
            .unwrap_or(app.node)
            .location
            .clone();
        let (length, has_command) = (entrypoint.as_ref().map(Vec::len), command.is_some());
        let mut words = Vec::from_iter(entrypoint.into_iter().chain(command).flatten());
        conceal_arguments(
            &mut words,
            &format!("{}_PASSWORD", app.label.to_uppercase()),
            &location,
            &mut context.variables,
        );
        Self {
            words,
            entrypoint: length,
            has_command,
            location,
        }
    }

    pub(super) fn write(
        mut self,
        app: &mut App<'_>,
        known: &KnownSecrets,
        context: &mut Context<'_>,
    ) -> Result<()> {
        for word in &mut self.words {
            *word = known.conceal(word, "The command", &self.location, &mut context.variables);
            engine::read(app, "", word, &self.location, context);
        }
        self.move_tunnel_token(app, context);
        let comment = self.move_secrets(app, context)?;
        if let Some(index) = shell::script_index(&self.words)
            .filter(|index| argument_error(self.words[*index].as_str()).is_some())
        {
            let script = std::mem::replace(
                &mut self.words[index],
                Text::from(format!(". {SCRIPT}").as_str()),
            );
            let file = Object::default().with("content", context.variables.expr(&script));
            app.body
                .child("files")
                .set(SCRIPT, file)
                .comment("Incus can't pass this script as an argument.");
        }
        let mut entrypoint =
            Vec::from_iter(self.words.iter().map(|word| context.variables.expr(word)));
        let command = entrypoint.split_off(self.entrypoint.unwrap_or(0));
        let mut comment = comment;
        for (key, words, is_set) in [
            ("entrypoint", entrypoint, self.entrypoint.is_some()),
            ("command", command, self.has_command),
        ] {
            if is_set {
                let attribute = app
                    .workload()
                    .set(key, Expr::List(words))
                    .origin(&self.location);
                comment.take().map(|comment| attribute.comment(comment));
            }
        }
        Ok(())
    }

    /// Cloudflare's instructions put the token into the command. The image has no shell, but reads a variable too.
    fn move_tunnel_token(&mut self, app: &mut App<'_>, context: &mut Context<'_>) {
        if !app.raw_image().contains("cloudflare/cloudflared")
            || app.environment.contains_key(TUNNEL_TOKEN)
        {
            return;
        }
        let start = self.entrypoint.unwrap_or(0);
        let found = (start..self.words.len()).find_map(|at| match self.words[at].split_once('=') {
            Some((option, token)) if option.as_str() == "--token" => Some((at..at + 1, token)),
            _ if self.words[at].as_str() == "--token" => {
                Some((at..at + 2, self.words.get(at + 1)?.clone()))
            }
            _ => None,
        });
        if let Some((words, token)) = found {
            self.words.drain(words);
            app.secrets()
                .set(TUNNEL_TOKEN, context.variables.expr(&token));
            context.report.guess(&self.location, "The variable TUNNEL_TOKEN replaces `--token`, so that OpenTofu doesn't store the token.");
        }
    }

    /// OpenTofu stores a command, so a shell must fill in its secrets. Returns the comment that says so.
    fn move_secrets(
        &mut self,
        app: &mut App<'_>,
        context: &mut Context<'_>,
    ) -> Result<Option<&'static str>> {
        if !self
            .words
            .iter()
            .any(|word| context.variables.has_secret(word))
        {
            return Ok(None);
        }
        if !shell::move_script_secrets(&mut self.words, app, context) {
            if self.entrypoint.is_none()
                && let Some(program) = implied_program(&self.words, app.raw_image())
            {
                self.words.insert(0, program.into());
            }
            let prefix = match self.entrypoint {
                Some(_) => "exec",
                // The image's ENTRYPOINT gets `sh` now. Those of the official images switch the user only for their own program.
                None if names_program(&self.words, app.raw_image()) => {
                    "exec $(command -v docker-entrypoint.sh)"
                }
                None => {
                    let reason = "has a secret in its command, and OpenTofu would store it";
                    return Err(app.refuse(
                        &self.location,
                        reason,
                        "Pass it in an environment variable, or add the image's `entrypoint`",
                    ));
                }
            };
            self.words = shell::wrap(prefix, &self.words, app, context);
            self.has_command = self.entrypoint.is_none();
            self.entrypoint = self.entrypoint.map(|_| self.words.len());
        }
        let comment = "A shell fills in the secrets of the command, so that OpenTofu doesn't store them. The image needs `sh`.";
        context.report.guess(&self.location, comment);
        Ok(Some(comment))
    }
}

/// Returns the program that the image's ENTRYPOINT puts before a command that begins with an option.
fn implied_program(words: &[Text], image: &str) -> Option<&'static str> {
    let repository = image.split([':', '@']).next()?;
    let program = match repository
        .trim_start_matches("docker.io/")
        .trim_start_matches("library/")
    {
        "redis" => "redis-server",
        "valkey/valkey" => "valkey-server",
        _ => return None,
    };
    words.first()?.as_str().starts_with('-').then_some(program)
}

/// Whether a command begins with a program, and not with an argument for the image's ENTRYPOINT.
fn names_program(words: &[Text], image: &str) -> bool {
    let repository = image
        .rsplit('/')
        .next()
        .and_then(|name| name.split([':', '@', '-']).next())
        .unwrap_or_default();
    words.first().map(Text::as_str).is_some_and(|first| {
        first.starts_with('/') || !repository.is_empty() && first.starts_with(repository)
    })
}

/// Reads a list of arguments, or splits a string into arguments.
pub(super) fn words(node: &Node, context: &mut Context<'_>) -> Result<Vec<Text>> {
    if let Ok(items) = node.items() {
        return items.iter().map(|item| context.text(item)).collect();
    }
    let (words, is_cut) = shell::split(&context.text(node)?)
        .ok_or_else(|| node.error("The command has a quote that is not closed."))?;
    if is_cut {
        context.report.warn(&node.location, "The command ends at its first `;`, `&`, `|`, `<` or `>`, as in Compose. To run all of it, write `sh -c '…'`.");
    }
    Ok(words)
}
