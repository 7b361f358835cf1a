//! Tests which agents are too old for a change.

use domain_fleet::observation::{Member, MemberStatus};
use domain_spec::app::place::Place;
use domain_spec::app::{AppType, Replicas};
use domain_spec::image::{Image, ImageReference};

use super::*;

const OLD: &str = "homelab-agent/0.3.0";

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
fn an_agent_is_outdated_if_its_image_or_its_config_names_an_older_version() {
    for (needed, image, written, is_outdated) in [
        (OLDEST_AGENT, OLD, None, true),
        (OLDEST_AGENT, "homelab-agent/0.4.0", None, false),
        (OLDEST_AGENT, "homelab-agent/0.4.0-rc1", None, true),
        ("0.10.0", "homelab-agent/0.9.0", None, true),
        ("0.10.0", "homelab-agent/0.10.0", None, false),
        (OLDEST_AGENT, "mine/v1", Some("0.3.0"), true),
        (OLDEST_AGENT, "mine/v1", Some("0.4.0"), false),
        (OLDEST_AGENT, "mine/v1", None, false),
        (HEALTH_FLAGS, "mine/v1", None, true),
    ] {
        let mut seen = running(image);
        let written = written.map(|version| ("agent-m1-g0".to_owned(), version.to_owned()));
        seen.agent_versions.extend(written);
        let found = OutdatedAgents::find(needed, &seen);
        assert_eq!(found.is_some(), is_outdated, "{needed} {seen:?}");
    }
}

#[test]
fn only_agents_that_run_or_can_start_count() {
    for (status, member, counts) in [
        (Status::Stopped, MemberStatus::Online, true),
        (Status::Running, MemberStatus::Evacuated, true),
        (Status::Evacuated, MemberStatus::Evacuated, false),
        (Status::Unknown, MemberStatus::Online, false),
        (Status::Lost, MemberStatus::Offline, false),
    ] {
        let seen = seen(OLD, status, member);
        let found = OutdatedAgents::find(OLDEST_AGENT, &seen);
        assert_eq!(found.is_some(), counts, "{status:?} {member:?}");
    }
}

#[test]
fn the_error_names_the_version_the_agents_and_the_fix() {
    let refusal = |image: &str| {
        let seen = running(image);
        let outdated = OutdatedAgents::find(HEALTH_FLAGS, &seen).expect("an old agent");
        outdated
            .issue(
                &domain_fleet::unit::Unit::App("web".to_owned()),
                &agent_app(image),
            )
            .to_string()
    };
    for (image, text) in [
        (OLD, "The agents are too old for app web"),
        (OLD, "version 0.5.0 or later."),
        (OLD, "agent-m1-g0 on m1 (0.3.0)"),
        (OLD, "without `-target`"),
        ("mine/v1", "declares its own `image`"),
    ] {
        assert!(refusal(image).contains(text), "{}", refusal(image));
    }
}
