//! The schema of `homelab_seed`.

use std::collections::BTreeMap;

use domain_spec::value::certificate;
use media::Recipient;
use tfplugin::{Attribute, Schema, Type, Value};

use crate::given::{same_line, validate_whole};
use crate::resources::instance;

/// The computed attributes that derive from the machine's keys.
pub(super) const KEY_ATTRIBUTES: [&str; 4] = [
    "wireguard_public_key",
    "hub_peer",
    "metrics_certificate",
    "metrics_key",
];

pub(super) fn schema() -> Schema {
    Schema::new(
        0,
            "Renders the install seed of a machine: files that tell IncusOS at its first start which disk to use, \
             which address the machine has, which certificates to trust, and whether it starts a cluster or joins one. \
             Rendering needs no network, and the plan refuses whatever IncusOS would refuse.\n\nA seed contains \
             secrets, such as the machine's private WireGuard key. The provider makes the keys once and keeps them in \
             the state, so keep the state in an encrypted backend. `homelabctl image write` writes the seed to a USB \
             stick; see the guide \"Install IncusOS\".",
        )
    .attributes(inputs().into_iter().chain(options()).chain(outputs()))
}

fn inputs() -> [Attribute; 4] {
    [
        Attribute::single("machine", instance::declared_attributes())
            .required()
            .describe(
                "The machine to install, usually a reference such as `homelab_instance.NAME`. If you rename the \
                 machine, OpenTofu replaces the seed, and the new one gets new keys.",
            ),
        Attribute::string("break_glass_certificate").required().same_meaning(same_certificate).describe(
            "Your own client certificate in PEM form, usually `file(\"break-glass.crt\")`. The machine trusts it, and \
             so does Operations Center or Migration Manager if you install one of them. Create the certificate with \
             `homelabctl cert new`.",
        ),
        Attribute::string("joiner_certificate").optional().same_meaning(same_certificate).describe(
            "The certificate, in PEM form, of the client that joins the machine to the cluster. Required if the \
             machine's role is `join`, and not allowed otherwise. It must differ from `break_glass_certificate`.",
        ),
        Attribute::single("wireguard", wireguard_attributes())
            .optional()
            .describe(
                "A WireGuard tunnel through which you manage the machine from elsewhere. Cluster members don't use it \
                 among themselves.",
            ),
    ]
}

fn wireguard_attributes() -> [Attribute; 4] {
    let network = [Attribute::string("cidr")
        .required()
        .describe("The WireGuard subnet, such as `10.100.0.0/24`. The hub has its first address.")];
    let hub = [
        Attribute::string("endpoint").required().same_meaning(same_line).describe(
            "The hub's address as `host:port`. An installed machine keeps this value, so use a DNS name.",
        ),
        Attribute::string("public_key").required().same_meaning(same_line).describe(
            "The hub's public key, as `wg pubkey` prints it. If it changes, you have to install every machine again.",
        ),
    ];
    [
        Attribute::single("network", network)
            .required()
            .describe("The WireGuard network, usually a reference to a `homelab_network` of the kind `overlay`."),
        Attribute::string("address").required().describe(
            "The machine's address in the overlay, usually `homelab_network.NAME.assignments[each.key]`.",
        ),
        Attribute::single("hub", hub)
            .required()
            .describe(
                "The WireGuard server that the machine connects to. Add this seed's `hub_peer` to the server's \
                 configuration.",
            ),
        Attribute::number("keepalive")
            .optional()
            .validate(validate_whole)
            .describe(
                "The interval in seconds of WireGuard's keepalive packets, which keep the tunnel open through NAT; 25 \
                 if unset. 0 turns them off.",
            ),
    ]
}

