//! Converts a `homelab_seed` configuration to the domain's [`Declared`].

use domain_machines::install::seed::{
    Declared, DeclaredProxy, DeclaredTailscale, DeclaredTime, DeclaredUpdate, DeclaredWindow,
    DeclaredWireguard,
};
use domain_spec::value::given::Given;
use tfplugin::Value;

use crate::given::{flag, given, line, list, text, texts, whole};
use crate::resources::instance;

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
        machine: instance::model(config.attr("machine")),
        break_glass_certificate: text(config.attr("break_glass_certificate")),
        joiner_certificate: text(config.attr("joiner_certificate")),
        wireguard: given(config.attr("wireguard"), wireguard),
        applications: given(config.attr("applications"), list),
        update: given(config.attr("update"), update),
        time: given(config.attr("time"), time),
        proxy: given(config.attr("proxy"), proxy),
        tailscale: given(config.attr("tailscale"), tailscale),
        extra_files: given(config.attr("extra_files"), texts),
        incusos_release: line(config.attr("incusos_release")),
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

pub(crate) fn update(value: &Value) -> DeclaredUpdate {
    let windows = |list: &Value| list.as_list().into_iter().flatten().map(window).collect();
    DeclaredUpdate {
        channel: text(value.attr("channel")),
        auto_reboot: flag(value.attr("auto_reboot")),
        check_frequency: text(value.attr("check_frequency")),
        maintenance_windows: given(value.attr("maintenance_windows"), windows),
    }
}

fn window(value: &Value) -> DeclaredWindow {
    DeclaredWindow {
        start_day_of_week: text(value.attr("start_day_of_week")),
        start_hour: whole(value.attr("start_hour")),
        start_minute: whole(value.attr("start_minute")),
        end_day_of_week: text(value.attr("end_day_of_week")),
        end_hour: whole(value.attr("end_hour")),
        end_minute: whole(value.attr("end_minute")),
    }
}

pub(crate) fn time(value: &Value) -> DeclaredTime {
    DeclaredTime {
        timezone: line(value.attr("timezone")),
        ntp_servers: given(value.attr("ntp_servers"), list),
    }
}

pub(crate) fn proxy(value: &Value) -> DeclaredProxy {
    DeclaredProxy {
        host: line(value.attr("host")),
        use_tls: flag(value.attr("use_tls")),
        username: line(value.attr("username")),
        password: line(value.attr("password")),
        no_proxy: given(value.attr("no_proxy"), list),
    }
}

fn tailscale(value: &Value) -> DeclaredTailscale {
    DeclaredTailscale {
        enabled: flag(value.attr("enabled")),
        login_server: line(value.attr("login_server")),
        auth_key: line(value.attr("auth_key")),
        accept_routes: flag(value.attr("accept_routes")),
        accept_dns: flag(value.attr("accept_dns")),
        advertised_routes: given(value.attr("advertised_routes"), list),
        advertise_exit_node: flag(value.attr("advertise_exit_node")),
        exit_node: text(value.attr("exit_node")),
        exit_node_allow_lan_access: flag(value.attr("exit_node_allow_lan_access")),
        serve_enabled: flag(value.attr("serve_enabled")),
        serve_port: whole(value.attr("serve_port")),
        serve_service: text(value.attr("serve_service")),
        port: whole(value.attr("port")),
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
