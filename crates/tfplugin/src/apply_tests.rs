//! Tests how the results of a resource's methods are checked and corrected.

use async_trait::async_trait;

use super::*;
use crate::{Attribute, same_duration};

/// A resource whose methods all return the same state, private state and diagnostics.
struct FixedResource(Value, Vec<u8>, Diagnostics);

#[async_trait]
impl Resource for FixedResource {
    fn schema(&self) -> Schema {
        Schema::new(0, "Anything.").attributes([
            Attribute::string("name").required(),
            Attribute::string("period")
                .optional()
                .same_meaning(same_duration),
            Attribute::string("secret").optional().write_only(),
            Attribute::single("inner", [Attribute::string("id").computed()]).computed(),
        ])
    }

    async fn create(&self, _: CreateRequest, _: &Call) -> Applied {
        Applied {
            state: self.0.clone(),
            private: self.1.clone(),
            diagnostics: self.2.clone(),
        }
    }

    async fn read(&self, _: ReadRequest, _: &Call) -> ReadState {
        ReadState {
            state: self.0.clone(),
            private: self.1.clone(),
            diagnostics: self.2.clone(),
        }
    }

    async fn update(&self, _: UpdateRequest, _: &Call) -> Applied {
        Applied {
            state: self.0.clone(),
            private: self.1.clone(),
            diagnostics: self.2.clone(),
        }
    }

    async fn delete(&self, _: DeleteRequest, _: &Call) -> Applied {
        Applied {
            state: self.0.clone(),
            private: self.1.clone(),
            diagnostics: self.2.clone(),
        }
    }

    async fn import(&self, _: ImportRequest, _: &Call) -> Imported {
        Imported {
            state: self.0.clone(),
            private: self.1.clone(),
            diagnostics: self.2.clone(),
        }
    }
}

fn thing(name: &str, period: &str) -> Value {
    let value = Value::object([("name", name.into()), ("period", period.into())]);
    value
        .conform(
            &FixedResource(Value::Null, vec![], Diagnostics::new())
                .schema()
                .object_type(),
        )
        .expect("a valid value")
}

fn failure() -> Diagnostics {
    Diagnostic::error("the disk is gone").into()
}

async fn apply_with(
    answer: Value,
    diagnostics: Diagnostics,
    prior: Value,
    planned: Value,
) -> Applied {
    let resource = FixedResource(answer, b"new".to_vec(), diagnostics);
    let request = ApplyRequest {
        config: planned.clone(),
        prior,
        planned,
        private: b"planned".to_vec(),
    };
    apply(&resource, &resource.schema(), request, &Call::default()).await
}

#[tokio::test]
async fn a_result_is_conformed_and_keeps_the_planned_spelling() {
    let answer = Value::object([
        ("name", "a".into()),
        ("period", "60s".into()),
        ("secret", "s3cret".into()),
    ]);
    let applied = apply_with(answer, Diagnostics::new(), Value::Null, thing("a", "1m")).await;
    assert_eq!(applied.state, thing("a", "1m"));
    assert_eq!(applied.private, b"new");
    assert!(applied.diagnostics.is_empty());
}

#[tokio::test]
async fn unknown_values_after_apply_are_reported_and_nulled() {
    let unknown = Value::object([
        ("name", "a".into()),
        ("inner", Value::object([("id", Value::Unknown)])),
    ]);
    let applied = apply_with(
        unknown.clone(),
        Diagnostics::new(),
        Value::Null,
        thing("a", "1m"),
    )
    .await;
    let places: Vec<_> = applied
        .diagnostics
        .iter()
        .filter_map(|one| one.path.clone())
        .collect();
    assert_eq!(places, [Path::new("inner").attr("id")]);
    assert!(
        applied.state.attr("inner").attr("id").is_null() && !applied.state.attr("inner").is_null()
    );
    // If the call has already failed, an unknown value in its result adds no second error.
    let applied = apply_with(unknown, failure(), Value::Null, thing("a", "1m")).await;
    assert_eq!(applied.diagnostics, failure());
    assert!(applied.state.is_wholly_known() && !applied.state.is_null());
}

