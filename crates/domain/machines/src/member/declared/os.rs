//! Validates a member's attribute `os`, which holds IncusOS settings. The time, proxy and update settings have the same
//! rules as in a seed, the files that IncusOS reads at first boot.

use std::collections::BTreeMap;

use domain_fleet::member::os::OsSettings;
use domain_spec::value::duration;
use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::install::seed::files::{proxy, update};
use crate::install::seed::{DeclaredProxy, DeclaredTime, DeclaredUpdate, check};

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredOs {
    pub syslog: Given<DeclaredSyslog>,
    pub time: Given<DeclaredTime>,
    #[serde(skip)]
    pub proxy: Given<DeclaredProxy>,
    pub update: Given<DeclaredUpdate>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredSyslog {
    /// `ip:port`, or empty to send no logs.
    pub address: Given<String>,
    pub protocol: Given<String>,
    pub log_format: Given<String>,
}

impl DeclaredOs {
    /// Returns `None` if a value is unknown.
    pub(crate) fn read(&self, issues: &mut Vec<Issue>) -> Option<OsSettings> {
        // An empty host removes the proxy.
        let has_no_proxy = self
            .proxy
            .known()
            .is_some_and(|proxy| proxy.host.known().is_some_and(String::is_empty));
        let mut found = check::check_settings(
            self.time.known(),
            self.proxy.known().filter(|_| !has_no_proxy),
            self.update.known(),
        );
        found.extend(
            self.syslog
                .known()
                .into_iter()
                .flat_map(DeclaredSyslog::check),
        );
        issues.extend(found.into_iter().map(|mut issue| {
            issue.path.insert(0, Step::Attribute("os"));
            issue
        }));
        let mut values = BTreeMap::new();
        let mut set = |name: &str, value: Option<Value>| {
            values.extend(value.map(|value| (name.to_owned(), value)))
        };
        set("syslog", self.syslog.optional(DeclaredSyslog::render)?);
        set(
            "proxy",
            self.proxy.optional(|proxy| {
                if has_no_proxy {
                    Some(Value::Null)
                } else {
                    proxy::proxy_json(proxy)
                }
            })?,
        );
        if let Some(time) = self.time.optional(Some)? {
            set("time.timezone", text(&time.timezone)?);
            set(
                "time.ntp_servers",
                time.ntp_servers
                    .optional(|servers| servers.iter().map(|one| one.known().cloned()).collect())?,
            );
        }
        if let Some(update) = self.update.optional(Some)? {
            set("update.channel", text(&update.channel)?);
            set(
                "update.auto_reboot",
                update.auto_reboot.optional(|flag| Some(json!(flag)))?,
            );
            set(
                "update.check_frequency",
                update
                    .check_frequency
                    .optional(|text| Some(json!(duration::for_go(text))))?,
            );
            set(
                "update.maintenance_windows",
                update
                    .maintenance_windows
                    .optional(|windows| windows.iter().map(update::window_json).collect())?,
            );
        }
        Some(OsSettings::new(values))
    }
}

fn text(given: &Given<String>) -> Option<Option<Value>> {
    given.optional(|text| Some(json!(text)))
}

impl DeclaredSyslog {
    /// Validates the syslog settings, because IncusOS writes them into a configuration file without checking them.
    fn check(&self) -> Vec<Issue> {
        let mut issues = Vec::new();
        let mut check = |name: &'static str,
                         given: &Given<String>,
                         is_valid: &dyn Fn(&str) -> bool,
                         expected: &str| {
            if let Some(text) = given.known().filter(|text| !is_valid(text)) {
                issues.push(Issue::new(
                    [Step::Attribute("syslog"), Step::Attribute(name)],
                    format!("The {name} of syslog is not valid"),
                    format!("It is {text:?}. Expected {expected}."),
                ));
            }
        };
        let is_address =
            |text: &str| text.is_empty() || text.parse::<std::net::SocketAddr>().is_ok();
        check(
            "address",
            &self.address,
            &is_address,
            "an IP address with a port, such as \"192.168.1.10:514\", or \"\" to send no logs",
        );
        for (name, given, words) in [
            (
                "protocol",
                &self.protocol,
                &["udp", "tcp", "tls", "dtls"][..],
            ),
            (
                "log_format",
                &self.log_format,
                &["rfc5424", "rfc5425", "rfc3164"],
            ),
        ] {
            check(
                name,
                given,
                &|text| words.contains(&text),
                &format!("one of {}", words.join(", ")),
            );
        }
        issues
    }

    fn render(&self) -> Option<Value> {
        let or_empty = |given| Some(text(given)?.unwrap_or_else(|| json!("")));
        Some(
            json!({ "address": or_empty(&self.address)?, "protocol": or_empty(&self.protocol)?, "log_format": or_empty(&self.log_format)? }),
        )
    }
}
