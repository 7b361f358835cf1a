//! Tests the drift and the validation of `os`.

use domain_fleet::member::os::{OsSettings, Section};
use domain_spec::value::given::Given;
use serde_json::{Value, json};

use crate::install::seed::{DeclaredProxy, DeclaredTime, DeclaredUpdate};
use crate::member::declared::os::{DeclaredOs, DeclaredSyslog};
use crate::member::observation::{Member, MemberServer};

fn known(text: &str) -> Given<String> {
    Given::Known(text.to_owned())
}

fn declared(password: Given<String>) -> OsSettings {
    let os = DeclaredOs {
        time: Given::Known(DeclaredTime {
            timezone: known("Europe/Vienna"),
            ..DeclaredTime::default()
        }),
        proxy: Given::Known(DeclaredProxy {
            host: known("proxy.example.net:3128"),
            username: known("me"),
            password,
            ..DeclaredProxy::default()
        }),
        update: Given::Known(DeclaredUpdate {
            maintenance_windows: Given::Known(Vec::new()),
            ..DeclaredUpdate::default()
        }),
        ..DeclaredOs::default()
    };
    let mut issues = Vec::new();
    let settings = os.read(&mut issues).expect("settings");
    assert_eq!(issues, []);
    settings
}

fn missing(wanted: &OsSettings, network: &Value) -> Vec<String> {
    let mut server = MemberServer {
        incusos: true,
        ..MemberServer::default()
    };
    server.os.read(Section::Network, network);
    server
        .os
        .read(Section::Update, &json!({ "channel": "stable" }));
    let mut gaps = Vec::new();
    crate::member::drift::os::differences(
        wanted,
        &Member {
            server: Some(server),
            ..Member::default()
        },
        &mut gaps,
    );
    gaps.into_iter().map(|gap| gap.description).collect()
}

#[test]
fn a_write_ends_the_drift_and_keeps_the_other_values() {
    let wanted = declared(known("hunter2"));
    let mut network = json!({ "interfaces": [{ "name": "uplink" }], "time": { "ntp_servers": ["ntp.example.net"] } });
    assert_eq!(missing(&wanted, &network).len(), 2);
    wanted.write(Section::Network, &mut network);
    assert_eq!(missing(&wanted, &network), [""; 0]);
    assert_eq!(network["interfaces"][0]["name"], "uplink");
    assert_eq!(
        network["time"],
        json!({ "ntp_servers": ["ntp.example.net"], "timezone": "Europe/Vienna" })
    );
}

#[test]
fn only_an_apply_compares_the_password_and_nothing_prints_it() {
    let mut network = json!({});
    declared(known("hunter2")).write(Section::Network, &mut network);
    assert_eq!(missing(&declared(Given::Absent), &network), [""; 0]);
    let changed = declared(known("hunter3"));
    let shown = format!("{:?} {changed:?}", missing(&changed, &network));
    assert!(
        shown.contains("os.proxy") && !shown.contains("hunter"),
        "{shown}"
    );
}

#[test]
fn invalid_settings_are_refused_together() {
    let os = DeclaredOs {
        syslog: Given::Known(DeclaredSyslog {
            address: known("10.0.0.1:514\nProtocol=x"),
            protocol: known("relp"),
            ..DeclaredSyslog::default()
        }),
        time: Given::Known(DeclaredTime {
            timezone: known("Vienna"),
            ..DeclaredTime::default()
        }),
        ..DeclaredOs::default()
    };
    let mut issues = Vec::new();
    os.read(&mut issues);
    assert_eq!(issues.len(), 3, "{issues:#?}");
}
