//! Converts a `homelab_seed` configuration to the domain's [`Declared`].

use domain_machines::install::seed::{Declared, DeclaredWireguard};
use domain_spec::value::given::Given;
use tfplugin::Value;

use crate::given::{fields, given, line, text, whole};

const LONG_TERM_INCUS: &str = "incus-lts-7.0";

/// Returns `config` with its default applications. A seed that has the monthly Incus keeps it.
pub(super) fn with_defaults(config: &Value, prior: &Value) -> Value {
    let mut filled = config.clone();
    if config.attr("applications").is_null() {
        let file = prior.attr("files").attr("applications.json").as_str();
        let is_monthly = file.is_some_and(|file| !file.contains(LONG_TERM_INCUS));
        let incus = if is_monthly { "incus" } else { LONG_TERM_INCUS };
        filled.set_attr("applications", Value::List(vec![incus.into()]));
    }
    filled
}

pub(super) fn declared(config: &Value) -> Declared {
    Declared {
        wireguard: given(config.attr("wireguard"), wireguard),
        ..fields(config)
    }
}

fn wireguard(value: &Value) -> DeclaredWireguard {
    let hub = value.attr("hub");
    DeclaredWireguard {
        cidr: text(value.attr("network").attr("cidr")),
        address: line(value.attr("address")),
        endpoint: line(hub.attr("endpoint")),
        public_key: line(hub.attr("public_key")),
        keepalive: whole(value.attr("keepalive")),
    }
}

/// Returns the machine's name for messages, or a placeholder while it is unknown.
pub(super) fn machine_name(config: &Value) -> &str {
    let name = config.attr("machine").attr("name");
    name.as_str().unwrap_or("(not known yet)")
}

/// Whether the seed is known to hold secrets.
pub(super) fn holds_secrets(seed: &Declared) -> bool {
    seed.wireguard.is_set()
        || matches!(&seed.tailscale, Given::Known(tailscale) if tailscale.auth_key.is_set())
        || matches!(&seed.proxy, Given::Known(proxy) if proxy.password.is_set())
        || seed.extra_files.is_set()
}
