//! Validates a seed's HTTP proxy. IncusOS downloads Incus through it, so a wrong proxy leaves the machine without
//! Incus.

use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step};

use super::wireguard::is_host_and_port;
use super::{attribute_path, missing};
use crate::install::seed::declared::DeclaredProxy;
use crate::install::seed::secret::quoted;

pub(super) fn check(proxy: &DeclaredProxy, issues: &mut Vec<Issue>) {
    match &proxy.host {
        Given::Absent => issues.push(missing(
            &["proxy", "host"],
            "host for its proxy",
            "host:port, such as \"proxy.example.net:3128\".",
        )),
        Given::Known(host) if !is_host_and_port(host) => issues.push(Issue::new(
            attribute_path(&["proxy", "host"]),
            "The host of the proxy is not valid",
            format!(
                "The host is {}. Expected host:port without http://, such as \"proxy.example.net:3128\".",
                quoted(host)
            ),
        )),
        _ => {}
    }
    if proxy.username == Given::Absent && proxy.password.known().is_some() {
        issues.push(missing(
            &["proxy", "username"],
            "user name for its proxy",
            "a user name, because proxy.password is set. Set both, or neither.",
        ));
    }
    for (index, host) in proxy.no_proxy.known().into_iter().flatten().enumerate() {
        let seen = match host {
            Given::Unknown => continue,
            Given::Known(host)
                if !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_graphic()) =>
            {
                continue;
            }
            Given::Known(host) => quoted(host),
            Given::Absent => "null".to_owned(),
        };
        let mut path = attribute_path(&["proxy", "no_proxy"]);
        path.push(Step::Index(index));
        issues.push(Issue::new(
            path,
            "A host in proxy.no_proxy is not valid",
            format!(
                "The no_proxy entry is {seen}. Expected a name or an address, such as \"*.example.net\"."
            ),
        ));
    }
}
