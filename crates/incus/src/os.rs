//! The IncusOS API at `/os/1.0`. Incus proxies this API, but only for unrestricted clients. If the host doesn't run
//! IncusOS, Incus 6.0 returns 404 and Incus 7 returns 400. This module's requests turn both into `None`.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::envelope::{self, ResponseError};
use crate::lenient::null_as_empty;
use crate::request::{Read, Request, escape};

/// Basic facts about the IncusOS system.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Environment {
    pub hostname: String,
    /// Always `IncusOS`.
    pub os_name: String,
    pub os_version: String,
    /// The newest installed image.
    pub os_version_next: String,
    /// Whether the system has finished starting.
    pub system_is_ready: bool,
    /// The seconds since the machine has booted.
    pub uptime: Option<u64>,
}

/// An application of the system, such as `incus`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Application {
    /// Whether the application's seed has been fully applied.
    pub initialized: bool,
    pub version: String,
}

/// A network interface that IncusOS manages.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Interface {
    #[serde(skip)]
    pub name: String,
    /// `interface`, `bond`, `vlan` or `wireguard`.
    pub r#type: String,
    /// The IP addresses, without prefix lengths.
    #[serde(deserialize_with = "null_as_empty")]
    pub addresses: Vec<String>,
    /// `management`, `cluster`, `instances` or `storage`.
    #[serde(deserialize_with = "null_as_empty")]
    pub roles: Vec<String>,
    /// Whether IncusOS drops outgoing frames that don't have the interface's own MAC address.
    #[serde(skip)]
    pub has_strict_hwaddr: bool,
}

impl Interface {
    /// Returns the name of the kernel's device that has the addresses. IncusOS turns each NIC and bond into a bridge,
    /// and puts the addresses on a veth device of that bridge.
    pub fn device(&self) -> String {
        match self.r#type.as_str() {
            "vlan" | "wireguard" => self.name.clone(),
            _ => format!("_v{}", self.name),
        }
    }
}

