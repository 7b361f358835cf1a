//! The `homelab_seed` resource: renders a machine's install seed offline and writes it to a file. The machine's keys
//! are generated once and kept in the state.

mod installed;
mod keys;
pub(super) mod model;
mod output;
mod plan;
pub(super) mod schema;

use std::sync::Arc;

use async_trait::async_trait;
use domain_spec::value::given::Given;
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, ImportRequest, Imported,
    Path, Plan, ReadRequest, ReadState, Resource, Schema, UpdateRequest, Value,
};

use crate::diagnose;
pub(super) use installed::SWAP_ROLES;
use keys::MachineKeys;
use model::{declared, machine_name};
pub(crate) use output::Outputs;

#[derive(Debug, Default)]
pub(crate) struct Seed {
    outputs: Arc<Outputs>,
}

impl Seed {
    /// Creates the resource. `outputs` tracks the files that this process plans and writes.
    pub(crate) fn new(outputs: Arc<Outputs>) -> Self {
        Self { outputs }
    }
}

#[async_trait]
impl Resource for Seed {
    fn schema(&self) -> Schema {
        schema::schema()
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        diagnostics.extend(diagnose::issues(&declared(config).check()));
        diagnostics.extend(output::check(config));
    }

    fn plan(&self, plan: &mut Plan<'_>) {
        plan::plan(plan);
        if let Some(path) = output::path(plan.config)
            && let Some(other) = self.outputs.plan(path, plan.config)
        {
            plan.diagnostics.push(
                Diagnostic::error("Two seeds have the same output")
                    .detail(format!(
                        "The seeds of two different machines, {other} and {}, are both written to {path:?}, so one \
                         machine would be installed with the other's seed. Give each seed its own file, such as \
                         \"seeds/${{each.key}}.tar\".",
                        machine_name(plan.config)
                    ))
                    .at(Path::new("output").attr("path")),
            );
        }
    }

    /// Returns a state even if writing the file fails, so that the generated keys are kept.
    async fn create(&self, request: CreateRequest, _call: &Call) -> Applied {
        let config = model::with_defaults(&request.config, &Value::Null);
        self.render(&config, request.planned, MachineKeys::default())
    }

    /// Checks whether the output file still exists with the content that was written. Nothing else can drift.
    async fn read(&self, request: ReadRequest, _call: &Call) -> ReadState {
        let mut state = request.current;
        if let Some(path) = output::path(&state) {
            let written = output::file_matches(path, stored_digest(&request.private));
            state.set_attr("written", written);
        }
        ReadState {
            state,
            private: request.private,
            diagnostics: Diagnostics::new(),
        }
    }

    async fn update(&self, request: UpdateRequest, _call: &Call) -> Applied {
        let config = model::with_defaults(&request.config, &request.prior);
        let prior = request.prior;
        let mut applied = match MachineKeys::kept(&prior, &config) {
            Ok(kept) => self.render(&config, request.planned, kept),
            Err(diagnostic) => Applied::failed(prior.clone(), diagnostic),
        };
        if applied.diagnostics.has_errors() {
            applied.state = prior;
            return applied.private(request.private);
        }
        let left = self.remove_old_output(&prior, &request.private, &applied.state);
        applied.diagnostics.extend(left);
        match output::path(&applied.state) {
            Some(_) => applied,
            // This update wrote no file. Keep the private state, which has the digest of the last file written.
            None => applied.private(request.private),
        }
    }

    async fn delete(&self, request: DeleteRequest, _call: &Call) -> Applied {
        let mut applied = Applied::new(Value::Null);
        applied.diagnostics.extend(self.remove_old_output(
            &request.prior,
            &request.private,
            &Value::Null,
        ));
        applied
    }

    async fn import(&self, request: ImportRequest, _call: &Call) -> Imported {
        let summary = format!("The seed {:?} cannot be imported", request.id);
        Imported {
            state: Value::Null,
            private: Vec::new(),
            diagnostics: Diagnostic::error(summary)
                .detail(
                    "The keys of a seed are only in its state, so an import can't read them. Restore a backup of the state. If the \
                     machine is already installed, it needs no seed.",
                )
                .into(),
        }
    }
}

impl Seed {
    /// Generates any missing keys, renders the seed and writes the output file.
    fn render(&self, config: &Value, planned: Value, kept: MachineKeys) -> Applied {
        let seed = declared(config);
        // Validate again before writing, because some values were unknown during the plan.
        let mut refused = diagnose::issues(&seed.check());
        refused.extend(output::check(config));
        if refused.has_errors() {
            return Applied {
                diagnostics: refused,
                ..Applied::new(Value::Null)
            };
        }
        let name = machine_name(config);
        let kept = match kept.complete(name, seed.wireguard.is_set()) {
            Ok(kept) => kept,
            Err(diagnostic) => return Applied::failed(Value::Null, diagnostic),
        };
        let rendered = plan::files(&seed, &kept);
        let mut state = planned;
        state.set_attr("files", plan::map(rendered.as_ref(), String::clone));
        state.set_attr(
            "sha256",
            plan::map(rendered.as_ref(), |content| plan::sha256(content)),
        );
        let of_keys = plan::key_attribute_values(&seed, &kept);
        for (attribute, value) in schema::KEY_ATTRIBUTES.into_iter().zip(of_keys) {
            state.set_attr(attribute, value);
        }
        let written = match plan::plain_secrets(config) {
            Some(refusal) => Err(refusal),
            None => self.outputs.write(config, name, &known_files(rendered)),
        };
        state.set_attr("written", output::path(config).map(|_| written.is_ok()));
        match written {
            Ok(digest) => Applied::new(state).private(digest.unwrap_or_default().into_bytes()),
            Err(diagnostic) => Applied::failed(state, diagnostic),
        }
    }

    /// Deletes the old output file, unless the new state uses the same path.
    fn remove_old_output(
        &self,
        prior: &Value,
        private: &[u8],
        state: &Value,
    ) -> Option<Diagnostic> {
        let old = output::path(prior)?;
        let is_same =
            output::path(state).map(output::canonical_path) == Some(output::canonical_path(old));
        if is_same {
            None
        } else {
            self.outputs
                .remove(old, stored_digest(private), machine_name(prior))
        }
    }
}

/// Returns the output file's digest from the private state, or `None` if the private state was lost.
fn stored_digest(private: &[u8]) -> Option<&str> {
    let text = str::from_utf8(private).ok();
    text.filter(|text| !text.is_empty())
}

/// Unwraps the rendered files, which are all known during an apply.
fn known_files(files: Option<plan::Files>) -> media::Files {
    let known = |(name, content): (String, Given<String>)| Some((name, content.known()?.clone()));
    let files = files.unwrap_or_default();
    files.into_iter().filter_map(known).collect()
}

#[cfg(test)]
mod tests;
