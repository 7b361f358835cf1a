//! The `homelab_join_token` ephemeral resource: creates a token for joining a server manually, and revokes it on close
//! if unused. The private data holds the ID of the token's operation, never the token.

use std::sync::Arc;

use async_trait::async_trait;
use domain_spec::value::{issue, name};
use incus::cluster::token;
use tfplugin::{
    Attribute, Call, Diagnostic, Diagnostics, EphemeralResource, Opened, Schema, Type, Value,
};

use crate::diagnose;
use crate::session::{NoCluster, Session};

pub(crate) struct JoinToken {
    session: Arc<Session>,
}

impl JoinToken {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self { session }
    }
}

#[async_trait]
impl EphemeralResource for JoinToken {
    fn schema(&self) -> Schema {
        Schema::new(
            0,
            "Creates a token for joining a server to the cluster manually. `homelab_cluster_member` doesn't need \
             it.\n\nAnyone who has the token can join one server, under any name. The token works once, and OpenTofu \
             stores it neither in the plan nor in the state. At the end of the run the provider revokes it if no \
             server has used it. Each plan and each apply creates a new token, so use it in the same apply: in a \
             provider block, a provisioner or a write-only attribute.",
        )
        .attributes([
            Attribute::string("name").required().describe("The name of the server that joins."),
            Attribute::string("token").computed().sensitive().describe("The token, for `incus admin init` or a preseed."),
            Attribute::string("expires_at").computed().describe(
                "When the token expires (RFC 3339). The cluster's `cluster.join_token_expiry` sets the lifetime, which \
                 is ten minutes if the provider has created the cluster, and otherwise three hours by default.",
            ),
            Attribute::list("addresses", Type::String).computed().describe("The addresses of the cluster, each as `host:port`."),
            Attribute::string("fingerprint").computed().describe(
                "The SHA-256 fingerprint of the cluster's certificate, in hexadecimal.",
            ),
        ])
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        if let Some(text) = config.attr("name").as_str() {
            let issue = name::issue(issue::attribute("name"), "member", text);
            diagnostics.extend(diagnose::issues(issue.as_slice()));
        }
    }

    async fn open(&self, mut config: Value, _call: &Call) -> Opened {
        let cluster = match self.session.cluster() {
            Ok(cluster) => cluster,
            Err(none) => return Opened::failed(NoCluster::diagnostic(none)),
        };
        let name = config.attr("name").as_str().unwrap_or_default().to_owned();
        let minted = cluster.client.send(token::mint(&name)).await;
        let notices = self.session.notices(&cluster);
        let token = match minted {
            Ok(token) => token,
            Err(error) => {
                let failed = diagnose::member_request_failed(
                    "Making a join token for",
                    &name,
                    &error.into(),
                );
                return Opened::failed(failed);
            }
        };
        config.set_attr("token", token.encode());
        config.set_attr("expires_at", token.expires_at.as_str());
        let addresses = token.addresses.iter().map(Value::from).collect();
        config.set_attr("addresses", Value::List(addresses));
        config.set_attr("fingerprint", token.fingerprint.as_str());
        let mut opened = Opened::new(config);
        opened.private = token.operation.id.into_bytes();
        opened.diagnostics.extend(notices);
        opened
    }

    /// Revokes the token if it is still pending. Incus no longer lists a token that was used or replaced by a newer
    /// one.
    async fn close(&self, private: Vec<u8>, _call: &Call) -> Diagnostics {
        let cluster = match self.session.cluster() {
            Ok(cluster) => cluster,
            Err(none) => return revoke_failed(NoCluster::diagnostic(none).detail),
        };
        let pending = match cluster.client.send(token::pending()).await {
            Ok(pending) => pending,
            Err(error) => return revoke_failed(diagnose::describe(&error)),
        };
        let ours = pending
            .iter()
            .find(|token| token.operation.id.as_bytes() == private);
        let Some(token) = ours else {
            return Diagnostics::new();
        };
        match cluster.client.send(token::revoke(token)).await {
            Ok(()) => Diagnostics::new(),
            // The token was listed as pending, but a server used it before the revoke request arrived.
            Err(error) if error.is_not_found() => Diagnostics::new(),
            Err(error) => revoke_failed(diagnose::describe(&error)),
        }
    }
}

fn revoke_failed(why: String) -> Diagnostics {
    Diagnostic::warning("A join token could not be revoked")
        .detail(format!(
            "{why} Until the token expires, anyone who has it can join the cluster. To prevent that, find the token \
             with `incus cluster list-tokens`, and run `incus cluster revoke-token NAME`."
        ))
        .into()
}
