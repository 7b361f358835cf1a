//! The `decode_join_token` function: shows the contents of a join token, for debugging a failed join. The result may
//! end up in an output or the state, so neither the result nor an error may contain the secret.

use domain_spec::value::token::JoinToken;
use tfplugin::{Function, FunctionError, Parameter, Signature, Type, Value};

pub(crate) struct DecodeJoinToken;

impl Function for DecodeJoinToken {
    fn signature(&self) -> Signature {
        let returns = Type::object([
            ("server_name", Type::String),
            ("fingerprint", Type::String),
            ("addresses", Type::list(Type::String)),
            ("expires_at", Type::String),
        ]);
        Signature::new("Decodes a join token, without its secret.", returns)
            .describe(
                "Decodes the join token of an Incus cluster. The result has `server_name` (the member that the token \
                 is for), `fingerprint` (the SHA-256 of the cluster's certificate), `addresses` (the cluster's \
                 addresses) and `expires_at`. Use it to debug a manual join. `homelab_cluster_member` needs no token \
                 from you.\n\nThe secret of the token is never in the result, in an error or in a log. The token \
                 itself is a password: pass it in a variable that is `sensitive` or `ephemeral`, or OpenTofu shows it \
                 when an expression fails, and keeps it in the plan file. The result of a sensitive token is sensitive \
                 too; you can safely wrap it in `nonsensitive()` to show it.\n\n```terraform\nvariable \"token\" {\n  \
                 type      = string\n  sensitive = true\n}\n\noutput \"cluster\" {\n  value = \
                 nonsensitive(provider::homelab::decode_join_token(var.token)).addresses\n}\n```",
            )
            .parameter(Parameter::new(
                "token",
                Type::String,
                "The token, as `incus cluster add` prints it.",
            ))
    }

    fn call(&self, arguments: Vec<Value>) -> Result<Value, FunctionError> {
        let text = arguments
            .first()
            .and_then(Value::as_str)
            .unwrap_or_default();
        let token = JoinToken::decode(text).map_err(|error| {
            let message = format!(
                "{error}. Expected the whole last line that `incus cluster add NAME` prints: base64 of a JSON object \
                 with server_name, fingerprint, addresses, secret and expires_at. Copy the line again, or create a new token"
            );
            FunctionError::at(0, message)
        })?;
        let addresses: Vec<Value> = token.addresses.iter().map(Value::from).collect();
        Ok(Value::object([
            ("server_name", token.server_name.into()),
            ("fingerprint", token.fingerprint.into()),
            ("addresses", addresses.into()),
            ("expires_at", token.expires_at.into()),
        ]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `{"server_name":"m2","fingerprint":"abab…","addresses":["10.0.0.10:8443"],"secret":"s3cret","expires_at":"…"}`
    const TOKEN: &str = "eyJzZXJ2ZXJfbmFtZSI6Im0yIiwiZmluZ2VycHJpbnQiOiJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJh\
                         YmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiYWJhYmFiIiwiYWRkcmVzc2VzIjpbIjEwLjAuMC4xMDo4NDQzIl0sInNlY3Jl\
                         dCI6InMzY3JldCIsImV4cGlyZXNfYXQiOiIyMDI2LTA4LTAxVDEyOjAwOjAwWiJ9";

    /// The result matches the declared return type and omits the secret.
    #[test]
    fn the_result_has_no_secret() {
        let result = DecodeJoinToken.call(vec![TOKEN.into()]).expect("a token");
        let expected = Value::object([
            ("server_name", "m2".into()),
            ("fingerprint", "ab".repeat(32).into()),
            ("addresses", vec![Value::from("10.0.0.10:8443")].into()),
            ("expires_at", "2026-08-01T12:00:00Z".into()),
        ]);
        assert_eq!(result, expected);
        assert_eq!(
            result.clone().conform(&DecodeJoinToken.signature().returns),
            Ok(result)
        );
    }

    #[test]
    fn error_explains_the_format_without_echoing_the_token() {
        let text = TOKEN.replace("eyJ", "fyJ");
        let error = DecodeJoinToken
            .call(vec![text.clone().into()])
            .expect_err("no JSON");
        assert_eq!(error.argument, Some(0));
        for part in ["not JSON", "incus cluster add NAME", "Copy the line again"] {
            assert!(error.message.contains(part), "{part}: {error}");
        }
        assert!(!error.message.contains(&text[..10]), "{error}");
    }
}
