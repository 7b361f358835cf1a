//! The attribute `os` of `homelab_cluster_member`.

use domain_machines::install::seed::DeclaredProxy;
use domain_machines::member::declared::os::DeclaredOs;
use domain_machines::member::observation::Member;
use reconcile::member::ClusterSnapshot;
use tfplugin::{Attribute, Diagnostic, Type, Value};

use crate::given::{fields, given, text};
use crate::resources::seed;

pub(super) fn attribute() -> Attribute {
    let text =
        |name: &str, description: &str| Attribute::string(name).optional().describe(description);
    let syslog = [
        Attribute::string("address")
            .required()
            .describe("The receiver as `ip:port`. An empty value turns syslog off."),
        text("protocol", "`udp` (the default), `tcp`, `tls` or `dtls`."),
        text(
            "log_format",
            "`rfc5424` (the default), `rfc5425` or `rfc3164`.",
        ),
    ];
    let time = [
        text("timezone", "The time zone, such as `Europe/Vienna`."),
        Attribute::list("ntp_servers", Type::String)
            .optional()
            .describe("The names or addresses of NTP servers."),
    ];
    let proxy = [
        Attribute::string("host")
            .required()
            .describe("The proxy as `host:port`. An empty value removes the proxy."),
        Attribute::bool("use_tls")
            .optional()
            .describe("Whether IncusOS connects to the proxy over TLS; false if unset."),
        text("username", "The user name, if the proxy requires a login."),
        text("password_wo", "The password for `username`.").write_only(),
        Attribute::number("password_wo_version")
            .optional()
            .describe("Raise this number when the password changes."),
        Attribute::list("no_proxy", Type::String)
            .optional()
            .describe("Hosts that IncusOS connects to without the proxy."),
    ];
    let update = [
        text("channel", "The release channel, such as `stable`."),
        Attribute::bool("auto_reboot").optional().describe(
            "Whether IncusOS reboots by itself after an update. Keep it off in a cluster.",
        ),
        text(
            "check_frequency",
            "The time between two checks, such as `6h`, or `never`.",
        ),
        Attribute::nested_list("maintenance_windows", seed::schema::window_attributes())
            .optional()
            .describe(
                "The times at which IncusOS may install updates. An empty list means any time.",
            ),
    ];
    Attribute::single("os", [
        Attribute::single("syslog", syslog).optional().describe("Where IncusOS sends its journal."),
        Attribute::single("time", time).optional().describe("The time zone and time servers. A change restarts the machine's network."),
        Attribute::single("proxy", proxy).optional().describe("The HTTP proxy for updates. A change restarts the machine's network."),
        Attribute::single("update", update).optional().describe("When and how IncusOS updates itself."),
    ])
    .optional()
    .describe("Settings of IncusOS. The provider doesn't change those that you leave out. `missing` shows their drift.")
}

pub(super) fn declared(os: &Value) -> DeclaredOs {
    DeclaredOs {
        proxy: given(os.attr("proxy"), |proxy| DeclaredProxy {
            password: text(proxy.attr("password_wo")),
            ..fields(proxy)
        }),
        ..fields(os)
    }
}

pub(super) fn has_new_password(prior: &Value, planned: &Value) -> bool {
    let version = |member: &Value| {
        member
            .attr("os")
            .attr("proxy")
            .attr("password_wo_version")
            .clone()
    };
    version(prior) != version(planned)
}

pub(super) fn auto_reboot_warning(member: &Member, view: &ClusterSnapshot) -> Option<Diagnostic> {
    (member.server.as_ref()?.os.reboots_by_itself() && view.members.len() > 1).then(|| {
        Diagnostic::warning(format!("Member {} reboots by itself after an update", member.name)).detail(
            "IncusOS machines don't take turns, even with different windows, so all members may be off together. Set \
             `os.update.auto_reboot = false` on the member, and `reboot_members = true` on the agent app.",
        )
    })
}