fn options() -> [Attribute; 11] {
    [
        Attribute::list("applications", Type::String).optional().describe(
            "What IncusOS downloads and installs at its first start; `[\"incus-lts-7.0\"]` for a new seed. `incus` is the monthly \
             release, which is untested and has no way back. All members need the same one. A GPU needs `gpu-support` too.",
        ),
        Attribute::single("update", update_attributes())
            .optional()
            .describe("When and how IncusOS updates itself; the defaults of IncusOS if unset."),
        Attribute::single("time", time_attributes())
            .optional()
            .describe("The machine's time zone and time servers."),
        Attribute::single("proxy", proxy_attributes())
            .optional()
            .describe("The HTTP proxy through which IncusOS downloads updates and applications; none if unset."),
        Attribute::single("tailscale", tailscale_attributes())
            .optional()
            .describe("Joins the machine to a Tailscale network."),
        Attribute::map("extra_files", Type::String).optional().same_meaning(same_files).sensitive().describe(
            "Additional seed files. Each key is a file name without extension (`kernel`, `provider`, `security`, \
             `services`, …), and each value is the content as JSON, usually from `jsonencode`. The provider refuses \
             fields that the release of IncusOS doesn't know.",
        ),
        Attribute::string("incusos_release").optional().describe(
            "The IncusOS release on the install medium, such as `202610010000`. Set it if you use settings that older \
             releases don't know.",
        ),
        Attribute::single("output", output_attributes())
            .optional()
            .describe(
                "The file that the provider writes the seed to, readable only by you. If the file is missing, the next \
                 apply writes it again with the same keys. A destroy deletes it. Without `output` the seed is only in \
                 the state.",
            ),
        Attribute::list("encrypt_to", Type::String).optional().same_meaning(same_recipients).describe(
            "The age recipients (`age1…`) that can decrypt the `output` file. An element can also be the content of a \
             recipients file, such as `file(\"recipients.txt\")`. If unset, `output` is not encrypted, and the apply refuses a \
             seed with secrets. `[]` allows plain text for any seed.",
        ),
        Attribute::string("rotate")
            .optional()
            .describe(
                "Any text. Changing it generates new keys for the machine. You must then give the new `hub_peer` to \
                 the WireGuard hub, and the new `metrics_key` and its certificate to your collector. An installed \
                 machine can't take a new WireGuard key.",
            ),
        Attribute::string("rotate_metrics").optional().describe(
            "Any text. Changing it generates a new `metrics_certificate` and `metrics_key`, and keeps the WireGuard key.",
        ),
    ]
}

fn output_attributes() -> [Attribute; 2] {
    [
        Attribute::string("path")
            .required()
            .describe("The path of the file. The provider creates missing folders."),
        Attribute::string("format").required().describe(
            "The file format: `tar` for `homelabctl image write`, or `seed-data-img` or `seed-data-iso` for a volume \
             that you attach beside an unchanged install medium.",
        ),
    ]
}

pub(crate) fn window_attributes() -> [Attribute; 6] {
    let day = |name: &str| {
        Attribute::string(name)
            .optional()
            .describe("The day of the week, from `Sunday` to `Saturday`. Set both the start and the end day, or \
                neither for a daily window.")
    };
    let number = |name: &str, range: &str| {
        Attribute::number(name)
            .optional()
            .validate(validate_whole)
            .describe(format!("{range}; 0 if unset."))
    };
    [
        day("start_day_of_week"),
        number(
            "start_hour",
            "The hour at which the window starts, from 0 to 23",
        ),
        number(
            "start_minute",
            "The minute at which the window starts, from 0 to 59",
        ),
        day("end_day_of_week"),
        number(
            "end_hour",
            "The hour at which the window ends, from 0 to 23",
        ),
        number(
            "end_minute",
            "The minute at which the window ends, from 0 to 59",
        ),
    ]
}

fn update_attributes() -> [Attribute; 4] {
    let windows = window_attributes();
    [
        Attribute::string("channel")
            .optional()
            .describe("The update channel, such as `stable`."),
        Attribute::bool("auto_reboot")
            .optional()
            .describe(
                "Whether the machine restarts by itself after an update. Leave it off in a cluster, because the machines \
                 don't take turns.",
            ),
        Attribute::string("check_frequency")
            .optional()
            .describe("How often IncusOS looks for updates, such as `6h` or `3h30m`, or `never`."),
        Attribute::nested_list("maintenance_windows", windows)
            .optional()
            .describe(
                "When the machine may update, in the time zone of `time`; at any time if unset. A window without days \
                 applies every day, and may span midnight.",
            ),
    ]
}

fn proxy_attributes() -> [Attribute; 5] {
    [
        Attribute::string("host")
            .required()
            .describe("The proxy as `host:port`, such as `proxy.example.net:3128`."),
        Attribute::bool("use_tls")
            .optional()
            .describe("Whether IncusOS connects to the proxy over TLS; false if unset."),
        Attribute::string("username")
            .optional()
            .describe("The user name, if the proxy requires a login."),
        Attribute::string("password")
            .optional()
            .sensitive()
            .same_meaning(same_line)
            .describe("The password for `username`."),
        Attribute::list("no_proxy", Type::String)
            .optional()
            .describe("Hosts that IncusOS connects to without the proxy, such as `*.example.net`."),
    ]
}

