//! Converts a `homelab_cluster_member` configuration or state to the domain's [`Declared`], which validates and
//! normalises it.

use domain_fleet::member::{MemberSpec, Role};
use domain_machines::member::declared::{
    Declared, DeclaredOnDestroy, DeclaredStorage, DeclaredTimeouts,
};
use serde_json::Value as Json;
use tfplugin::Value;

use crate::given::{attributes_json, flag, given, list, text, texts};

/// The configurable attributes. The fleet project stores their last applied values.
const DECLARED: [&str; 14] = [
    "name",
    "address",
    "role",
    "server_fingerprint",
    "groups",
    "config",
    "failure_domain",
    "state",
    "storage",
    "metrics_certificate",
    "os",
    "wait",
    "on_destroy",
    "timeouts",
];

/// Returns the configured attributes as JSON, exactly as the user wrote them.
pub(super) fn declaration(object: &Value) -> Json {
    attributes_json(&super::schema::schema(), object, &DECLARED)
}

pub(super) fn declared(object: &Value) -> Declared {
    let timeouts = object.attr("timeouts");
    Declared {
        name: text(object.attr("name")),
        address: text(object.attr("address")),
        role: text(object.attr("role")),
        server_fingerprint: text(object.attr("server_fingerprint")),
        groups: given(object.attr("groups"), list),
        config: given(object.attr("config"), texts),
        failure_domain: text(object.attr("failure_domain")),
        state: text(object.attr("state")),
        storage: given(object.attr("storage"), |storage| DeclaredStorage {
            pool: text(storage.attr("pool")),
            driver: text(storage.attr("driver")),
            source: text(storage.attr("source")),
        }),
        metrics_certificate: text(object.attr("metrics_certificate")),
        os: given(object.attr("os"), super::os::declared),
        wait: flag(object.attr("wait")),
        on_destroy: given(object.attr("on_destroy"), |on_destroy| DeclaredOnDestroy {
            evacuate: flag(on_destroy.attr("evacuate")),
            force: flag(on_destroy.attr("force")),
        }),
        timeouts: DeclaredTimeouts {
            create: text(timeouts.attr("create")),
            update: text(timeouts.attr("update")),
            delete: text(timeouts.attr("delete")),
        },
    }
}

/// Returns the member's name, or a placeholder while the name is unknown.
pub(crate) fn name(object: &Value) -> &str {
    object.attr("name").as_str().unwrap_or("(not known yet)")
}

/// Returns the `owner` attribute, or `None` for a member that was imported without an entry in the fleet project.
pub(super) fn owner(object: &Value) -> Option<String> {
    let owner = object.attr("owner").as_str()?;
    (!owner.is_empty()).then(|| owner.to_owned())
}

/// Whether two specs are equal for a machine that has already joined. Ignores `role` and `server_fingerprint`, which
/// only matter for the join.
pub(super) fn is_same_after_join(one: &MemberSpec, other: &MemberSpec) -> bool {
    let of_a_member = |spec: &MemberSpec| {
        let mut spec = spec.clone();
        spec.role = Role::Join;
        spec.server_fingerprint = None;
        // A state has no write-only value.
        spec.os = spec.os.without_password();
        if let Some(certificate) = &mut spec.metrics_certificate {
            // Compare by fingerprint only, because the same certificate can have different PEM text.
            certificate.pem.clear();
        }
        spec
    };
    of_a_member(one) == of_a_member(other)
}
