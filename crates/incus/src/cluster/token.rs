//! Single-use tokens for joining a cluster.
//! A token lets any machine join under any name, so it stays in memory and its secret is never printed.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::json;

use crate::envelope::{self, Reply, ResponseError};
use crate::operation::{self, Operation, Progress};
use crate::request::{Request, path};

/// A join token. `Debug` omits the secret.
#[derive(Clone, PartialEq)]
pub struct Token {
    /// The operation that represents the token. Cancelling it revokes the token.
    pub operation: Operation,
    /// The member name that the token was created for. Incus accepts the token for any other name too.
    pub server_name: String,
    /// The fingerprint of the cluster's certificate.
    pub fingerprint: String,
    /// The `address:port` of each cluster member.
    pub addresses: Vec<String>,
    /// The expiry time (RFC 3339).
    pub expires_at: String,
    secret: String,
}

/// An unused join token. It deliberately has no field for the secret.
#[derive(Debug, Clone, PartialEq)]
pub struct Pending {
    /// The operation that represents the token. Cancelling it revokes the token.
    pub operation: Operation,
    /// The member name that the token was created for.
    pub server_name: String,
    /// The expiry time (RFC 3339).
    pub expires_at: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    server_name: String,
    secret: String,
    fingerprint: String,
    addresses: Vec<String>,
    /// The expiry time. If a very old Incus omits it, it defaults to Go's zero time (year 1), as in the Incus client.
    #[serde(default = "no_time")]
    expires_at: String,
}

fn no_time() -> String {
    "0001-01-01T00:00:00Z".to_owned()
}

/// Creates a join token for a member name. Incus revokes any older token for that name.
pub fn mint(server_name: &str) -> Request<Token> {
    let doing = format!("creating a join token for member {server_name}");
    Request::post(path(&["cluster", "members"]), doing, parse_token)
        .json(json!({ "server_name": server_name }))
}

/// Lists the unused join tokens.
pub fn pending() -> Request<Vec<Pending>> {
    operation::list_as("default", "listing the join tokens", |reply| {
        let operations = operation::lists(reply)?;
        Ok(operations.into_iter().filter_map(parse_pending).collect())
    })
}

/// Revokes a token.
pub fn revoke(pending: &Pending) -> Request<()> {
    operation::cancel(&pending.operation)
}

fn parse_token(reply: &Reply) -> Result<Token, ResponseError> {
    let mut operation = envelope::operation(reply)?;
    let metadata = std::mem::take(&mut operation.metadata);
    // Drop serde's error, because it could quote the secret.
    let metadata: Metadata =
        serde_json::from_value(metadata.into_iter().collect()).map_err(|_| {
            ResponseError::Malformed(envelope::malformed("the response contains no join token"))
        })?;
    Ok(Token {
        operation,
        server_name: metadata.server_name,
        fingerprint: metadata.fingerprint,
        addresses: metadata.addresses,
        expires_at: metadata.expires_at,
        secret: metadata.secret,
    })
}

/// Returns the unused join token that `operation` represents, or `None` for any other operation. Join tokens differ
/// from other tokens, such as client tokens, in that their metadata has a server name.
fn parse_pending(mut operation: Operation) -> Option<Pending> {
    let metadata = std::mem::take(&mut operation.metadata);
    let metadata: Metadata = serde_json::from_value(metadata.into_iter().collect()).ok()?;
    let is_one = operation.class == "token" && operation.progress() == Progress::Running;
    is_one.then_some(Pending {
        operation,
        server_name: metadata.server_name,
        expires_at: metadata.expires_at,
    })
}