fn time_attributes() -> [Attribute; 2] {
    [
        Attribute::string("timezone").optional().describe(
            "The time zone, such as `Europe/Vienna`; `UTC` if unset. The times in `maintenance_windows` use this zone.",
        ),
        Attribute::list("ntp_servers", Type::String)
            .optional()
            .describe("The names or addresses of NTP servers. If unset, IncusOS uses its default servers."),
    ]
}

fn tailscale_attributes() -> [Attribute; 13] {
    [
        Attribute::bool("enabled")
            .optional()
            .describe("Whether Tailscale runs; true if unset."),
        Attribute::string("login_server")
            .optional()
            .describe("The URL of your control server, if you don't use Tailscale's own."),
        Attribute::string("auth_key")
            .optional()
            .same_meaning(same_line)
            .sensitive()
            .describe("The Tailscale auth key. Without it the machine never joins the tailnet."),
        Attribute::bool("accept_routes")
            .optional()
            .describe("Whether the machine uses routes that other nodes advertise."),
        Attribute::bool("accept_dns")
            .optional()
            .describe("Whether the machine uses the DNS servers of the tailnet."),
        Attribute::list("advertised_routes", Type::String)
            .optional()
            .describe("Networks that other nodes reach through this machine, such as `192.168.1.0/24`."),
        Attribute::bool("advertise_exit_node")
            .optional()
            .describe("Whether other nodes can reach the internet through this machine."),
        Attribute::string("exit_node")
            .optional()
            .describe("The node through which this machine reaches the internet."),
        Attribute::bool("exit_node_allow_lan_access")
            .optional()
            .describe("Whether the machine can still reach its own network when it uses an exit node."),
        Attribute::bool("serve_enabled")
            .optional()
            .describe("Whether Tailscale Serve exposes the Incus API on the tailnet."),
        Attribute::number("serve_port")
            .optional()
            .validate(validate_whole)
            .describe("The port on which Tailscale Serve exposes the Incus API. It can't be 8443, which Incus uses."),
        Attribute::string("serve_service")
            .optional()
            .describe("The name of the Tailscale service, such as `svc:incus`."),
        Attribute::number("port")
            .optional()
            .validate(validate_whole)
            .describe("The UDP port that Tailscale listens on. It needs `incusos_release` 202610161222 or later."),
    ]
}

fn outputs() -> [Attribute; 7] {
    [
        Attribute::map("files", Type::String)
            .computed()
            .sensitive()
            .describe("The seed files by name, such as `install.json`."),
        Attribute::map("sha256", Type::String).computed().describe(
            "The SHA-256 checksum of each file, so that the plan shows which files change. A machine that is already \
             installed doesn't read the files again.",
        ),
        Attribute::bool("written").computed().describe("Whether the file in `output` exists; null without `output`."),
        Attribute::string("wireguard_public_key")
            .computed()
            .describe("The machine's WireGuard public key."),
        Attribute::string("hub_peer").computed().describe(
            "The machine's `[Peer]` section for the WireGuard configuration of the hub.",
        ),
        Attribute::string("metrics_certificate").computed().describe(
            "A certificate, in PEM form, that can read the machine's metrics and nothing else.",
        ),
        Attribute::string("metrics_key")
            .computed()
            .sensitive()
            .describe("The private key of `metrics_certificate`, in PEM form."),
    ]
}

/// Whether two PEM texts hold the same certificate, ignoring line endings and leading text.
fn same_certificate(one: &Value, other: &Value) -> bool {
    matches!((one.as_str(), other.as_str()), (Some(one), Some(other)) if certificate::is_same(one, other))
}

/// Whether two `extra_files` maps hold the same JSON. The seed reformats the JSON, so formatting doesn't matter.
fn same_files(one: &Value, other: &Value) -> bool {
    let files = |value: &Value| -> Option<BTreeMap<String, serde_json::Value>> {
        let file = |(name, text): (&String, &Value)| {
            let text = text.as_str()?.trim_start_matches('\u{feff}');
            Some((name.clone(), serde_json::from_str(text).ok()?))
        };
        value.as_map()?.iter().map(file).collect()
    };
    files(one).is_some() && files(one) == files(other)
}

fn same_recipients(one: &Value, other: &Value) -> bool {
    let recipients = |value: &Value| -> Option<Vec<String>> {
        let texts = value
            .as_list()?
            .iter()
            .map(|text| Recipient::parse_all(text.as_str()?).ok());
        let all: Option<Vec<Vec<Recipient>>> = texts.collect();
        let mut names: Vec<String> = all?.iter().flatten().map(Recipient::to_string).collect();
        names.sort_unstable();
        Some(names)
    };
    recipients(one).is_some() && recipients(one) == recipients(other)
}
