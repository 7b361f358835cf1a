//! Converts a `homelab_cluster_member` configuration or state to the domain's [`Declared`], which validates and
//! normalises it.

use domain_fleet::member::{MemberSpec, Role};
use domain_machines::member::declared::Declared;
use serde_json::Value as Json;
use tfplugin::Value;

use crate::given::{attributes_json, fields, given};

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
    Declared {
        os: given(object.attr("os"), super::os::declared),
        ..fields(object)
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
