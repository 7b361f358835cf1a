//! The `toy_box` resource, which stores each box as a JSON file. Implements most methods of `Resource`.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use async_trait::async_trait;
use serde_json::Value as Json;
use tfplugin::{
    Applied, Attribute, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics,
    IdentitySchema, ImportRequest, Imported, MoveRequest, Moved, Plan, ReadRequest, ReadState,
    Resource, Schema, Timeouts, Type, UpdateRequest, Value, log, parse_duration, same_duration,
    timeouts_attribute, validate_duration,
};

use crate::provider::Folder;

pub(crate) struct Boxes {
    folder: Folder,
}

impl Boxes {
    pub(crate) fn new(folder: Folder) -> Boxes {
        Boxes { folder }
    }

    fn file(&self, name: &str) -> Result<PathBuf, Diagnostic> {
        Ok(self.folder.path()?.join(name))
    }

    /// Writes the state to the box's JSON file, and adds the write-only attribute `key` as the field `lock`. The key is
    /// read from `config`, because the state must never hold it.
    fn write(&self, state: &Value, config: &Value) -> Result<(), Diagnostic> {
        let name = state.attr("name").as_str().unwrap_or_default();
        let mut content = state.to_json().unwrap_or_default();
        content["lock"] = Json::from(config.attr("key").as_str());
        std::fs::write(self.file(name)?, content.to_string())
            .map_err(|error| failed("written", name, &error))
    }

    /// Reads the box's file. Returns null if the file doesn't exist.
    fn read_file(&self, name: &str) -> Result<Value, Diagnostic> {
        let content = match std::fs::read(self.file(name)?) {
            Ok(content) => content,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Value::Null),
            Err(error) => return Err(failed("read", name, &error)),
        };
        let json =
            serde_json::from_slice(&content).map_err(|error| failed("understood", name, &error))?;
        Value::from_json(&json, &self.schema().object_type())
            .map_err(|error| failed("understood", name, &error))
    }

    /// Simulates slow work for `work_time`, and checks for cancellation between steps.
    async fn work(&self, config: &Value, call: &Call) -> Result<(), Diagnostic> {
        assert_ne!(
            config.attr("note").as_str(),
            Some("panic"),
            "the box is cursed"
        );
        let time = config
            .attr("work_time")
            .as_str()
            .and_then(|text| parse_duration(text).ok());
        // The note "stubborn" makes each step long, so that tests can check that shutdown waits for the step.
        let stubborn = config.attr("note").as_str() == Some("stubborn");
        let step_time = Duration::from_millis(if stubborn { 1_500 } else { 10 });
        let steps = time.unwrap_or_default().as_millis() / step_time.as_millis();
        for _ in 0..steps {
            if call.stopped() {
                log::info("stopped between two steps of work", &[]);
                return Err(Diagnostic::error("The work on the box was stopped")
                    .detail("Apply again to continue."));
            }
            tokio::time::sleep(step_time).await;
        }
        Ok(())
    }

    /// Simulates slow work on an existing box. A marker file shows tests that the update is running.
    async fn work_on_existing(&self, config: &Value, call: &Call) -> Result<(), Diagnostic> {
        let name = config.attr("name").as_str().unwrap_or_default();
        let note = self.file(&format!(".{name}-is-changed"))?;
        std::fs::write(&note, "").map_err(|error| failed("changed", name, &error))?;
        let worked = self.work(config, call).await;
        std::fs::remove_file(&note).map_err(|error| failed("changed", name, &error))?;
        worked
    }

    /// Fills in the computed attributes.
    fn fill(mut state: Value, config: &Value, revision: i64) -> Value {
        let name = state.attr("name").as_str().unwrap_or_default().to_owned();
        state.set_attr("id", format!("box/{name}"));
        state.set_attr("revision", revision);
        state.set_attr("locked", !config.attr("key").is_null());
        if let Some(parts) = state.attr("parts").as_map().cloned() {
            let filled = parts.into_iter().map(|(key, mut part)| {
                part.set_attr("serial", format!("{name}-{key}"));
                (key, part)
            });
            state.set_attr("parts", Value::Map(filled.collect()));
        }
        state
    }
}

fn failed(what: &str, name: &str, error: &dyn std::error::Error) -> Diagnostic {
    Diagnostic::error(format!("The box {name:?} could not be {what}")).detail(error.to_string())
}