/// The response also has private keys and passwords, which this type doesn't read.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Network {
    #[serde(deserialize_with = "null_as_empty")]
    config: NetworkConfig,
    #[serde(deserialize_with = "null_as_empty")]
    state: NetworkState,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct NetworkConfig {
    #[serde(deserialize_with = "null_as_empty")]
    interfaces: Vec<InterfaceConfig>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct InterfaceConfig {
    name: String,
    strict_hwaddr: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct NetworkState {
    #[serde(deserialize_with = "null_as_empty")]
    interfaces: BTreeMap<String, Interface>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Root {
    #[serde(deserialize_with = "null_as_empty")]
    environment: Environment,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Stateful {
    #[serde(deserialize_with = "null_as_empty")]
    state: Application,
}

/// Reads the basic facts about the system; `None` if it is not IncusOS.
pub fn environment() -> Request<Option<Environment>> {
    get("", "reading the description of IncusOS", |reply| {
        let root: Option<Root> = unless_another_system(envelope::metadata(reply))?;
        Ok(root.map(|root| root.environment))
    })
}

/// Lists the names of the applications; `None` if the system is not IncusOS.
pub fn applications() -> Request<Option<Vec<String>>> {
    let doing = "listing the applications of IncusOS";
    get("/applications", doing, |reply| {
        unless_another_system(envelope::names(reply))
    })
}

/// Reads an application; `None` if there is none of that name, or the system is not IncusOS.
pub fn application(name: &str) -> Request<Option<Application>> {
    let path = format!("/applications/{}", escape(name));
    let doing = format!("reading application {name} of IncusOS");
    get(&path, &doing, |reply| {
        let read: Option<Stateful> = unless_another_system(envelope::metadata(reply))?;
        Ok(read.map(|read| read.state))
    })
}

/// Lists the network interfaces; `None` if the system is not IncusOS. There, Incus itself lists only the interfaces
/// with the role `instances`.
pub fn interfaces() -> Request<Option<Vec<Interface>>> {
    let doing = "reading the network of IncusOS";
    get("/system/network", doing, |reply| {
        let network: Option<Network> = unless_another_system(envelope::metadata(reply))?;
        Ok(network.map(|Network { config, state }| {
            let named = |(name, interface)| Interface {
                has_strict_hwaddr: config
                    .interfaces
                    .iter()
                    .any(|one| one.name == name && one.strict_hwaddr),
                name,
                ..interface
            };
            state.interfaces.into_iter().map(named).collect()
        }))
    })
}

/// Reads a section such as `update`, with its `config` and `state`; `None` if the system is not IncusOS. The sections
/// `network` and `security` have private keys and passwords.
pub fn system(section: &str) -> Request<Option<serde_json::Value>> {
    get(
        &format!("/system/{}", escape(section)),
        &format!("reading the {section} settings of IncusOS"),
        |reply| unless_another_system(envelope::metadata(reply)),
    )
}

/// Replaces the whole `config` of a section.
pub fn replace_system(section: &str, config: &serde_json::Value) -> Request<()> {
    let doing = format!("changing the {section} settings of IncusOS");
    // IncusOS waits up to 30 seconds for its network.
    Request::put(
        format!("/os/1.0/system/{}", escape(section)),
        doing,
        envelope::nothing,
    )
    .json(serde_json::json!({ "config": config }))
    .with_timeout(core::time::Duration::from_secs(90))
}

/// Reboots the machine. IncusOS answers at once.
pub fn reboot() -> Request<()> {
    Request::post(
        "/os/1.0/system/:reboot".to_owned(),
        "rebooting IncusOS",
        envelope::nothing,
    )
}

/// Shuts the machine down. IncusOS answers at once.
pub fn power_off() -> Request<()> {
    Request::post(
        "/os/1.0/system/:poweroff".to_owned(),
        "powering IncusOS off",
        envelope::nothing,
    )
}

/// Restarts an application. IncusOS answers at once, and restarts it a second later. Instances keep running.
pub fn restart_application(name: &str) -> Request<()> {
    Request::post(
        format!("/os/1.0/applications/{}/:restart", escape(name)),
        format!("restarting application {name} of IncusOS"),
        envelope::nothing,
    )
}

/// Tells IncusOS that its recovery keys are saved. It forgets that when it makes a new key.
pub fn confirm_recovery_keys() -> Request<()> {
    Request::post(
        "/os/1.0/system/security/:retrieved".to_owned(),
        "confirming the recovery keys of IncusOS",
        envelope::nothing,
    )
}

fn get<T>(path: &str, doing: &str, read: Read<T>) -> Request<T> {
    Request::get(format!("/os/1.0{path}"), doing, read)
}

fn unless_another_system<T>(read: Result<T, ResponseError>) -> Result<Option<T>, ResponseError> {
    match read {
        Ok(read) => Ok(Some(read)),
        Err(ResponseError::Refused { code: 404, .. }) => Ok(None),
        // Incus 7 returns 400 if the host doesn't run IncusOS. Only the message tells that from other bad requests.
        Err(ResponseError::Refused { code: 400, message }) if message.contains("IncusOS") => {
            Ok(None)
        }
        Err(other) => Err(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::envelope::tests::reply;

    #[test]
    fn an_application_says_whether_its_seed_was_applied() {
        let request = application("incus");
        assert_eq!(request.to_string(), "GET /os/1.0/applications/incus");
        let initialized = |body: &str| {
            let read = (request.read)(&reply(200, body)).expect("an application");
            read.map(|application| application.initialized)
        };
        let body = r#"{"type":"sync","metadata":{"config":{},"state":{"initialized":true,"version":"7.1"}}}"#;
        assert_eq!(initialized(body), Some(true));
        let early = r#"{"type":"sync","metadata":{"state":{"initialized":false}}}"#;
        assert_eq!(initialized(early), Some(false));
        assert_eq!(
            initialized(r#"{"type":"sync","metadata":{"state":null}}"#),
            Some(false)
        );
    }

    #[test]
    fn another_system_is_no_error() {
        let answer = |code: u16, text: &str| {
            let body = format!(r#"{{"type":"error","error":"{text}","error_code":{code}}}"#);
            reply(code, &body)
        };
        for (code, text) in [(404, "Not Found"), (400, "System isn't running IncusOS")] {
            let reply = answer(code, text);
            assert_eq!((environment().read)(&reply).expect(text), None);
            assert_eq!((application("incus").read)(&reply).expect(text), None);
            assert_eq!((applications().read)(&reply).expect(text), None);
        }
        for (code, text) in [(400, "Bad request"), (403, "not authorized"), (500, "no")] {
            let read = (application("incus").read)(&answer(code, text));
            assert!(matches!(read, Err(ResponseError::Refused { .. })), "{text}");
        }
    }

    #[test]
    fn the_addresses_of_a_nic_are_on_its_veth_and_those_of_a_vlan_are_not() {
        let body = r#"{"type":"sync","metadata":{"config":{"interfaces":[{"name":"uplink","strict_hwaddr":true}]},
            "state":{"interfaces":{"uplink":{"type":"interface","addresses":["192.0.2.7"],"roles":["management"]},
            "iot":{"type":"vlan","addresses":null}}}}}"#;
        let read = (interfaces().read)(&reply(200, body)).expect("a network");
        let found = read.iter().flatten();
        let found: Vec<_> = found
            .map(|one| (one.device(), one.has_strict_hwaddr))
            .collect();
        assert_eq!(
            found,
            [("iot".to_owned(), false), ("_vuplink".to_owned(), true)]
        );
    }

    #[test]
    fn the_system_is_read() {
        assert_eq!(environment().to_string(), "GET /os/1.0");
        assert_eq!(applications().to_string(), "GET /os/1.0/applications");
        let body = r#"{"type":"sync","metadata":{"environment":{"hostname":"m1","os_name":"IncusOS",
            "os_version":"202610","system_is_ready":true}}}"#;
        let system = (environment().read)(&reply(200, body)).expect("a system");
        assert!(system.is_some_and(|system| system.system_is_ready));
        let body = r#"{"type":"sync","metadata":["/1.0/applications/incus"]}"#;
        let names = (applications().read)(&reply(200, body)).expect("applications");
        assert_eq!(names, Some(vec!["incus".to_owned()]));
    }
}
