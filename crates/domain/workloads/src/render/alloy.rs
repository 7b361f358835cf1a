//! Renders the Grafana Alloy configuration and certificates for an app of type `alloy`.
//!
//! ```text
//! this machine's Incus, /1.0/metrics ──> prometheus.scrape ──────────────> prometheus.remote_write, each destination
//! syslog and Loki pushes that come in ─> loki.source.syslog, .api ───────> loki.write, each destination
//! ```
//!
//! The configuration holds no passwords: Alloy reads them from its environment. This module doesn't configure the
//! senders of logs.

use core::net::Ipv4Addr;
use std::collections::BTreeMap;

use domain_spec::app::place::Place;
use domain_spec::app::secret::{METRICS_FILES, Secret, SecretMap};
use domain_spec::app::{AppSpec, Destination};
use domain_spec::value::certificate;

use super::river::{block, list, quote, set};
use super::{File, RenderContext, Rendered};

/// The path at which the official Alloy image reads its configuration.
const CONFIGURATION: &str = "/etc/alloy/config.alloy";

/// The certificate against which Alloy verifies the machine's Incus.
const SERVER_CERTIFICATE: &str = "/etc/alloy/incus.crt";

/// The paths of the client certificate and key for metrics, in the order of [`METRICS_FILES`].
const CREDENTIALS: [&str; 2] = ["/etc/alloy/metrics.crt", "/etc/alloy/metrics.key"];

/// Only root may read the files, because they include a private key.
const MODE: u32 = 0o600;

/// The name of the proxy device through which Alloy reaches its host's Incus API, and the device's listen address in
/// the container. The device is needed because a container on a macvlan, for example, can't reach its host.
const DEVICE: &str = "homelab-incus";
const PROXY_LISTEN: &str = "127.0.0.1:8443";

/// The usual ports of syslog and of Loki.
const SYSLOG: &str = "0.0.0.0:514";
const LOKI_PORT: u16 = 3100;

/// The flag of `alloy run` that turns off the usage reports to Grafana.
const DISABLE_REPORTING: &str = "--disable-reporting";

/// The Incus API of one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Api {
    /// The listen address on the machine, as `host:port`.
    pub address: String,
    /// The server certificate, in PEM form.
    pub certificate: String,
    /// The TLS server name that Alloy expects. `None` if the certificate is valid for 127.0.0.1 or contains no name.
    pub server_name: Option<String>,
}

impl Api {
    pub fn new(address: String, certificate: String) -> Self {
        let server_name = certificate::tls_server_name(&certificate, Ipv4Addr::LOCALHOST);
        Self {
            address,
            certificate,
            server_name,
        }
    }
}

/// Adds Alloy's configuration, its certificates and the proxy device for Incus metrics.
pub(super) fn collector(
    rendered: &mut Rendered,
    spec: &AppSpec,
    place: &Place,
    render_context: &RenderContext,
) {
    let named = render_context.secrets.for_place(place);
    let machine = place.key();
    let api = render_context
        .apis
        .get(&machine)
        .filter(|_| has_metrics_destination(spec));
    let credentials: Vec<File> = METRICS_FILES
        .iter()
        .zip(CREDENTIALS)
        .filter_map(|(name, path)| Some(file(path, named.get(*name)?.clone())))
        .collect();
    let has_credentials = credentials.len() == CREDENTIALS.len();
    let text = configuration(spec, &machine, api, has_credentials);
    rendered
        .files
        .0
        .push(file(CONFIGURATION, Secret::new(text)));
    if let Some(api) = api {
        let certificate = Secret::new(api.certificate.clone());
        rendered.files.0.push(file(SERVER_CERTIFICATE, certificate));
        rendered.devices.insert(DEVICE.to_owned(), proxy(api));
        rendered.files.0.extend(credentials);
    }
}

/// Returns the secrets that Alloy gets as environment variables: all except the metrics certificate and key.
pub(super) fn variables(mut named: SecretMap) -> SecretMap {
    named.retain(|name, _| !METRICS_FILES.contains(&name.as_str()));
    named
}

/// Appends the flag that turns the usage reports off. Returns `None` if the command line has that flag already, with any
/// value. Also returns `None` if it doesn't call `run`, because a wrapper script may refuse the flag.
pub(super) fn without_reporting(mut arguments: Vec<String>) -> Option<Vec<String>> {
    let has = |name| {
        arguments
            .iter()
            .any(|word| word.split('=').next() == Some(name))
    };
    if !has("run") || has(DISABLE_REPORTING) {
        return None;
    }
    arguments.push(DISABLE_REPORTING.to_owned());
    Some(arguments)
}

fn file(path: &str, content: Secret) -> File {
    File {
        path: path.to_owned(),
        mode: MODE,
        owner: domain_spec::app::Owner::ROOT,
        content: content.expose().into(),
    }
}

/// Returns a proxy device from the container to the machine's Incus API. It opens no port on the host.
fn proxy(api: &Api) -> BTreeMap<String, String> {
    [
        ("type", "proxy".to_owned()),
        ("bind", "instance".to_owned()),
        ("listen", format!("tcp:{PROXY_LISTEN}")),
        ("connect", format!("tcp:{}", api.address)),
    ]
    .map(|(key, value)| (key.to_owned(), value))
    .into()
}

fn has_metrics_destination(spec: &AppSpec) -> bool {
    let mut all = spec.destinations.values();
    all.any(|destination| destination.prometheus_url.is_some())
}

