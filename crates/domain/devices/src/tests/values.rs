//! Validation, stored forms, and the checks of an upgrade.

use domain_spec::app::declared::{Declared, DeclaredImage, DeclaredService, SpecError};
use domain_spec::value::given::Given;
use domain_spec::value::given::Given::Known;

use super::*;
use crate::config::check_url;
use crate::declared::{DeclaredApp, DeclaredContainer, DeclaredPlacement};
use crate::image::{AgentImage, ImageName};
use crate::status::{Condition, Phase};
use crate::upgrade::{Stage, Upgrade, UpgradeRecord, check_architecture};

fn agent(tag: &str) -> Result<AgentImage, crate::image::ParseError> {
    format!("registry.lan:5000/agent{tag}@sha256:{}", "ab".repeat(32)).parse()
}

/// If this test fails, an upgrade of the agent would replace every container.
#[test]
fn the_hash_of_a_container_never_changes() {
    let file =
        json!({ "source": { "secret": "KEY" }, "mode": 384, "owner": { "uid": 1, "gid": 2 } });
    let mut stored = spec_json(&[("web", "1", 8080)]);
    for (name, value) in [
        ("environment", json!({ "A": "b" })),
        (
            "process",
            json!({ "command": ["c"], "entrypoint": ["e"], "user": { "uid": 3 }, "working_dir": "/w", "stop_signal": 2 }),
        ),
        ("volumes", json!({ "data": "/data" })),
        (
            "mounts",
            json!({ "m": { "source": "/s", "path": "/p", "read_only": true } }),
        ),
        ("files", json!({ "/key": file })),
        ("secrets", json!({ "KEY": "k" })),
        ("secrets_version", json!(1)),
    ] {
        stored["containers"]["web"][name] = value;
    }
    assert_eq!(
        AppSpec::parse(&stored).expect("a spec").containers["web"].hash(),
        "e46bbee3aa94bbba245a81993981b0f3"
    );
}

#[test]
fn all_issues_of_an_app_are_reported_at_their_container() {
    let container = |reference: &str, port: &str| {
        let image = Known(DeclaredImage {
            reference: Known(reference.to_owned()),
            ..DeclaredImage::default()
        });
        let service = Known(DeclaredService {
            ports: Known(vec![Known(port.to_owned())]),
            ..DeclaredService::default()
        });
        Known(DeclaredContainer {
            attributes: Declared {
                image,
                service,
                ..Declared::default()
            },
            secrets: Some([].into()),
        })
    };
    let issues = |device: Given<String>, containers: [_; 2]| {
        let placement = Known(DeclaredPlacement {
            device,
            labels: Given::Absent,
        });
        let containers = Known(
            ["a", "b"]
                .map(str::to_owned)
                .into_iter()
                .zip(containers)
                .collect(),
        );
        match (DeclaredApp {
            name: Known("web".to_owned()),
            placement,
            containers,
        })
        .read()
        {
            Err(SpecError::Refused(issues)) => {
                Vec::from_iter(issues.iter().map(ToString::to_string)).join("\n")
            }
            _ => String::new(),
        }
    };
    let told = issues(
        Given::Absent,
        [
            container("me:hunter2@host/web", "80"),
            container("web", "0"),
        ],
    );
    for part in [
        "placement: Set exactly one",
        "containers[\"a\"].image.reference: ",
        "containers[\"b\"].service.ports[0]: ",
    ] {
        assert!(told.contains(part) && !told.contains("hunter2"), "{told}");
    }
    assert!(
        issues(
            Given::Unknown,
            [container("web", "80"), container("web", "80:81")]
        )
        .contains("port 80/tcp is declared twice")
    );
    assert_eq!(
        issues(
            Given::Unknown,
            [container("web", "80"), container("web", "80/udp")]
        ),
        ""
    );
}

#[test]
fn an_image_gets_its_registry_and_survives_storing() {
    for (written, stored) in [
        ("postgres", "docker.io/library/postgres:latest"),
        ("http://nas:5000/a/b:1", "http://nas:5000/a/b:1"),
    ] {
        let image: ImageName = written.parse().expect("an image");
        assert_eq!(String::from(image.clone()), stored);
        assert_eq!(stored.parse(), Ok(image));
    }
}

#[test]
fn the_image_of_an_agent_needs_a_version_and_a_digest() {
    assert_eq!(
        agent(":v0.2.0").map(|image| image.version).as_deref(),
        Ok("0.2.0")
    );
    assert!(
        agent("").is_err()
            && agent(":latest").is_err()
            && "agent:0.2.0".parse::<AgentImage>().is_err()
    );
    assert!("agent:1@sha256:../../etc".parse::<AgentImage>().is_err());
}

#[test]
fn a_url_with_a_login_or_another_scheme_is_refused() {
    for (url, is_valid) in [
        ("tls://nats.lan", true),
        ("nats://[fd00::1]:4222", true),
        ("tls://me:pw@host", false),
        ("https://host", false),
        ("tls://host:99999", false),
    ] {
        assert_eq!(check_url(url).is_ok(), is_valid, "{url}");
    }
}

#[test]
fn a_failed_upgrade_is_repeated_only_in_another_attempt() {
    let upgrade = |attempt| Upgrade {
        image: agent(":1").expect("an image"),
        attempt,
    };
    let mut record = UpgradeRecord {
        active: None,
        last: Some((upgrade(1), Stage::Switching)),
    };
    record.finish(Err("not ready".to_owned()));
    assert_eq!(
        record
            .condition(&upgrade(1))
            .map(|condition| condition.phase),
        Some(Phase::Failed)
    );
    assert_eq!(record.condition(&upgrade(2)), None);
    record.last = Some((upgrade(2), Stage::Switching));
    record.finish(Ok(()));
    assert_eq!(record.condition(&upgrade(3)), Some(Condition::SERVING));
}

#[test]
fn a_program_for_another_architecture_is_refused() {
    let program = [b"\x7fELF".as_slice(), &[0; 14], &[183, 0]].concat();
    assert_eq!(check_architecture(&program, "aarch64"), Ok(()));
    assert!(check_architecture(&program, "x86_64").is_err());
}
