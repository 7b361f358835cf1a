//! Network forward endpoints. Each member has its own forwards. A change applies to the `target` member, or else to the
//! member that received the request.

use std::net::IpAddr;

use http::Method;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Incus;
use super::answer::{Answer, ApiError, HandlerResult};
use super::call::Call;
use super::network::{BRIDGE, is_inside};
use super::state::{Config, State};

/// A forward on one member.
pub(super) struct Forward {
    listen_address: String,
    pub(super) location: String,
    content: Content,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Content {
    description: String,
    config: Config,
    ports: Vec<Port>,
}

#[derive(Deserialize)]
struct Post {
    listen_address: String,
    #[serde(flatten)]
    content: Content,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Port {
    description: String,
    protocol: String,
    listen_port: String,
    target_port: String,
    target_address: String,
}

impl Forward {
    pub(super) fn shown(&self) -> Value {
        let port = |port: &Port| {
            json!({
                "description": port.description, "protocol": port.protocol, "listen_port": port.listen_port,
                "target_port": port.target_port, "target_address": port.target_address,
            })
        };
        let content = &self.content;
        json!({
            "description": content.description, "config": content.config,
            "ports": content.ports.iter().map(port).collect::<Vec<_>>(),
            "listen_address": self.listen_address, "location": self.location,
        })
    }

    fn address(&self) -> String {
        format!("/1.0/networks/{BRIDGE}/forwards/{}", self.listen_address)
    }
}

/// Returns the member that a change applies to.
fn location(state: &State, call: &Call) -> String {
    let asked = call.asked.as_deref().unwrap_or(state.first());
    state.location_of(call.target().unwrap_or(asked))
}

pub(super) fn list(incus: &Incus, call: &Call) -> HandlerResult {
    let state = incus.state();
    let shown = state.forwards.iter().map(|forward| {
        if call.is_recursive() {
            forward.shown()
        } else {
            json!(forward.address())
        }
    });
    Ok(Answer::sync(&shown.collect::<Vec<_>>()))
}

pub(super) fn get(incus: &Incus, call: &Call, listen_address: &str) -> HandlerResult {
    let state = incus.state();
    let is_meant = |one: &&Forward| {
        let target = call.target();
        one.listen_address == listen_address && target.is_none_or(|target| target == one.location)
    };
    let found: Vec<&Forward> = state.forwards.iter().filter(is_meant).collect();
    match found.as_slice() {
        [] => Err(ApiError::new(404, "Network forward not found")),
        [one] => Ok(Answer::sync(&one.shown())),
        _ => {
            let text = "Network forward found on more than one cluster member. Please target a specific member";
            Err(ApiError::new(409, text))
        }
    }
}

pub(super) fn create(incus: &Incus, call: &Call) -> HandlerResult {
    let post: Post = call.json()?;
    let mut state = incus.state();
    let location = location(&state, call);
    let failed = |code, text: &str| ApiError::new(code, format!("Failed creating forward: {text}"));
    let is_same =
        |one: &Forward| one.listen_address == post.listen_address && one.location == location;
    if state.forwards.iter().any(is_same) {
        let text = "A forward for that listen address already exists";
        return Err(failed(409, text));
    }
    check(&post.content).map_err(|text| failed(500, &text))?;
    let forward = Forward {
        listen_address: post.listen_address,
        location: location.clone(),
        content: post.content,
    };
    let address = forward.address();
    state.forwards.push(forward);
    drop(state);
    send_event(incus, "created", &address, &location);
    Ok(Answer::created(address))
}

/// Replaces a forward. A PATCH keeps the configuration keys that it doesn't mention.
pub(super) fn change(incus: &Incus, call: &Call, listen_address: &str) -> HandlerResult {
    let mut content: Content = call.json()?;
    let failed = |code, text: &str| ApiError::new(code, format!("Failed updating forward: {text}"));
    check(&content).map_err(|text| failed(500, &text))?;
    let mut state = incus.state();
    let location = location(&state, call);
    let mut forwards = state.forwards.iter_mut();
    let found =
        forwards.find(|one| one.listen_address == listen_address && one.location == location);
    let forward = found.ok_or_else(|| failed(404, "Network forward not found"))?;
    if call.method == Method::PATCH {
        for (key, value) in &forward.content.config {
            let entry = content.config.entry(key.clone());
            entry.or_insert_with(|| value.clone());
        }
    }
    forward.content = content;
    let address = forward.address();
    drop(state);
    send_event(incus, "updated", &address, &location);
    Ok(Answer::done())
}

pub(super) fn delete(incus: &Incus, call: &Call, listen_address: &str) -> HandlerResult {
    let mut state = incus.state();
    let location = location(&state, call);
    let mut forwards = state.forwards.iter();
    let found =
        forwards.position(|one| one.listen_address == listen_address && one.location == location);
    let Some(index) = found else {
        let text = "Failed deleting forward: Network forward not found";
        return Err(ApiError::new(404, text));
    };
    let address = state.forwards.remove(index).address();
    drop(state);
    send_event(incus, "deleted", &address, &location);
    Ok(Answer::done())
}

/// Validates the ports in order and returns the first error, like Incus.
fn check(content: &Content) -> Result<(), String> {
    for (index, port) in content.ports.iter().enumerate() {
        let what = format!("in port specification {index}");
        if !matches!(port.protocol.as_str(), "tcp" | "udp") {
            return Err(format!(
                "Invalid port protocol {what}, protocol must be one of: tcp, udp"
            ));
        }
        let Ok(target) = port.target_address.parse::<IpAddr>() else {
            return Err(format!("Invalid target address {what}"));
        };
        if !is_inside(target) {
            return Err(format!(
                "Target address is not within the network subnet {what}"
            ));
        }
        if port.listen_port.is_empty() {
            return Err(format!("Missing listen port {what}"));
        }
    }
    Ok(())
}

fn send_event(incus: &Incus, what: &str, address: &str, location: &str) {
    let action = format!("network-forward-{what}");
    let place = ("default", location);
    incus.events.lifecycle(&action, address, place, None, true);
}
