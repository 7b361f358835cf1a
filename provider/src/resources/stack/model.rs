//! Converts `homelab_stack` values to domain types, and defines the stack's private state.

use domain_fleet::store::migrate;
use domain_spec::stack::StackSpec;
use domain_spec::stack::declared::Declared;
use domain_workloads::stack::observed::ObservedStack;
use incus::KnownCluster;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tfplugin::Value;

use super::schema::schema;
use crate::given::{attributes_json, fields};
use crate::resources::private_state::PinnedCluster;

/// Reads a stack from a configuration or a state.
pub(super) fn declared(object: &Value) -> Declared {
    Declared {
        protection: crate::resources::protection::declared(object),
        ..fields(object)
    }
}

pub(super) fn name_of(object: &Value) -> &str {
    object.attr("name").as_str().unwrap_or_default()
}

pub(super) fn deletes_volumes(object: &Value) -> bool {
    object.attr("on_destroy").attr("delete_volumes").as_bool() == Some(true)
}

/// Returns the configured attributes as JSON, without secrets. The fleet project stores them for later imports.
pub(super) fn declaration(config: &Value) -> Json {
    let own = [
        "name",
        "member",
        "allow_stop",
        "isolated",
        "volumes",
        "on_destroy",
        "timeouts",
    ];
    attributes_json(
        &schema(),
        config,
        &[&own[..], &crate::resources::protection::STORED].concat(),
    )
}

/// Builds the state of an imported stack, before its first refresh.
pub(super) fn imported(declaration: &Json, owner: &str) -> Value {
    let mut object = crate::given::from_declaration(&schema(), declaration);
    // Don't import `delete_volumes = true`. The stored value may be outdated, and would let a destroy delete data.
    if deletes_volumes(&object) {
        object.set_attr("on_destroy", Value::Null);
    }
    object.set_attr("owner", owner);
    object
}

/// The private state. It is a cache that OpenTofu sometimes loses.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Private {
    /// The stack as the cluster has it. A refresh sets it only if the stack is not at rest, and a plan only for an edit.
    pub(super) seen: Option<RefreshedStack>,
    /// During a replacement, the new stack's name. Planning the new stack sets it, and destroying the old one reads it.
    pub(super) successor: Option<String>,
    pub(super) cluster: Option<PinnedCluster>,
}

/// The cluster data that a plan needs.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct RefreshedStack {
    /// The spec of the latest revision.
    pub(super) published: StackSpec,
    /// Whether the apply of that revision finished.
    pub(super) is_applied: bool,
    pub(super) observed: ObservedStack,
}

impl Private {
    /// Returns a private state that records only the cluster.
    pub(super) fn on(cluster: Option<KnownCluster>) -> Self {
        Self {
            cluster: cluster.map(PinnedCluster::from),
            ..Self::default()
        }
    }

    pub(super) fn cluster(&self) -> Option<KnownCluster> {
        self.cluster.as_ref()?.known()
    }

    pub(super) fn read(bytes: &[u8]) -> Self {
        let json = str::from_utf8(bytes).unwrap_or_default();
        serde_json::from_str(&migrate::specs(json, &["/seen/published"])).unwrap_or_default()
    }

    pub(super) fn write(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}
