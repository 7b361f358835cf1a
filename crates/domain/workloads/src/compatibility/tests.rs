//! Tests which agents are too old for which settings.

use domain_fleet::observation::{Member, MemberStatus};
use domain_spec::app::Replicas;
use domain_spec::app::place::Place;
use domain_spec::image::{Image, ImageReference};

use super::*;

const OLD: &str = "homelab-agent/0.1.0";

fn seen(image: &str, status: Status, member: MemberStatus) -> Observation {
    let agent = Workload {
        image: image.to_owned(),
        status,
        ..Workload::running("agent-m1-g0", Place::Machine("m1".to_owned()), Some("m1"))
    };
    Observation {
        workloads: vec![agent],
        members: vec![Member::with_status("m1", member)],
        ..Observation::default()
    }
}

fn running(image: &str) -> Observation {
    seen(image, Status::Running, MemberStatus::Online)
}

fn agent_app(alias: &str) -> AppSpec {
    let image = Image::local(ImageReference::Alias(alias.to_owned()));
    AppSpec::new("agent", AppType::Agent, Replicas::PerNode, image)
}

#[test]
fn an_agent_needs_the_version_of_the_newest_setting() {
    let files = Settings::from([("files", "0.2.0")]);
    let both = Settings::from([("files", "0.2.0"), ("later", "0.10.0")]);
    for (settings, image, written, is_outdated) in [
        (&Settings::new(), OLD, None, false),
        (&files, OLD, None, true),
        (&files, "homelab-agent/0.2.0", None, false),
        (&files, "homelab-agent/0.2.0-rc1", None, true),
        (&both, "homelab-agent/0.9.0", None, true),
        (&both, "homelab-agent/0.10.0", None, false),
        (&files, "mine/v1", None, true),
        (&files, "mine/v1", Some("0.2.0"), false),
        (&both, "mine/v1", Some("0.2.0"), true),
    ] {
        let mut seen = running(image);
        let written = written.map(|version| ("agent-m1-g0".to_owned(), version.to_owned()));
        seen.agent_versions.extend(written);
        let found = OutdatedAgents::find(settings, &seen);
        assert_eq!(found.is_some(), is_outdated, "{settings:?} {seen:?}");
    }
}

#[test]
fn only_agents_that_run_or_can_start_count() {
    let files = Settings::from([("files", "0.2.0")]);
    for (status, member, counts) in [
        (Status::Stopped, MemberStatus::Online, true),
        (Status::Running, MemberStatus::Evacuated, true),
        (Status::Evacuated, MemberStatus::Evacuated, false),
        (Status::Unknown, MemberStatus::Online, false),
        (Status::Lost, MemberStatus::Offline, false),
    ] {
        let seen = seen(OLD, status, member);
        let found = OutdatedAgents::find(&files, &seen);
        assert_eq!(found.is_some(), counts, "{status:?} {member:?}");
    }
}

#[test]
fn only_settings_newer_than_the_published_ones_are_required() {
    let declared = Settings::from([("mounts", "0.2.0"), ("later", "0.3.0")]);
    assert_eq!(added(declared.clone(), &Settings::new()), declared);
    assert_eq!(
        added(declared, &Settings::from([("files", "0.2.0")])),
        Settings::from([("later", "0.3.0")])
    );
}

#[test]
fn the_error_names_the_settings_the_agents_and_the_fix() {
    let settings = Settings::from([("files", "0.2.0"), ("workload.later", "0.3.0")]);
    let refusal = |image: &str| {
        let seen = running(image);
        let outdated = OutdatedAgents::find(&settings, &seen).expect("an old agent");
        outdated
            .issue(
                &domain_fleet::unit::Unit::App("web".to_owned()),
                &agent_app(image),
            )
            .to_string()
    };
    for (image, text) in [
        (OLD, "files: The agents are too old for app web"),
        (OLD, "version 0.3.0 to read `files`, `workload.later`."),
        (OLD, "agent-m1-g0 on m1 (0.1.0)"),
        (OLD, "without `-target`"),
        ("homelab-agent/0.2.0", "workload: The agents"),
        ("homelab-agent/0.2.0", "to read `workload.later`."),
        ("mine/v1", "declares its own `image`"),
    ] {
        assert!(refusal(image).contains(text), "{}", refusal(image));
    }
}
