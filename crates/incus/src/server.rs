//! The server's information and config: `/1.0`. A server answers this even if it can't reach its database.

use std::collections::BTreeMap;
use std::fmt;

use serde::Deserialize;
use serde_json::json;

use crate::envelope;
use crate::lenient::{KeysOf, null_as_empty, texts};
use crate::request::Request;

/// The response to `GET /1.0`. `Debug` omits the config values, which may be secrets.
#[derive(Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Server {
    /// Whether the server trusts this client: `trusted` or `untrusted`. An untrusted client gets a reduced response.
    pub auth: String,
    /// How the client has logged in, such as `unix` or `tls`.
    pub auth_user_method: String,
    #[serde(deserialize_with = "null_as_empty")]
    pub api_extensions: Vec<String>,
    /// Always `1.0`.
    pub api_version: String,
    #[serde(deserialize_with = "texts")]
    pub config: BTreeMap<String, String>,
    #[serde(deserialize_with = "null_as_empty")]
    pub environment: Environment,
}

/// The server's version, host and certificate.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Environment {
    /// The version of Incus.
    pub server_version: String,
    /// The member name in a cluster, or else the host name.
    pub server_name: String,
    /// The process id of the daemon.
    pub server_pid: u64,
    /// Whether the server is a cluster member.
    pub server_clustered: bool,
    /// The addresses on which the server listens.
    #[serde(deserialize_with = "null_as_empty")]
    pub addresses: Vec<String>,
    /// The supported architectures, the native one first.
    #[serde(deserialize_with = "null_as_empty")]
    pub architectures: Vec<String>,
    /// The server's certificate in PEM. A member reports the cluster's certificate.
    pub certificate: String,
    /// The certificate's fingerprint: SHA-256 in hexadecimal.
    pub certificate_fingerprint: String,
    /// The drivers that can run instances, such as `lxc | qemu`.
    pub driver: String,
    /// The operating system, such as `IncusOS`.
    pub os_name: String,
    /// The version of the operating system.
    pub os_version: String,
    pub kernel_version: String,
    /// The firewall driver: `nftables` or `xtables`.
    pub firewall: String,
}

/// Reads the server's information and config.
pub fn get() -> Request<Server> {
    let doing = "reading the server's description";
    Request::get("/1.0".to_owned(), doing, envelope::metadata)
}

/// Reads the server's clock, in whole seconds. A member passes on the header of the member that a request targets.
pub fn time() -> Request<Option<jiff::Timestamp>> {
    Request::get("/1.0".to_owned(), "reading the server's clock", |reply| {
        envelope::nothing(reply)?;
        let date = reply.headers.get(http::header::DATE);
        Ok(date.and_then(|date| {
            jiff::fmt::rfc2822::DateTimeParser::new()
                .parse_timestamp(date)
                .ok()
        }))
    })
}

/// Sets the given config keys of the server and keeps the others. An empty value removes a key.
///
/// Add `Request::target` for member-specific keys. Changing `core.https_address` may break the connection that carries
/// the request.
pub fn patch_config(config: &BTreeMap<String, String>) -> Request<()> {
    let keys: Vec<&str> = config.keys().map(String::as_str).collect();
    let doing = format!("setting {} of the server", keys.join(", "));
    Request::patch("/1.0".to_owned(), doing, envelope::nothing).json(json!({ "config": config }))
}

impl Server {
    /// Whether the server says that it can't run virtual machines. Incus checks QEMU and KVM when it starts.
    pub fn lacks_qemu(&self) -> bool {
        let drivers = &self.environment.driver;
        !drivers.is_empty() && !drivers.contains("qemu")
    }

    /// Returns the major version of Incus, such as 6 for `6.0.4`. To detect a feature, use `api_extensions`.
    pub fn major(&self) -> Option<u32> {
        let digits = self.environment.server_version.split('.').next()?;
        digits.parse().ok()
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server")
            .field("auth", &self.auth)
            .field("environment", &self.environment)
            .field("config", &KeysOf(&self.config))
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::envelope::tests::reply;
    use crate::request::Body;

    #[test]
    fn a_trusted_client_sees_the_environment() {
        let body = r#"{"type":"sync","metadata":{"auth":"trusted","api_extensions":["a","b"],
            "config":{"core.https_address":":8443","cluster.offline_threshold":11,"core.trust":true},
            "environment":{"server_version":"6.0.4","server_name":"m1","server_clustered":true,
            "addresses":null,"certificate_fingerprint":"ab"}}}"#;
        let server = (get().read)(&reply(200, body)).expect("a server");
        assert_eq!(server.environment.server_name, "m1");
        assert!(server.environment.server_clustered);
        assert_eq!(server.api_extensions.len(), 2);
        assert_eq!(server.config["cluster.offline_threshold"], "11");
        assert_eq!(server.config["core.trust"], "true");
        assert!(!format!("{server:?}").contains(":8443"));
    }

    #[test]
    fn keys_are_set_on_one_member_or_everywhere() {
        let config = BTreeMap::from([
            (
                "storage.images_volume".to_owned(),
                "local/images".to_owned(),
            ),
            ("storage.logs_volume".to_owned(), String::new()),
        ]);
        let request = patch_config(&config);
        assert_eq!(request.to_string(), "PATCH /1.0");
        let request = request.target("m2");
        assert_eq!(request.to_string(), "PATCH /1.0?target=m2");
        assert_eq!(
            request.doing(),
            "setting storage.images_volume, storage.logs_volume of the server on member m2"
        );
        let body = json!({ "config": {
            "storage.images_volume": "local/images",
            "storage.logs_volume": "",
        } });
        assert_eq!(request.body(), &Body::Json(body));
    }

    #[test]
    fn the_major_version_is_read() {
        for (version, major) in [
            ("6.0.4", Some(6)),
            ("7.3", Some(7)),
            ("10", Some(10)),
            ("", None),
            ("six.0", None),
            ("v6.0", None),
        ] {
            let mut server = Server::default();
            server.environment.server_version = version.to_owned();
            assert_eq!(server.major(), major, "{version}");
        }
    }

    #[test]
    fn an_untrusted_client_sees_little() {
        let body = r#"{"type":"sync","metadata":{"auth":"untrusted","config":null}}"#;
        let server = (get().read)(&reply(200, body)).expect("a server");
        assert_eq!(server.auth, "untrusted");
        assert_eq!(server.environment, Environment::default());
    }
}
