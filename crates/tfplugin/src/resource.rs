//! The trait that managed resources implement, with its request and result types.

use async_trait::async_trait;
use serde_json::Value as Json;

use crate::debug::debug_without_private;
use crate::{Call, Diagnostic, Diagnostics, IdentitySchema, Plan, Schema, Value, identity};

/// A managed resource type. Only the `async` methods may do I/O; the others must be pure.
#[async_trait]
pub trait Resource: Send + Sync + 'static {
    /// Returns the schema.
    fn schema(&self) -> Schema;

    /// Validates a configuration after the schema's validators have run. Values may be unknown, and the provider may
    /// not be configured yet.
    fn validate(&self, _config: &Value, _diagnostics: &mut Diagnostics) {}

    /// Adds to the private state what only a plan needs. `config` is null for a destroy, and `prior` for a create.
    ///
    /// OpenTofu reports each byte that [`Resource::read`] changes in the private state as drift, and `read` doesn't know
    /// the configuration. This method runs again in the apply, which fails if the two plans then differ.
    async fn before_plan(&self, _config: &Value, _prior: &Value, _private: &mut Vec<u8>) {}

    /// Modifies the [`Plan`] after the schema's rules have run. Destroy plans call this method too. It must depend only
    /// on its argument, because OpenTofu plans each change twice and requires the same result.
    fn plan(&self, _plan: &mut Plan<'_>) {}

    /// Reports problems that would make a planned create or update fail. `prior` is null for a create. This method may
    /// read from remote APIs, but it can't change the plan.
    async fn check_plan(&self, _config: &Value, _prior: &Value, _call: &Call) -> Diagnostics {
        Diagnostics::new()
    }

    /// Like [`Resource::check_plan`], for an object that the plan leaves unchanged. It can warn about write-only values,
    /// which never cause a change.
    async fn check_unchanged(&self, _config: &Value, _prior: &Value, _call: &Call) -> Diagnostics {
        Diagnostics::new()
    }

    /// Returns a computed attribute that a plan without changes makes unknown, so that OpenTofu calls
    /// [`Resource::update`]. The apply can then refuse a write-only value.
    async fn force_update(&self, _config: &Value, _prior: &Value) -> Option<&'static str> {
        None
    }

    /// Like [`Resource::check_plan`], for an object that the plan destroys.
    async fn check_destroy(&self, _prior: &Value, _call: &Call) -> Diagnostics {
        Diagnostics::new()
    }

    /// Creates the object.
    async fn create(&self, request: CreateRequest, call: &Call) -> Applied;

    /// Reads the object. Return [`Value::Null`] as the state if the object is gone, and an error if it is unreachable.
    async fn read(&self, request: ReadRequest, call: &Call) -> ReadState;

    /// Updates the object in place.
    async fn update(&self, request: UpdateRequest, call: &Call) -> Applied;

    /// Deletes the object. Must succeed if the object is already gone.
    async fn delete(&self, request: DeleteRequest, call: &Call) -> Applied;

    /// Imports an existing object by ID or identity. Return at least the attributes that `read` needs to find it.
    async fn import(&self, request: ImportRequest, _call: &Call) -> Imported {
        let error = Diagnostic::error(format!("The object {:?} cannot be imported", request.id))
            .detail("This kind of resource does not support import.");
        Imported {
            state: Value::Null,
            private: Vec::new(),
            diagnostics: error.into(),
        }
    }

    /// Upgrades a state from an older schema version. A state of the current version skips this method: this crate
    /// drops the attributes that the schema lacks, and sets missing attributes to null.
    fn upgrade(&self, version: i64, _raw: Json) -> Result<Json, Diagnostic> {
        Err(Diagnostic::error(format!("A state of schema version {version} cannot be read"))
            .detail("This version of the provider cannot upgrade the state. Apply once with an intermediate provider version."))
    }

    /// Returns the identity schema, if the resource has one. Every response then includes the object's identity.
    fn identity(&self) -> Option<IdentitySchema> {
        None
    }

    /// Returns the object's identity. `state` may contain unknown values. By default, each identity attribute is copied
    /// from the state attribute of the same name.
    fn identity_of(&self, state: &Value) -> Value {
        identity::by_name(self.identity(), state)
    }

    /// Upgrades an identity from an older identity schema version, like [`Resource::upgrade`].
    fn upgrade_identity(&self, version: i64, _raw: Json) -> Result<Json, Diagnostic> {
        Err(Diagnostic::error(format!("An identity of version {version} cannot be read"))
            .detail("This version of the provider cannot upgrade the identity. Apply once with an intermediate provider version."))
    }

    /// Converts the state of another resource type or provider for a `moved` block, usually after a rename. Returns
    /// `None` if the source type is unsupported.
    fn move_state(&self, _request: MoveRequest) -> Option<Result<Moved, Diagnostic>> {
        None
    }
}

/// The input of [`Resource::create`].
#[derive(Clone)]
pub struct CreateRequest {
    /// The fully known configuration as it was planned, with its defaults, `ignore_changes` and write-only values.
    pub config: Value,
    /// The planned state. `create` must return each of its known values unchanged.
    pub planned: Value,
    /// The private state from the plan.
    pub private: Vec<u8>,
}

