//! Tests the preflight checks of container settings against the server, the project and the members.

use domain_spec::app::{Extension, File, FileSource, Mode, Mount, Owner};
use domain_spec::image::ImageConfig;

use super::*;

fn postgres() -> AppSpec {
    AppSpec {
        image: "postgres:17".parse().expect("a reference"),
        ..exclusive(1)
    }
}

fn with_mount(mut spec: AppSpec, same_everywhere: bool) -> AppSpec {
    let mount = Mount {
        source: domain_spec::app::MountSource::Folder("/srv".to_owned()),
        path: "/srv".to_owned(),
        read_only: false,
        shift: true,
        same_everywhere,
    };
    spec.mounts.insert("srv".to_owned(), mount);
    spec
}

#[test]
fn unsupported_setting_reports_current_and_required_version() {
    let (mut spec, mut facts) = (postgres(), facts());
    spec.workload.process.user = "1".parse().ok();
    facts.server.version = "6.9".to_owned();
    expect(
        &spec,
        &facts,
        &["workload.user: Incus 6.9 doesn't support `workload.user`. Upgrade to Incus 6.11"],
    );
    facts
        .server
        .extensions
        .insert(Extension::OCI_PROCESS.name.to_owned());
    expect(&spec, &facts, &[]);
}

#[test]
fn an_empty_command_needs_an_entrypoint_in_the_image() {
    let (mut spec, mut facts) = (postgres(), facts());
    facts
        .server
        .extensions
        .insert(Extension::OCI_PROCESS.name.to_owned());
    spec.workload.process.command = Some(Vec::new());
    expect(
        &spec,
        &facts,
        &["workload.command: The workload has no program"],
    );
    spec.image.config = Some(ImageConfig {
        entrypoint: vec!["run".to_owned()],
        ..ImageConfig::default()
    });
    expect(&spec, &facts, &[]);
}

#[test]
fn a_restricted_project_refuses_only_declared_settings_that_need_raw_lxc() {
    let (mut spec, mut facts) = (postgres(), facts());
    facts.project_config = Some(device(&[("restricted", "true")]));
    let file = File {
        reload: None,
        write_once: false,
        source: FileSource::Text(String::new()),
        mode: Mode(0o644),
        owner: Owner::ROOT,
    };
    let data = Volume::local("/data");
    spec.volumes.insert("data".to_owned(), data);
    spec.files.insert("/run/key".to_owned(), file.clone());
    expect(&spec, &facts, &[]);
    spec.files.insert("/data/conf".to_owned(), file);
    spec.workload.process.stop_signal = "INT".parse().ok();
    expect(
        &spec,
        &facts,
        &[
            "workload.stop_signal: The project",
            "files[\"/data/conf\"]: The project",
        ],
    );
}

#[test]
fn a_mount_in_a_cluster_needs_a_member_that_exists() {
    let mut facts = facts();
    facts.server.is_clustered = true;
    let on = |member| AppSpec {
        placement: Some(Placement::on_member(member)),
        ..with_mount(postgres(), false)
    };
    expect(
        &with_mount(postgres(), false),
        &facts,
        &["mounts[\"srv\"]: An app with a mount needs a member"],
    );
    expect(&with_mount(postgres(), true), &facts, &[]);
    expect(&on("n2"), &facts, &[]);
    expect(
        &on("n9"),
        &facts,
        &["placement.member: The member \"n9\" does not exist"],
    );
}

#[test]
fn probes_mounts_on_every_eligible_member() {
    let observation = of_app(
        "web",
        &[],
        &members(&["n1", "n2"]),
        &RolloutRecord::default(),
    );
    let asked = |spec: &AppSpec| -> Vec<String> {
        let probes = mounts::probes(spec, &facts(), &observation);
        probes
            .into_iter()
            .filter_map(|probe| probe.member)
            .collect()
    };
    let mut spec = with_mount(postgres(), true);
    assert_eq!(asked(&spec), ["n1", "n2"]);
    spec.placement = Some(Placement::on_member("n2"));
    assert_eq!(asked(&spec), ["n2"]);
}

#[test]
fn a_share_needs_raw_lxc_and_no_folder_of_a_member() {
    let (spec, mut facts, mut issues) = (postgres().with_share(), facts(), Vec::new());
    assert_eq!(mounts::probes(&spec, &facts, &Observation::default()), []);
    facts.project_config = Some(device(&[("restricted", "true")]));
    crate::preflight::features::check_low_level(&spec, &facts, &mut issues);
    assert!(
        matches!(&issues[..], [one] if one.detail.starts_with("A share needs")),
        "{issues:?}"
    );
}