#[tokio::test]
async fn a_failed_create_keeps_the_returned_state() {
    let applied = apply_with(thing("a", "1m"), failure(), Value::Null, thing("a", "1m")).await;
    assert_eq!(
        (applied.state, applied.diagnostics),
        (thing("a", "1m"), failure())
    );
    let applied = apply_with(Value::Null, failure(), Value::Null, thing("a", "1m")).await;
    assert_eq!(
        (applied.state, applied.diagnostics),
        (Value::Null, failure())
    );
}

#[tokio::test]
async fn a_failure_without_private_state_keeps_the_planned_one() {
    let resource = FixedResource(thing("a", "1m"), Vec::new(), failure());
    let (prior, planned) = (thing("a", "1m"), thing("a", "2m"));
    let request = ApplyRequest {
        config: planned.clone(),
        prior,
        planned,
        private: b"planned".to_vec(),
    };
    let failed = apply(&resource, &resource.schema(), request, &Call::default()).await;
    assert_eq!(failed.private, b"planned");
}

#[tokio::test]
async fn a_null_state_after_success_is_an_error() {
    let applied = apply_with(
        Value::Null,
        Diagnostics::new(),
        Value::Null,
        thing("a", "1m"),
    )
    .await;
    assert!(applied.diagnostics.has_errors());
    let applied = apply_with(
        Value::Null,
        Diagnostics::new(),
        thing("a", "1m"),
        thing("a", "2m"),
    )
    .await;
    assert!(applied.diagnostics.has_errors());
    assert_eq!(applied.state, thing("a", "1m"), "the prior state is kept");
}

#[tokio::test]
async fn a_mistyped_state_is_an_error_and_the_object_stays_tracked() {
    let wrong = || Value::object([("name", true.into())]);
    let created = apply_with(wrong(), Diagnostics::new(), Value::Null, thing("a", "1m")).await;
    assert!(created.diagnostics.has_errors());
    assert_eq!(created.state, thing("a", "1m"));
    let updated = apply_with(
        wrong(),
        Diagnostics::new(),
        thing("a", "1m"),
        thing("a", "2m"),
    )
    .await;
    assert_eq!(updated.state, thing("a", "1m"));
}

#[tokio::test]
async fn only_a_successful_delete_clears_the_state() {
    let deleted = apply_with(
        thing("x", "9m"),
        Diagnostics::new(),
        thing("a", "1m"),
        Value::Null,
    )
    .await;
    assert!(deleted.state.is_null() && deleted.private.is_empty());
    let kept = apply_with(Value::Null, failure(), thing("a", "1m"), Value::Null).await;
    assert_eq!(
        (kept.state, kept.private),
        (thing("a", "1m"), b"new".to_vec())
    );
    let resource = FixedResource(Value::Null, Vec::new(), failure());
    let private = b"planned".to_vec();
    let request = ApplyRequest {
        config: Value::Null,
        prior: thing("a", "1m"),
        planned: Value::Null,
        private,
    };
    let kept = apply(&resource, &resource.schema(), request, &Call::default()).await;
    assert_eq!(
        kept.private, b"planned",
        "the planned private state is kept"
    );
}

