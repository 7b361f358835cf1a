//! Endpoints for trusted certificates and join tokens.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::answer::{Answer, ApiError, HandlerResult};
use super::call::Call;
use super::state::State;
use super::{Incus, cluster, operation};

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Trusted {
    name: String,
    r#type: String,
    certificate: String,
}

pub(super) fn fingerprint(certificate: impl AsRef<[u8]>) -> String {
    let digest = Sha256::digest(certificate);
    digest.iter().map(|byte| format!("{byte:02x}")).collect()
}

impl Trusted {
    /// Incus takes base64 of the DER encoding, and lists PEM.
    fn pem(&self) -> String {
        match self.certificate.as_str() {
            "" => String::new(),
            text => format!("-----BEGIN CERTIFICATE-----\n{text}\n-----END CERTIFICATE-----\n"),
        }
    }
}

impl State {
    pub(super) fn trust_member(&mut self, name: &str, fingerprint: String) {
        let trusted = Trusted {
            name: name.to_owned(),
            r#type: "server".to_owned(),
            certificate: String::new(),
        };
        self.trusted.insert(fingerprint, trusted);
    }

    pub(super) fn distrust_member(&mut self, name: &str) {
        self.trusted
            .retain(|_, one| one.r#type != "server" || one.name != name);
    }
}

pub(super) fn list(incus: &Incus, call: &Call) -> HandlerResult {
    let state = incus.state();
    let shown = state.trusted.iter().map(|(fingerprint, one)| {
        if !call.is_recursive() {
            return json!(format!("/1.0/certificates/{fingerprint}"));
        }
        json!({
            "name": one.name, "type": one.r#type, "restricted": false, "projects": [], "certificate": one.pem(),
            "fingerprint": fingerprint, "description": "",
        })
    });
    Ok(Answer::sync(&shown.collect::<Vec<_>>()))
}

pub(super) fn create(incus: &Incus, call: &Call) -> HandlerResult {
    let trusted: Trusted = call.json()?;
    let der = STANDARD.decode(&trusted.certificate);
    let fingerprint = fingerprint(der.map_err(|error| ApiError::new(400, error.to_string()))?);
    let mut state = incus.state();
    if state.trusted.contains_key(&fingerprint) {
        return Err(ApiError::new(409, "Certificate already in trust store"));
    }
    let address = format!("/1.0/certificates/{fingerprint}");
    state.trusted.insert(fingerprint, trusted);
    Ok(Answer::created(address))
}

pub(super) fn delete(incus: &Incus, fingerprint: &str) -> HandlerResult {
    let deleted = incus.state().trusted.remove(fingerprint);
    deleted.ok_or_else(|| ApiError::new(404, "Certificate not found"))?;
    Ok(Answer::done())
}

pub(super) fn create_token(incus: &Incus, call: &Call) -> HandlerResult {
    let body: Value = call.json()?;
    let mut state = incus.state();
    let asked = state.requested_member(call).to_owned();
    let machine = state.machine(&asked);
    if machine.is_some_and(|machine| !machine.host().creates_tokens) {
        return Err(ApiError::new(500, "Failed to create a token"));
    }
    let online = state
        .members
        .iter()
        .filter(|one| one.silent_since.is_none());
    let addresses: Vec<String> = online.map(|one| one.address()).collect();
    let token = json!({
        "serverName": body["server_name"], "secret": fingerprint(state.operations.uuid()),
        "fingerprint": cluster::fingerprint(&state), "addresses": addresses, "expiresAt": "2100-01-01T00:00:00Z",
    });
    drop(state);
    Ok(operation::begin_token(incus, asked, token))
}

/// Uses up a join token. Fails if the token was already used or revoked.
pub(super) fn spend_token(state: &mut State, token: &str) -> Result<(), &'static str> {
    let token = STANDARD.decode(token).unwrap_or_default();
    let token: Value = serde_json::from_slice(&token).unwrap_or_default();
    let is_it = |_: &str, metadata: &Value| metadata["secret"] == token["secret"];
    let spent = state.operations.end_token(is_it);
    spent.ok_or("Failed to setup cluster trust: No matching cluster join operation found")
}

pub(super) fn revoke_token(incus: &Incus, id: &str) -> HandlerResult {
    let revoked = incus.state().operations.end_token(|one, _| one == id);
    revoked.ok_or_else(|| ApiError::new(404, "Operation not found"))?;
    Ok(Answer::done())
}
