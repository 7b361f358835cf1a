//! Converts a fleet repository of homelab-ops, so that OpenTofu can take over the running cluster.
//!
//! `repository` finds the documents. `network`, `machine` and `app` each read one kind, and `addresses` gives the
//! machines their addresses. `cluster` and `agent` write what depends on the whole fleet.

mod addresses;
mod agent;
mod app;
mod assignment;
mod cluster;
mod document;
mod machine;
mod network;
mod params;
#[cfg(test)]
mod properties;
mod repository;
#[cfg(test)]
mod tests;

use std::path::Path;

use crate::Conversion;
use crate::hcl::{self, Block, Expr, Names, Object};
use crate::report::{Location, Report};

/// Converts the YAML files at the top level of `folder`.
///
/// # Errors
/// Returns the report if it has errors. It lists all of them.
pub fn convert(folder: &Path) -> Result<Conversion, Report> {
    let mut report = Report::default();
    let documents = repository::read(folder, &mut report);
    let networks = network::read_all(&documents.networks, &mut report);
    let machines = machine::read_all(&documents.machines, &mut report);
    let apps = app::read_all(&documents.apps, &mut report);
    let primary = agent::read_primary(&documents.designations, &machines, &mut report);

    let mut output = Output::default();
    let members = addresses::write(&networks, &machines, &mut output, &mut report);
    cluster::write(&machines, &members, primary, &mut output, &mut report);
    app::write(&apps, &mut output, &mut report);
    agent::write(&apps, primary, &mut output, &mut report);
    if report.has_errors() {
        return Err(report);
    }
    report.todo(
        &Location::of_file(folder),
        "Add a `provider \"homelab\"` block with the `endpoints` of your cluster and a client certificate that it \
         trusts, or with the name of your Incus `remote`. Then run `tofu plan`.",
    );
    Ok(output.finish(report))
}

/// The blocks of each output file.
#[derive(Default)]
struct Output {
    variables: Vec<Block>,
    machines: Vec<Block>,
    apps: Vec<Block>,
    imports: Vec<Block>,
    variable_names: Names,
    app_labels: Names,
    /// Whether `machines` declares cluster members.
    has_members: bool,
}

impl Output {
    /// Declares a variable without a default, and returns its unique name.
    fn variable(&mut self, wanted: &str, description: String, settings: Object) -> String {
        let name = self.variable_names.claim(&hcl::identifier(wanted), '_');
        let mut body = Object::default().with("description", description);
        for setting in settings.iter() {
            body.push(setting.key.clone(), setting.value.clone());
        }
        self.variables.push(Block::new("variable", &[&name], body));
        name
    }

    /// Adds a `homelab_app`, and returns its address.
    fn app(&mut self, name: &str, mut body: Object) -> String {
        if self.has_members {
            let members = Expr::code(cluster::MEMBERS);
            body.set("depends_on", Expr::list([members]));
        }
        let label = self.app_labels.claim(&hcl::identifier(name), '_');
        self.apps
            .push(Block::new("resource", &["homelab_app", &label], body));
        format!("homelab_app.{label}")
    }

    fn finish(mut self, report: Report) -> Conversion {
        if let Some(first) = self.imports.first_mut() {
            let advice = "Delete these imports after the first apply.";
            first.comments.insert(0, advice.to_owned());
        }
        let parts = [
            ("variables.tf", self.variables),
            ("machines.tf", self.machines),
            ("apps.tf", self.apps),
            ("imports.tf", self.imports),
        ];
        let filled = parts.iter().filter(|(_, blocks)| !blocks.is_empty());
        let mut files = vec![hcl::versions()];
        files.extend(filled.map(|(name, blocks)| hcl::file(name, blocks)));
        Conversion {
            files,
            report,
            ..Conversion::default()
        }
    }
}

/// Returns the settings of a variable that has only a type.
fn of_type(r#type: &'static str) -> Object {
    Object::default().with("type", Expr::code(r#type))
}