#[tokio::test]
async fn a_failed_read_keeps_the_current_state() {
    let observe = async |state: Value, diagnostics: Diagnostics| {
        let resource = FixedResource(state, Vec::new(), diagnostics);
        let request = ReadRequest {
            current: thing("a", "1m"),
            private: b"noted".to_vec(),
        };
        read(&resource, &resource.schema(), request, &Call::default()).await
    };
    let failed = observe(Value::Null, failure()).await;
    assert_eq!(
        (failed.state, failed.private),
        (thing("a", "1m"), b"noted".to_vec())
    );
    let gone = observe(Value::Null, Diagnostics::new()).await;
    assert!(gone.state.is_null() && gone.diagnostics.is_empty());
    let respelled = observe(thing("a", "60s"), Diagnostics::new()).await;
    assert_eq!(respelled.state, thing("a", "1m"));
    let drifted = observe(thing("a", "61s"), Diagnostics::new()).await;
    assert_eq!(drifted.state, thing("a", "61s"));
}

#[tokio::test]
async fn an_import_has_a_state_or_an_error() {
    let take_over = async |state: Value, diagnostics: Diagnostics| {
        let resource = FixedResource(state, Vec::new(), diagnostics);
        let request = ImportRequest {
            id: "a".to_owned(),
            identity: None,
        };
        import(&resource, &resource.schema(), request, &Call::default()).await
    };
    let imported = take_over(Value::object([("name", "a".into())]), Diagnostics::new()).await;
    assert_eq!(imported.state.attr("name").as_str(), Some("a"));
    assert!(
        take_over(Value::Null, Diagnostics::new())
            .await
            .diagnostics
            .has_errors()
    );
    let refused = take_over(thing("a", "1m"), failure()).await;
    assert!(refused.state.is_null() && refused.diagnostics.has_errors());
}

/// A resource whose update returns its configuration as the private state.
struct EchoResource;

#[async_trait]
impl Resource for EchoResource {
    fn schema(&self) -> Schema {
        let login = [
            Attribute::string("user").optional(),
            Attribute::string("password").optional().write_only(),
            Attribute::string("id").computed(),
        ];
        Schema::new(0, "Anything.").attributes([
            Attribute::number("replicas").optional(),
            Attribute::string("member").optional_computed(),
            Attribute::map("environment", Type::String).optional(),
            Attribute::nested_map("logins", login).optional(),
        ])
    }

    async fn create(&self, request: CreateRequest, _: &Call) -> Applied {
        Applied::new(request.planned)
    }

    async fn read(&self, request: ReadRequest, _: &Call) -> ReadState {
        ReadState {
            state: request.current,
            private: request.private,
            diagnostics: Diagnostics::new(),
        }
    }

    async fn update(&self, request: UpdateRequest, _: &Call) -> Applied {
        Applied::new(request.planned).private(format!("{:?}", request.config).into_bytes())
    }

    async fn delete(&self, _: DeleteRequest, _: &Call) -> Applied {
        Applied::new(Value::Null)
    }
}

#[tokio::test]
async fn an_update_gets_no_ignored_change_and_all_write_only_values() {
    let schema = EchoResource.schema();
    let object = |json: serde_json::Value| {
        Value::from_json(&json, &schema.object_type()).expect("a value of the schema")
    };
    let planned = object(serde_json::json!({
        "member": "chosen",
        "replicas": 2,
        "environment": { "MODE": "kept", "TZ": "CET" },
        "logins": { "a": { "user": "kept", "id": "1" }, "b": { "user": "kept", "id": "2" } },
    }));
    let config = object(serde_json::json!({
        "replicas": 1,
        "environment": { "MODE": "ignored", "TZ": "CET" },
        "logins": { "a": { "user": "ignored", "password": "s3cret" }, "c": { "user": "ignored" } },
    }));
    let expected = object(serde_json::json!({
        "replicas": 2,
        "environment": { "MODE": "kept", "TZ": "CET" },
        "logins": { "a": { "user": "kept", "password": "s3cret" }, "b": { "user": "kept" } },
    }));
    let request = ApplyRequest {
        config,
        prior: planned.clone(),
        planned,
        private: Vec::new(),
    };
    let applied = apply(&EchoResource, &schema, request, &Call::default()).await;
    assert_eq!(
        String::from_utf8_lossy(&applied.private),
        format!("{expected:?}")
    );
}
