//! Validates a seed's Tailscale settings. IncusOS would only log a mistake, on a machine that may then be unreachable.

use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step};
use ipnet::IpNet;

use super::attribute_path;
use crate::install::seed::declared::DeclaredTailscale;
use crate::install::seed::release::Release;
use crate::install::seed::secret::quoted;

const INCUS_PORT: u64 = 8443;

pub(super) fn check(
    tailscale: &DeclaredTailscale,
    release: Option<Release>,
    issues: &mut Vec<Issue>,
) {
    let mut refuse = |name: &'static str, summary: &str, detail: String| {
        issues.push(Issue::new(
            attribute_path(&["tailscale", name]),
            summary,
            detail,
        ));
    };
    if let Given::Known(key) = &tailscale.auth_key
        && (key.is_empty() || !key.bytes().all(|byte| byte.is_ascii_graphic()))
    {
        refuse(
            "auth_key",
            "The auth key of Tailscale is not valid",
            "The value is empty, or contains spaces or line breaks. It is secret, so it is not repeated here. \
             Expected only the key. If the key comes from a file, use trimspace(file(…))."
                .to_owned(),
        );
    }
    if let Given::Known(server) = &tailscale.login_server
        && !is_url(server)
    {
        refuse(
            "login_server",
            "The login server of Tailscale is not valid",
            format!(
                "login_server is {}. Expected a URL such as \"https://login.example.net\".",
                quoted(server)
            ),
        );
    }
    for (name, given) in [
        ("exit_node", &tailscale.exit_node),
        ("serve_service", &tailscale.serve_service),
    ] {
        if let Given::Known(text) = given
            && (text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_graphic()))
        {
            refuse(
                name,
                "A name on the tailnet is not valid",
                format!("{name} is {}. Expected one word.", quoted(text)),
            );
        }
    }
    check_exit(tailscale, &mut refuse);
    check_ports(tailscale, release, &mut refuse);
    check_routes(tailscale, issues);
}

fn is_url(text: &str) -> bool {
    let rest = text
        .strip_prefix("https://")
        .or_else(|| text.strip_prefix("http://"));
    rest.is_some_and(|rest| {
        !rest.is_empty()
            && !rest.starts_with(['/', ':'])
            && rest.bytes().all(|byte| byte.is_ascii_graphic())
    })
}

fn check_exit(tailscale: &DeclaredTailscale, refuse: &mut impl FnMut(&'static str, &str, String)) {
    if tailscale.exit_node.known().is_some() && tailscale.advertise_exit_node == Given::Known(true)
    {
        refuse(
            "exit_node",
            "A machine can't both use and be an exit node",
            "exit_node is set and advertise_exit_node is true, and Tailscale refuses both at once. Remove one of them."
                .to_owned(),
        );
    }
    if tailscale.exit_node == Given::Absent
        && tailscale.exit_node_allow_lan_access == Given::Known(true)
    {
        refuse(
            "exit_node_allow_lan_access",
            "exit_node_allow_lan_access needs an exit node",
            "exit_node_allow_lan_access is true and exit_node is not set, which Tailscale refuses. Set exit_node, or \
             remove exit_node_allow_lan_access."
                .to_owned(),
        );
    }
}

fn check_ports(
    tailscale: &DeclaredTailscale,
    release: Option<Release>,
    refuse: &mut impl FnMut(&'static str, &str, String),
) {
    for (name, given) in [
        ("serve_port", &tailscale.serve_port),
        ("port", &tailscale.port),
    ] {
        if let Given::Known(port) = given
            && !(1..=65535).contains(port)
        {
            refuse(
                name,
                "A port of Tailscale is not valid",
                format!("It is {port}. Expected 1 to 65535."),
            );
        }
    }
    if tailscale.serve_port == Given::Known(INCUS_PORT) {
        refuse(
            "serve_port",
            "tailscale.serve_port conflicts with the port of Incus",
            format!(
                "serve_port is {INCUS_PORT}, but Incus listens on that port. Expected another port, such as 443."
            ),
        );
    }
    if let (Given::Known(_), Some(release)) = (&tailscale.port, release)
        && release < Release::Newest
    {
        refuse(
            "port",
            "This release of IncusOS does not know the setting tailscale.port",
            format!(
                "This seed is rendered for release {release}. Expected incusos_release to be {} or later. To keep the \
                 older release, remove port.",
                Release::Newest
            ),
        );
    }
}

fn check_routes(tailscale: &DeclaredTailscale, issues: &mut Vec<Issue>) {
    let routes = tailscale.advertised_routes.known().into_iter().flatten();
    for (index, given) in routes.enumerate() {
        let (what, reason) = match given {
            Given::Unknown => continue,
            Given::Absent => ("null".to_owned(), "has no value"),
            Given::Known(text) => match check_route(text) {
                Ok(()) => continue,
                Err(reason) => (quoted(text), reason),
            },
        };
        let mut path = attribute_path(&["tailscale", "advertised_routes"]);
        path.push(Step::Index(index));
        issues.push(Issue::new(
            path,
            "A route for the tailnet is not valid",
            format!(
                "The route is {what}: it {reason}. Expected a CIDR such as \"192.168.1.0/24\"."
            ),
        ));
    }
}

fn check_route(text: &str) -> Result<(), &'static str> {
    let (address, prefix) = text.split_once('/').ok_or("has no prefix length")?;
    let length = prefix.parse::<u32>().ok();
    let length = length.filter(|length| length.to_string() == prefix);
    let length = length.ok_or("has a prefix length that is not a number")?;
    let address = address.parse().or(Err("has no address before the slash"))?;
    match u8::try_from(length).map(|length| IpNet::new(address, length)) {
        Ok(Ok(route)) if route == route.trunc() => Ok(()),
        Ok(Ok(_)) => Err("has host bits set"),
        _ => Err("has a prefix length that is too long"),
    }
}