/// The input of [`Resource::update`].
#[derive(Clone)]
pub struct UpdateRequest {
    /// The fully known configuration as it was planned, with its defaults, `ignore_changes` and write-only values.
    pub config: Value,
    /// The prior state.
    pub prior: Value,
    /// The planned state. `update` must return each of its known values unchanged.
    pub planned: Value,
    /// The private state from the plan.
    pub private: Vec<u8>,
}

/// The input of [`Resource::delete`].
#[derive(Clone)]
pub struct DeleteRequest {
    /// The prior state.
    pub prior: Value,
    /// The private state from the plan.
    pub private: Vec<u8>,
}

/// The input of [`Resource::read`].
#[derive(Clone)]
pub struct ReadRequest {
    /// The stored state. After an import it may hold only the identifying attributes.
    pub current: Value,
    /// The private state from the previous call. It can get lost, so use it only as a cache.
    pub private: Vec<u8>,
}

/// The input of [`Resource::import`].
#[derive(Clone, Debug)]
pub struct ImportRequest {
    /// The import ID. Empty for an import by identity.
    pub id: String,
    /// The identity, for an import by identity. Matches the schema from [`Resource::identity`].
    pub identity: Option<Value>,
}

/// The input of [`Resource::move_state`]: an object as the source resource type stored it.
#[derive(Clone)]
pub struct MoveRequest {
    /// The source provider's address, such as `registry.opentofu.org/example/toy`.
    pub source_provider: String,
    /// The source resource type.
    pub source_type: String,
    /// The source's schema version.
    pub source_version: i64,
    /// The state, in the source's schema.
    pub state: Json,
    /// The identity, if the source has one.
    pub identity: Option<Json>,
    /// The source's private state.
    pub private: Vec<u8>,
}

/// The result of [`Resource::move_state`].
#[derive(Clone)]
pub struct Moved {
    /// The state, in this resource's schema. OpenTofu calls `read` next.
    pub state: Value,
    /// The private state for the next call.
    pub private: Vec<u8>,
}

/// The result of a create, update or delete.
///
/// Return the actual state even with an error, or OpenTofu loses track of a half-created object. A delete ignores
/// `state`: success clears the state, and failure keeps the prior state. If an operation fails and `private` is empty,
/// OpenTofu receives the private state from the plan.
#[derive(Clone)]
pub struct Applied {
    /// The actual state after the operation.
    pub state: Value,
    /// The private state for the next call.
    pub private: Vec<u8>,
    /// Errors and warnings for the user.
    pub diagnostics: Diagnostics,
}

impl Applied {
    /// Creates a successful result without diagnostics.
    pub fn new(state: Value) -> Applied {
        Applied {
            state,
            private: Vec::new(),
            diagnostics: Diagnostics::new(),
        }
    }

    /// Creates a failed result with the state that the failure left behind.
    pub fn failed(state: Value, diagnostics: impl Into<Diagnostics>) -> Applied {
        Applied {
            state,
            private: Vec::new(),
            diagnostics: diagnostics.into(),
        }
    }

    /// Sets the private state for the next call.
    pub fn private(mut self, private: Vec<u8>) -> Applied {
        self.private = private;
        self
    }
}

/// The result of [`Resource::read`].
#[derive(Clone)]
pub struct ReadState {
    /// The current state, or null if the object is gone. Ignored if there is an error.
    pub state: Value,
    /// The private state for the next call.
    pub private: Vec<u8>,
    /// Errors and warnings for the user.
    pub diagnostics: Diagnostics,
}

/// The result of a read that has changed nothing so far.
impl From<ReadRequest> for ReadState {
    fn from(request: ReadRequest) -> ReadState {
        ReadState {
            state: request.current,
            private: request.private,
            diagnostics: Diagnostics::new(),
        }
    }
}

/// The result of [`Resource::import`].
#[derive(Clone)]
pub struct Imported {
    /// The state, with at least the attributes that [`Resource::read`] needs to find the object.
    pub state: Value,
    /// The private state for the next call.
    pub private: Vec<u8>,
    /// Errors and warnings for the user.
    pub diagnostics: Diagnostics,
}

impl Imported {
    /// Creates a result without a private state. The state of a failed import is null.
    pub fn new(result: Result<Value, impl Into<Diagnostics>>) -> Imported {
        let (state, diagnostics) = match result {
            Ok(state) => (state, Diagnostics::new()),
            Err(diagnostics) => (Value::Null, diagnostics.into()),
        };
        Imported {
            state,
            private: Vec::new(),
            diagnostics,
        }
    }
}

debug_without_private! {
    // Omits `config`, because its write-only values must not reach a log.
    CreateRequest { planned }
    UpdateRequest { prior, planned }
    DeleteRequest { prior }
    ReadRequest { current }
    Applied { state, diagnostics }
    ReadState { state, diagnostics }
    Imported { state, diagnostics }
    // Omits `state`, because raw JSON would print secrets. Only `Value` hides its strings in `Debug` output.
    MoveRequest { source_provider, source_type, source_version }
    Moved { state }
}