/// Returns the text of `config.alloy`.
fn configuration(
    spec: &AppSpec,
    machine: &str,
    api: Option<&Api>,
    has_credentials: bool,
) -> String {
    let receivers = |kind: &str, takes: fn(&Destination) -> Option<&String>| -> Vec<String> {
        let taking = spec
            .destinations
            .iter()
            .filter(|(_, one)| takes(one).is_some());
        taking
            .map(|(name, _)| format!("{kind}.{}.receiver", label(name)))
            .collect()
    };
    let logs = receivers("loki.write", |one| one.loki_url.as_ref());
    let metrics = receivers("prometheus.remote_write", |one| one.prometheus_url.as_ref());
    let mut blocks =
        vec!["// Made by homelab; the next generation has a file of its own.".to_owned()];
    if !logs.is_empty() {
        blocks.push(block("logging", &[set("write_to", &list(&logs))]));
        blocks.push(syslog(&logs));
        blocks.push(relabel());
        blocks.push(loki_api(&logs));
    }
    if let (Some(api), false) = (api, metrics.is_empty()) {
        blocks.push(scrape(machine, api, has_credentials, &metrics));
    }
    for (name, destination) in &spec.destinations {
        if let Some(url) = &destination.loki_url {
            blocks.push(write("loki.write", name, url, destination, machine));
        }
        if let Some(url) = &destination.prometheus_url {
            blocks.push(write(
                "prometheus.remote_write",
                name,
                url,
                destination,
                machine,
            ));
        }
    }
    blocks.join("\n\n") + "\n"
}

/// Returns the block that scrapes the machine's Incus with a metrics-only client certificate.
fn scrape(machine: &str, api: &Api, has_credentials: bool, to: &[String]) -> String {
    let target = format!(
        "{{ \"__address__\" = {}, \"instance\" = {} }}",
        quote(PROXY_LISTEN),
        quote(machine)
    );
    let mut tls = vec![set("ca_file", &quote(SERVER_CERTIFICATE))];
    tls.extend(
        api.server_name
            .iter()
            .map(|name| set("server_name", &quote(name))),
    );
    if has_credentials {
        let [certificate, key] = CREDENTIALS;
        tls.push(set("cert_file", &quote(certificate)));
        tls.push(set("key_file", &quote(key)));
    }
    block(
        "prometheus.scrape \"incus\"",
        &[
            set("job_name", &quote("incus")),
            set("targets", &list(&[target])),
            set("scheme", &quote("https")),
            set("metrics_path", &quote("/1.0/metrics")),
            set("forward_to", &list(to)),
            block("tls_config", &tls),
        ],
    )
}

/// Returns the block that receives syslog, such as the journal of IncusOS. Alloy drops the sender's host name unless
/// relabel rules keep it. A line without a host name gets the name of the collector's machine.
fn syslog(to: &[String]) -> String {
    let listener = |protocol: &str| {
        let labels = format!("{{ job = {} }}", quote("syslog"));
        block(
            "listener",
            &[
                set("address", &quote(SYSLOG)),
                set("protocol", &quote(protocol)),
                set("labels", &labels),
            ],
        )
    };
    block(
        "loki.source.syslog \"syslog\"",
        &[
            listener("udp"),
            listener("tcp"),
            set("relabel_rules", "loki.relabel.syslog.rules"),
            set("forward_to", &list(to)),
        ],
    )
}

/// Returns the rules that map syslog fields to labels. They shorten `a.example.net` to `a`, and keep an IP address
/// whole.
fn relabel() -> String {
    let rule = |from: &str, regex: &str, to: &str| {
        block(
            "rule",
            &[
                set("source_labels", &list(&[quote(from)])),
                set("regex", &quote(regex)),
                set("replacement", &quote("${1}${2}")),
                set("target_label", &quote(to)),
            ],
        )
    };
    block(
        "loki.relabel \"syslog\"",
        &[
            rule(
                "__syslog_message_hostname",
                r"([A-Za-z][A-Za-z0-9-]*)\..*|(.+)",
                "machine",
            ),
            rule("__syslog_message_app_name", "(.+)", "program"),
            rule("__syslog_message_severity", "(.+)", "severity"),
            set("forward_to", &list(&[])),
        ],
    )
}

/// Returns the block that accepts Loki pushes, so that Incus can send its events to the collector.
fn loki_api(to: &[String]) -> String {
    let http = [
        set("listen_address", &quote("0.0.0.0")),
        set("listen_port", &LOKI_PORT.to_string()),
    ];
    block(
        "loki.source.api \"loki\"",
        &[block("http", &http), set("forward_to", &list(to))],
    )
}

/// Returns the block that sends logs or metrics to one destination.
fn write(kind: &str, name: &str, url: &str, destination: &Destination, machine: &str) -> String {
    let mut endpoint = vec![set("url", &quote(url))];
    if let (Some(username), Some(secret)) = (&destination.username, &destination.password_secret) {
        let password = format!("sys.env({})", quote(secret));
        endpoint.push(block(
            "basic_auth",
            &[
                set("username", &quote(username)),
                set("password", &password),
            ],
        ));
    }
    let labels = format!("{{ machine = {} }}", quote(machine));
    block(
        &format!("{kind} {}", quote(&label(name))),
        &[
            block("endpoint", &endpoint),
            set("external_labels", &labels),
        ],
    )
}

/// Returns the block label of a destination. The prefix avoids Alloy's reserved words.
fn label(destination: &str) -> String {
    format!("to_{destination}")
}