#[async_trait]
impl Resource for Boxes {
    fn schema(&self) -> Schema {
        Schema::new(1, "A box: a file in the provider's folder.").attributes([
            Attribute::string("name")
                .required()
                .replace()
                .describe("The name of the box."),
            Attribute::string("note")
                .optional()
                .describe("The text on the box."),
            Attribute::number("weight")
                .optional()
                .describe("The weight."),
            Attribute::string("colour")
                .optional_computed()
                .default("brown")
                .describe("The colour."),
            Attribute::map("labels", Type::String)
                .optional()
                .describe("Labels, by key."),
            Attribute::list("stickers", Type::String)
                .optional()
                .describe("The stickers, from left to right."),
            Attribute::set("owners", Type::String)
                .optional()
                .describe("The owners."),
            Attribute::of("content", Type::Dynamic)
                .optional()
                .describe("The content, of any type."),
            Attribute::string("key")
                .optional()
                .write_only()
                .sensitive()
                .describe("The key that opens the box. It is not stored in the state; raise `key_version` to apply a new key."),
            Attribute::number("key_version")
                .optional()
                .describe("Change this along with `key`, because a plan can't detect a new write-only value."),
            Attribute::string("work_time")
                .optional()
                .same_meaning(same_duration)
                .validate(validate_duration)
                .describe("How long a create or update takes."),
            Attribute::single(
                "lid",
                [
                    Attribute::string("kind")
                        .required()
                        .describe("The type of lid."),
                    Attribute::string("period")
                        .optional()
                        .same_meaning(same_duration)
                        .validate(validate_duration)
                        .describe("How often the lid is opened."),
                ],
            )
            .optional()
            .describe("The lid."),
            Attribute::nested_map(
                "parts",
                [
                    Attribute::number("size")
                        .required()
                        .describe("The size of the part."),
                    Attribute::string("serial")
                        .computed()
                        .keep_prior()
                        .describe("The serial number."),
                ],
            )
            .optional()
            .describe("The parts, by name."),
            Attribute::nested_list(
                "layers",
                [
                    Attribute::string("material")
                        .required()
                        .describe("The material."),
                    Attribute::bool("soft")
                        .optional_computed()
                        .default(false)
                        .describe("Whether the layer is soft."),
                ],
            )
            .optional()
            .describe("The lining, from bottom to top."),
            Attribute::nested_set(
                "stamps",
                [
                    Attribute::string("country")
                        .required()
                        .describe("The country that stamped the box."),
                    Attribute::number("year")
                        .optional()
                        .describe("The year of the stamp."),
                ],
            )
            .optional()
            .describe("The customs stamps, unordered."),
            Attribute::of("size", Type::object([("width", Type::Number), ("height", Type::Number)]))
                .optional()
                .describe("The dimensions. This is a plain object, so it is compared as a whole."),
            Attribute::bool("locked")
                .computed()
                .describe("Whether the box has a key."),
            timeouts_attribute(&["create", "update"]),
            Attribute::string("id")
                .computed()
                .keep_prior()
                .describe("The ID, derived from the name."),
            Attribute::number("revision")
                .computed()
                .describe("A counter that starts at 1 and rises with each update."),
        ])
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        if config
            .attr("name")
            .as_str()
            .is_some_and(|name| name.contains('/') || name.is_empty())
        {
            let error = Diagnostic::error("The box name is not a valid file name")
                .detail("The name must not be empty or contain a slash.");
            diagnostics.push(error.at("name"));
        }
    }

    fn plan(&self, plan: &mut Plan<'_>) {
        // The ID depends only on the name, so the plan can already show it.
        if plan.is_create()
            && let Some(name) = plan.config.attr("name").as_str()
        {
            plan.set("id", format!("box/{name}"));
        }
        // `locked` shows only whether a key is set. An unknown key may still turn out to be null.
        let key = plan.config.attr("key");
        let locked = if key.is_unknown() {
            Value::Unknown
        } else {
            Value::Bool(!key.is_null())
        };
        plan.set("locked", locked);
        // A change of `locked` makes `revision` unknown. The schema's rules ran too early to see that change.
        if plan.attr_changed("locked") {
            plan.set_unknown("revision");
        }
    }

