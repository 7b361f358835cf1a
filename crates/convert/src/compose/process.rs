//! Converts what a service's process gets: variables, the command and the health check.
//! It reads those of all services before it writes any, because one service may show that another's text is a secret.

use std::collections::HashSet;

use super::app::App;
use super::command::CommandLine;
use super::conceal::KnownSecrets;
use super::context::Context;
use super::secrets::is_secret;
use super::{environment, health};

/// Returns the secrets that it has found.
pub(super) fn convert(apps: &mut [App<'_>], context: &mut Context<'_>) -> KnownSecrets {
    let mut environments =
        Vec::from_iter(apps.iter_mut().map(|app| environment::read(app, context)));
    environment::conceal(&mut environments, context);
    let commands = Vec::from_iter(
        apps.iter_mut()
            .map(|app| (CommandLine::read(app, context), health::read(app, context))),
    );

    let mut public = HashSet::new();
    for app in apps.iter() {
        let names = [app.service, app.raw_image()]
            .into_iter()
            .flat_map(|name| name.split(|letter: char| !letter.is_alphanumeric()));
        public.extend(names.chain([app.service]).map(str::to_owned));
    }
    for pair in environments.iter().flatten() {
        let key = pair.key.to_ascii_uppercase();
        let is_name = ["USER", "NAME", "DB", "DATABASE", "HOST"]
            .iter()
            .any(|end| key.ends_with(end))
            && !is_secret(&key, "");
        public.extend(
            pair.value
                .as_ref()
                .filter(|_| is_name)
                .map(|value| value.as_str().to_owned()),
        );
    }
    let known = KnownSecrets::new(&context.variables, &public);

    for ((app, environment), (command, check)) in apps.iter_mut().zip(environments).zip(commands) {
        environment::write(app, environment, &known, context);
        let result = command.write(app, &known, context);
        context.report.ok(result);
        health::write(app, check, &known, context);
    }
    known
}
