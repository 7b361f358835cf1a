//! Reads the labels of a service, also those of `label_file`.

use super::middlewares;
use crate::compose::app::App;
use crate::compose::context::dotenv::{self, Format, Locals, Pair};
use crate::compose::context::{Context, last_wins};
use crate::input;

pub(super) fn read(app: &mut App<'_>, context: &mut Context<'_>) -> Vec<Pair> {
    let [files, own] = ["label_file", "labels"].map(|key| app.fields.take(key));
    for node in [files, own].into_iter().flatten() {
        context.report.ignore(&node.location, "Labels have no effect on a workload. The converter reads only the routes of Traefik and Caddy.");
    }
    let (mut labels, mut locals) = (Vec::new(), Locals::default());
    if let Some(list) = files {
        context.each(list, |node, context| {
            let name = context.value(node)?;
            let path = context.options.folder().join(&name);
            if !input::is_file(context.options.files(), &path) {
                return Err(node.error(format!("The file {name} is missing, and it may have routes. Add it, or remove it from `label_file`.")));
            }
            context.charge(0, &node.location)?;
            labels.extend(dotenv::read(&path, Format::Compose, &mut locals, context)?);
            Ok(())
        });
    }
    for Pair { key, value, .. } in &labels {
        middlewares::publish(
            key,
            value.as_ref().map_or("", |value| value.as_str()),
            context,
        );
    }
    labels.extend(own.map(|node| context.pairs(node)).unwrap_or_default());
    last_wins(labels, |pair| pair.key.clone())
}
