//! Changes an instance only if it is still as it was read. Removing a device needs a PUT of the whole instance, because
//! a PATCH keeps the devices that it omits.

use std::collections::BTreeMap;

use serde_json::json;

use super::Instance;
use crate::envelope::{self, Reply, ResponseError};
use crate::lenient::Devices;
use crate::operation::Operation;
use crate::request::{Request, path};

/// An instance with its ETag. `Debug` prints no values.
#[derive(Debug, Clone, PartialEq)]
pub struct InstanceWithEtag {
    pub instance: Instance,
    tag: String,
}

impl InstanceWithEtag {
    /// Makes Incus refuse `request` with 412 if the instance has changed since the read. A start changes it too.
    pub fn unless_changed<T>(&self, request: Request<T>) -> Request<T> {
        request.header("if-match", &self.tag)
    }
}

/// Reads an instance with its ETag, for a later change.
pub fn get_with_etag(project: &str, name: &str) -> Request<InstanceWithEtag> {
    let doing = format!("reading instance {name}");
    Request::get(path(&["instances", name]), doing, read).project(project)
}

/// Removes devices from an instance, even while it runs. Devices from its profiles stay.
///
/// Incus returns 412 if the instance has changed since the read. The caller must then read it again.
pub fn remove_devices(
    project: &str,
    whole: &InstanceWithEtag,
    devices: &[&str],
) -> Request<Operation> {
    let mut changed = whole.clone();
    let kept: &mut Devices = changed.instance.devices.get_or_insert_default();
    kept.retain(|device, _| !devices.contains(&device.as_str()));
    let doing = format!("removing devices of instance {}", whole.instance.name);
    put(project, &changed, doing)
}

/// Replaces all settings of an instance with those in `changed`. Fails with 412 like [`remove_devices`].
pub fn update(project: &str, changed: &InstanceWithEtag) -> Request<Operation> {
    put(
        project,
        changed,
        format!("changing instance {}", changed.instance.name),
    )
}

fn put(project: &str, whole: &InstanceWithEtag, doing: String) -> Request<Operation> {
    let instance = &whole.instance;
    let name = &instance.name;
    let nothing = BTreeMap::new();
    Request::put(path(&["instances", name]), doing, envelope::operation)
        .project(project)
        .header("if-match", &whole.tag)
        .json(json!({
            "architecture": instance.architecture,
            "config": instance.config.as_ref().unwrap_or(&nothing),
            "description": instance.description,
            "devices": instance.devices.clone().unwrap_or_default(),
            "ephemeral": instance.ephemeral,
            "profiles": instance.profiles.clone().unwrap_or_default(),
        }))
}

fn read(reply: &Reply) -> Result<InstanceWithEtag, ResponseError> {
    let instance: Instance = envelope::metadata(reply)?;
    // Incus omits config, devices and profiles if the instance's member is unreachable. A PUT would then erase them.
    if instance.config.is_none() || instance.devices.is_none() || instance.profiles.is_none() {
        return Err(ResponseError::Malformed(envelope::malformed(
            "the member that hosts the instance does not answer",
        )));
    }
    let tag = reply.etag();
    Ok(InstanceWithEtag { instance, tag })
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;
    use crate::envelope::tests::reply;
    use crate::request::Body;

    #[test]
    fn a_device_is_removed_and_everything_else_is_written_back() {
        let request = get_with_etag("p", "w");
        assert_eq!(request.to_string(), "GET /1.0/instances/w?project=p");
        let answer = r#"{"type":"sync","metadata":{"name":"w","architecture":"x86_64","description":"kept",
            "ephemeral":true,"config":{"volatile.uuid":"u"},"profiles":["default"],
            "devices":{"eth0":{"type":"nic"},"lan":{"type":"nic","nictype":"macvlan"}}}}"#;
        let mut reply = reply(200, answer);
        reply
            .headers
            .insert(http::header::ETAG, HeaderValue::from_static("abc"));
        let whole = (request.read)(&reply).expect("an instance");
        let request = remove_devices("p", &whole, &["lan"]);
        assert_eq!(request.to_string(), "PUT /1.0/instances/w?project=p");
        assert_eq!(request.headers["if-match"], "abc");
        let expected = json!({
            "architecture": "x86_64", "description": "kept", "ephemeral": true, "profiles": ["default"],
            "config": { "volatile.uuid": "u" }, "devices": { "eth0": { "type": "nic" } },
        });
        assert_eq!(request.body(), &Body::Json(expected));
    }

    #[test]
    fn an_instance_of_a_dead_member_is_not_written_back() {
        let answer = r#"{"type":"sync","metadata":{"name":"w","config":null,"devices":null,"profiles":null}}"#;
        assert!((get_with_etag("p", "w").read)(&reply(200, answer)).is_err());
    }
}