    async fn create(&self, request: CreateRequest, call: &Call) -> Applied {
        let state = Boxes::fill(request.planned, &request.config, 1);
        if let Err(diagnostic) = self.write(&state, &request.config) {
            // Nothing was created, so the state is null.
            return Applied::failed(Value::Null, diagnostic);
        }
        let limit = Timeouts::from(request.config.attr("timeouts"))
            .create
            .unwrap_or(Duration::from_secs(600));
        let worked = tokio::time::timeout(limit, self.work(&request.config, call)).await;
        let late = || Err(Diagnostic::error("The work on the box took too long").at("timeouts"));
        match worked.unwrap_or_else(|_| late()) {
            Ok(()) => Applied::new(state).private(b"made".to_vec()),
            // The box exists by now, so return its state with the error.
            Err(diagnostic) => Applied::failed(state, diagnostic).private(b"half made".to_vec()),
        }
    }

    async fn read(&self, request: ReadRequest, call: &Call) -> ReadState {
        let name = request.current.attr("name").as_str().unwrap_or_default();
        let reached = self.folder.simulate_latency(call).await;
        match reached.and_then(|()| self.read_file(name)) {
            Ok(state) => ReadState {
                state,
                private: request.private,
                diagnostics: Diagnostics::new(),
            },
            Err(diagnostic) => ReadState {
                state: request.current,
                private: request.private,
                diagnostics: diagnostic.into(),
            },
        }
    }

    async fn update(&self, request: UpdateRequest, call: &Call) -> Applied {
        if let Err(diagnostic) = self.work_on_existing(&request.config, call).await {
            return Applied::failed(request.prior, diagnostic).private(request.private);
        }
        let revision = request.prior.attr("revision").as_i64().unwrap_or_default() + 1;
        let state = Boxes::fill(request.planned, &request.config, revision);
        match self.write(&state, &request.config) {
            Ok(()) => Applied::new(state).private(request.private),
            Err(diagnostic) => Applied::failed(request.prior, diagnostic).private(request.private),
        }
    }

    async fn delete(&self, request: DeleteRequest, call: &Call) -> Applied {
        let name = request.prior.attr("name").as_str().unwrap_or_default();
        let reached = self.folder.simulate_latency(call).await;
        let removed = reached.and_then(|()| self.file(name)).and_then(|file| {
            match std::fs::remove_file(file) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    Err(failed("removed", name, &error))
                }
                // Treats a missing file as success.
                _ => Ok(()),
            }
        });
        match removed {
            Ok(()) => Applied::new(Value::Null),
            Err(diagnostic) => Applied::failed(request.prior.clone(), diagnostic),
        }
    }

    async fn import(&self, request: ImportRequest, _: &Call) -> Imported {
        // OpenTofu calls `read` next, which finds the other attributes by the name.
        let name = request.identity.map_or_else(
            || request.id.into(),
            |identity| identity.attr("name").clone(),
        );
        let state = Value::object([("name", name)]);
        Imported {
            state,
            private: Vec::new(),
            diagnostics: Diagnostics::new(),
        }
    }

    fn upgrade(&self, version: i64, mut raw: Json) -> Result<Json, Diagnostic> {
        if version != 0 {
            return Err(Diagnostic::error(format!(
                "Schema version {version} of a box is newer than this provider"
            )));
        }
        // In schema version 0, `note` was called `text`.
        if let Some(state) = raw.as_object_mut()
            && let Some(text) = state.remove("text")
        {
            state.insert("note".to_owned(), text);
        }
        Ok(raw)
    }

    fn identity(&self) -> Option<IdentitySchema> {
        Some(IdentitySchema::new(0).required("name", Type::String, "The name of the box."))
    }

    fn move_state(&self, request: MoveRequest) -> Option<Result<Moved, Diagnostic>> {
        // `toy_crate` is the former name of this resource, and its state has the version 0 schema. OpenTofu 1.11 sends
        // only the last part of the provider's address.
        let provider = request.source_provider.rsplit('/').next();
        if request.source_type != "toy_crate" || provider != Some("toy") {
            return None;
        }
        let upgraded = self.upgrade(0, request.state).and_then(|raw| {
            Value::from_json(&raw, &self.schema().object_type())
                .map_err(|error| failed("understood", "of a crate", &error))
        });
        Some(upgraded.map(|state| Moved {
            state,
            private: request.private,
        }))
    }
}
