//! Reads `kind: App`, and writes a `homelab_app` with an import for each app except the agent.

use domain_spec::app::{AppType, Replicas};

use super::document::{Mapping, Text, check_unique};
use super::{Output, of_type, params};
use crate::hcl::{Block, Expr, Object};
use crate::report::{Location, Report};
use crate::validate;
use crate::yaml::Node;

const DESTINATIONS_TYPE: &str =
    "map(object({ loki_url = optional(string), prometheus_url = optional(string) }))";

pub(super) struct App<'a> {
    pub(super) name: Text<'a>,
    r#type: Text<'a>,
    pub(super) replicas: Text<'a>,
    pub(super) image: Option<(Object, &'a Location)>,
    pub(super) params: Option<&'a Node>,
}

impl App<'_> {
    pub(super) fn is_agent(&self) -> bool {
        self.r#type.value == AppType::Agent.name()
    }
}

pub(super) fn read_all<'a>(documents: &'a [Node], report: &mut Report) -> Vec<App<'a>> {
    let apps = Vec::from_iter(documents.iter().filter_map(|one| read(one, report)));
    let names = apps.iter().map(|one| (one.name.value, one.name.location));
    check_unique(names, "app has this name", report);
    let agents = apps.iter().filter(|one| one.is_agent());
    check_unique(
        agents.map(|one| ((), one.r#type.location)),
        "app has the type `agent`",
        report,
    );
    apps
}

fn read<'a>(node: &'a Node, report: &mut Report) -> Option<App<'a>> {
    let mut document = Mapping::document(node, report)?;
    let [name, r#type, replicas] = ["name", "type", "replicas"].map(|key| document.required(key));
    let image = document.child("image").map(read_image);
    let image = image.zip(node.get("image").map(|node| &node.location));
    let params = document.node("params");
    document.finish();
    Some(App {
        name: name?,
        r#type: r#type?,
        replicas: replicas?,
        image,
        params,
    })
}

fn read_image(mut image: Mapping<'_, '_>) -> Object {
    let [server, protocol, mut alias, mut fingerprint] =
        ["server", "protocol", "alias", "fingerprint"].map(|key| image.text(key));
    if let (Some(by_name), Some(by_content)) = (alias, fingerprint) {
        if protocol.is_some_and(|protocol| protocol.value == "oci") {
            fingerprint = None;
            image.report.warn(
                by_content.location,
                "The fingerprint is left out, because an OCI image can't have one. To pin the image, append \
                 `@sha256:…` to its alias.",
            );
        } else {
            alias = None;
            image.report.ignore(
                by_name.location,
                "The fingerprint names the image, so the alias has no effect.",
            );
        }
    }
    image.finish();
    // Incus assumes its own protocol if a server has none.
    let protocol = protocol.or(server.map(|server| Text {
        value: "incus",
        ..server
    }));
    let mut object = Object::default();
    for (key, text) in [
        ("server", server),
        ("protocol", protocol),
        ("alias", alias),
        ("fingerprint", fingerprint),
    ] {
        if let Some(text) = text {
            object.set(key, text.value).origin(text.location);
        }
    }
    object
}

pub(super) fn write(apps: &[App<'_>], output: &mut Output, report: &mut Report) {
    for app in apps.iter().filter(|app| !app.is_agent()) {
        let body = body(app, output, report);
        let address = output.app(app.name.value, body);
        let import = Object::default()
            .with("to", Expr::code(address))
            .with("id", app.name.value);
        let mut import = Block::new("import", &[], import);
        import.comments.push(
            "Takes over the app's running instances. Remove this block if the app has none yet."
                .to_owned(),
        );
        output.imports.push(import);
        report.todo(
            app.name.location,
            "The import keeps the app's instances as they are, but the next generation gets only what the HCL \
             declares. Before the first apply, compare it with `incus config show INSTANCE`, and add missing \
             devices, volumes and settings. If the app has no instances yet, remove its `import` block.",
        );
    }
}

fn body(app: &App<'_>, output: &mut Output, report: &mut Report) -> Object {
    let mut body = Object::default();
    body.set("name", app.name.value).origin(app.name.location);
    let known = AppType::ALL
        .into_iter()
        .find(|one| one.name() == app.r#type.value);
    let is_collector = known == Some(AppType::Alloy);
    // A collector gets its `alloy` after the validation, which therefore checks it as a stateless app.
    let checked_as = known
        .filter(|_| !is_collector)
        .unwrap_or(AppType::GenericStateless);
    let r#type = body.set("type", checked_as.name());
    if known.is_none() {
        let guess = "The provider doesn't have this app's type. `generic-stateless` also starts a new generation beside \
                     the old one. If the app has data, write `generic-exclusive` before the first apply.";
        r#type.comment(guess);
        report.guess(app.r#type.location, guess);
    }
    let replicas = app
        .replicas
        .value
        .parse()
        .map_or(app.replicas.value.into(), Expr::Number);
    body.set("replicas", replicas).origin(app.replicas.location);
    if let Some((image, location)) = &app.image {
        body.set("image", image.clone()).origin(location);
    }
    if let Some(params) = app.params {
        params::write(app.name.value, params, &mut body, output, report);
    }
    validate::app(&body, app.name.location, report);
    if is_collector {
        make_collector(app, &mut body, output, report);
    }
    body
}

fn make_collector(app: &App<'_>, body: &mut Object, output: &mut Output, report: &mut Report) {
    require_per_node(app, report);
    let description = format!(
        "Where {} sends logs and metrics, by a name of your choice.",
        app.name.value
    );
    let variable = output.variable(
        &format!("{}_destinations", app.name.value),
        description,
        of_type(DESTINATIONS_TYPE),
    );
    body.set("type", AppType::Alloy.name());
    body.child("alloy")
        .set("destinations", Expr::code(format!("var.{variable}")));
    report.todo(
        app.r#type.location,
        format!("Set the variable `{variable}` to the URLs of Loki and Prometheus, because the provider writes Alloy's configuration."),
    );
}

pub(super) fn require_per_node(app: &App<'_>, report: &mut Report) {
    if app.replicas.value.parse().ok() != Some(Replicas::PerNode) {
        report.error(
            app.replicas.location,
            "An app of this type runs once on each machine. Write `replicas: per-node`.",
        );
    }
}