impl Token {
    /// Encodes the token as Incus expects it: base64 of JSON. The result contains the secret.
    pub fn encode(&self) -> String {
        let fields = json!({
            "server_name": self.server_name,
            "fingerprint": self.fingerprint,
            "addresses": self.addresses,
            "secret": self.secret,
            "expires_at": self.expires_at,
        });
        STANDARD.encode(fields.to_string())
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token")
            .field("operation", &self.operation)
            .field("server_name", &self.server_name)
            .field("fingerprint", &self.fingerprint)
            .field("addresses", &self.addresses)
            .field("expires_at", &self.expires_at)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::envelope::tests::reply;
    use crate::request::Body;

    const METADATA: &str = r#"{"serverName":"m2","secret":"hunter2","fingerprint":"ab",
        "addresses":["10.0.0.1:8443"],"expiresAt":"2026-11-30T16:00:00Z","request":{}}"#;

    pub(in super::super) fn token() -> Token {
        let body = format!(
            r#"{{"type":"async","operation":"/1.0/operations/u?project=default","metadata":
            {{"id":"u","class":"token","status_code":103,"resources":{{"cluster-members":null}},"metadata":{METADATA}}}}}"#
        );
        (mint("m2").read)(&reply(202, &body)).expect("a token")
    }

    #[test]
    fn a_token_is_put_together_from_the_answer() {
        let request = mint("m2");
        assert_eq!(request.to_string(), "POST /1.0/cluster/members");
        assert_eq!(request.doing(), "creating a join token for member m2");
        assert_eq!(request.body(), &Body::Json(json!({ "server_name": "m2" })));
        let token = token();
        let decoded = STANDARD.decode(token.encode()).expect("base64");
        let decoded: serde_json::Value = serde_json::from_slice(&decoded).expect("JSON");
        let expected = json!({
            "server_name": "m2",
            "fingerprint": "ab",
            "addresses": ["10.0.0.1:8443"],
            "secret": "hunter2",
            "expires_at": "2026-11-30T16:00:00Z",
        });
        assert_eq!(decoded, expected);
    }

    #[test]
    fn no_token_prints_its_secret() {
        let token = token();
        let printed = format!("{token:?}");
        assert!(printed.contains("m2") && printed.contains("10.0.0.1:8443"));
        assert!(!printed.contains("hunter2") && !printed.contains(&token.encode()));
        let wrong = r#"{"type":"async","operation":"/1.0/operations/u","metadata":
            {"id":"u","metadata":{"serverName":"m2","secret":"hunter2","addresses":"hunter2"}}}"#;
        let error = (mint("m2").read)(&reply(202, wrong)).expect_err("no token");
        assert!(!format!("{error:?}").contains("hunter2"));
    }

    #[test]
    fn lists_only_unused_join_tokens() {
        assert_eq!(
            pending().to_string(),
            "GET /1.0/operations?project=default&recursion=1"
        );
        let operation = |id: &str, class: &str, code: u16, metadata: &str| {
            format!(
                r#"{{"id":"{id}","class":"{class}","status_code":{code},"resources":null,"metadata":{metadata}}}"#
            )
        };
        let running = [
            operation("a", "token", 103, METADATA),
            operation(
                "b",
                "token",
                103,
                r#"{"secret":"x","fingerprint":"y","addresses":[]}"#,
            ),
            operation("c", "task", 103, METADATA),
        ]
        .join(",");
        let body = format!(
            r#"{{"type":"sync","metadata":{{"running":[{running}],"cancelled":[{}]}}}}"#,
            operation("d", "token", 401, METADATA)
        );
        let tokens = (pending().read)(&reply(200, &body)).expect("tokens");
        let found: Vec<(&str, &str)> = tokens
            .iter()
            .map(|token| (token.operation.id.as_str(), token.server_name.as_str()))
            .collect();
        assert_eq!(found, [("a", "m2")]);
        assert_eq!(revoke(&tokens[0]).to_string(), "DELETE /1.0/operations/a");
        assert!(!format!("{:?}{:?}", tokens, tokens[0].operation.metadata).contains("hunter2"));
        let none = (pending().read)(&reply(200, r#"{"type":"sync","metadata":{}}"#));
        assert_eq!(none.expect("no tokens"), []);
    }
}
