//! Tests of the decisions of a migration.

use domain_fleet::store::Fleet;
use domain_spec::value::moment::Moment;

use super::*;

const DIGEST: &str = "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/// A Docker host, and the conversion of its projects.
#[derive(Default)]
struct Host {
    record: Record,
    containers: Vec<Container>,
}

impl Host {
    /// Adds a running container `PROJECT-SERVICE` without a conversion. Each source is mounted at its own path.
    fn run(&mut self, name: &str, sources: &[&str]) -> &mut Container {
        let (project, service) = name.split_once('-').expect("a dash");
        let mount = |source: &&str| Mount {
            target: (*source).to_owned(),
            source: (*source).to_owned(),
            kind: MountKind::Bind,
            is_writable: true,
        };
        self.containers.push_mut(Container {
            id: name.to_owned(),
            name: name.to_owned(),
            service: Some(ServiceName {
                project: project.to_owned(),
                service: service.to_owned(),
            }),
            is_running: true,
            restart_policy: "always".to_owned(),
            image: Some("web:1".to_owned()),
            mounts: sources.iter().map(mount).collect(),
            ..Container::default()
        })
    }

    /// Like `run`, with a conversion in which each source becomes a volume of that name.
    fn convert(&mut self, name: &str, sources: &[&str]) -> &mut Container {
        let (project, service) = name.split_once('-').expect("a dash");
        let volume = |source: &&str| Volume {
            target: (*source).to_owned(),
            name: (*source).to_owned(),
            subpath: None,
        };
        let converted = self.record.projects.entry(project.to_owned()).or_default();
        converted.services.push(Service {
            service: service.to_owned(),
            name: name.to_owned(),
            stack: Some(project.to_owned()),
            image: "web:1".to_owned(),
            volumes: sources.iter().map(volume).collect(),
            ..Service::default()
        });
        self.run(name, sources)
    }

    fn project(&mut self, name: &str) -> &mut Project {
        self.record.projects.get_mut(name).expect("a project")
    }

    fn groups(&self) -> Vec<Group> {
        Group::all(&self.record.projects, &self.containers)
    }

    fn obstacles_with(&self, is_member: bool, mounts: &[String], hcl: &str) -> String {
        let surroundings = Surroundings {
            record: &self.record,
            fleet: &Fleet::default(),
            containers: &self.containers,
            is_member,
            mounts,
            hcl,
        };
        surroundings.obstacles(&self.groups()[0]).join("\n")
    }

    fn obstacles(&self) -> String {
        self.obstacles_with(true, &[], "")
    }
}

fn names(groups: &[Group]) -> String {
    Vec::from_iter(groups.iter().map(|group| group.names().join("+"))).join(" ")
}

#[test]
fn projects_that_share_data_a_stack_or_a_network_namespace_are_one_group() {
    let mut host = Host::default();
    host.convert("a-reader", &["/library/complete"]);
    host.convert("b-alone", &["/library2"]);
    host.convert("c-writer", &["/library"]);
    host.convert("d-vpn", &[]);
    host.convert("e-client", &[]).network_owner = Some("d-vpn".to_owned());
    host.convert("f-joint", &[]);
    host.project("f").services[0].stack = Some("d".to_owned());
    assert_eq!(names(&host.groups()), "b a+c d+e+f");
    host.project("c").phase = Phase::Moved;
    assert_eq!(names(&host.groups()), "a b c d+e+f");
}

#[test]
fn groups_on_one_network_move_at_the_same_time() {
    let mut host = Host::default();
    for (name, network) in [("a-broker", "iot"), ("b-web", "b"), ("c-log", "iot")] {
        host.convert(name, &[]).networks.insert(network.to_owned());
    }
    let waves = Vec::from_iter(waves(host.groups()).iter().map(|wave| names(wave)));
    assert_eq!(waves, ["b", "a c"]);
    let lost = lost_names(&host.groups()[..2], &[&host.containers[2]]);
    assert_eq!(lost.len(), 1, "{lost:?}");
    assert!(lost[0].contains("c-log (with Docker) and of a-broker (on"));
}

#[test]
fn each_file_is_copied_once() {
    let mut host = Host::default();
    host.convert("a-all", &["/lib"]);
    host.convert("a-part", &["/lib/x", "/other/y", "/named"])
        .mounts[2]
        .kind = MountKind::NamedVolume;
    let volumes = &mut host.project("a").services[1].volumes;
    for (volume, (name, subpath)) in volumes
        .iter_mut()
        .zip([("/lib", "x"), ("o", "y"), ("n", "z")])
    {
        (volume.name, volume.subpath) = (name.to_owned(), Some(subpath.to_owned()));
    }
    let copies = host.groups()[0].copies().into_iter();
    let copies = copies.map(|one| format!("{} {}:{}", one.source, one.volume, one.path));
    assert_eq!(
        Vec::from_iter(copies),
        ["/lib /lib:/", "/named n:/", "/other/y o:/y"]
    );
}

#[test]
fn data_that_another_container_uses_stays_with_docker() {
    let mut host = Host::default();
    host.convert("a-db", &["/stacks/a/data"]);
    host.run("editor-app", &["/stacks"]);
    assert_eq!(host.obstacles(), "");
    let seen = host.groups()[0].copy_seen_by(&host.containers[1]);
    assert_eq!(seen.as_deref(), Some("/stacks/a/data"));
    host.run("a-dump", &["/stacks/a/data/dumps"]);
    assert!(host.obstacles().contains("with the container a-dump"));
    host.containers[2].is_running = false;
    assert_eq!(host.obstacles(), "");
    host.convert("z-moved", &["/stacks/a/data"]).is_running = false;
    host.project("z").phase = Phase::Moved;
    assert!(host.obstacles().contains("with the container z-moved"));
}

#[test]
fn no_app_moves_without_the_data_of_a_volume() {
    for (kind, is_copied, expected) in [
        (MountKind::DriverVolume, true, "is in no folder"),
        (MountKind::NamedVolume, false, "its declaration has none"),
        (
            MountKind::AnonymousVolume,
            false,
            "its declaration has none",
        ),
    ] {
        let mut host = Host::default();
        host.convert("a-db", &["/data"]).mounts[0].kind = kind;
        host.project("a").services[0].volumes.retain(|_| is_copied);
        assert!(host.obstacles().contains(expected), "{kind:?}");
    }
}

#[test]
fn a_folder_of_another_machine_needs_the_users_choice() {
    let mut host = Host::default();
    host.convert("a-tv", &["/srv/media/films"]);
    let service = &mut host.project("a").services[0];
    service.member_paths.push(service.volumes.remove(0).target);
    assert_eq!(host.obstacles(), "");
    assert!(
        host.obstacles_with(false, &[], "")
            .contains("--volume /srv/media/films")
    );
    assert_eq!(
        host.obstacles_with(false, &["/srv/media".to_owned()], ""),
        ""
    );
}

#[test]
fn an_upgrade_under_docker_after_the_conversion_must_reach_the_hcl() {
    let mut host = Host::default();
    host.convert("a-db", &[]).image = Some("web:2".to_owned());
    assert!(host.obstacles().contains("to \"web:2\""));
    assert_eq!(host.obstacles_with(true, &[], "reference = \"web:2\""), "");
    host.containers.clear();
    assert!(host.obstacles().contains("no container any more"));
}

#[test]
fn a_second_run_keeps_the_restart_policies_that_the_first_has_cleared() {
    let (mut host, group) = (Host::default(), ["a".to_owned()]);
    host.convert("a-web", &[]).needs = vec!["db".to_owned()];
    host.convert("a-db", &[]).network_owner = Some("a-vpn".to_owned());
    host.convert("a-vpn", &[]);
    host.convert("a-off", &[]).is_running = false;
    host.run("a-skipped", &[]);
    host.record
        .note_containers(&group, &host.containers, Moment(1));
    let first = host.record.clone();
    for container in &mut host.containers {
        (container.is_running, container.restart_policy) = (false, "no".to_owned());
    }
    host.record
        .note_containers(&group, &host.containers, Moment(2));
    assert_eq!(host.record, first);
    let project = host.project("a");
    let expected = [vec!["a-vpn", "a-off"], vec!["a-db"], vec!["a-web"]];
    assert_eq!(stages(&project.old_containers), expected);
    let started = project.apps_to_start().map(|one| one.name.as_str());
    assert_eq!(Vec::from_iter(started), ["a-web", "a-db", "a-vpn"]);
}

#[test]
fn docker_starts_again_only_while_no_client_has_written_and_no_new_app_runs() {
    let mut phase = Phase::Waiting;
    let mut returns = Vec::new();
    while phase != Phase::Moved {
        phase = phase.next();
        returns.push(phase.after_failure(false));
    }
    assert_eq!(
        returns,
        [Some(Phase::Returning), Some(Phase::Stopping), None, None]
    );
    assert_eq!(Phase::Stopping.after_failure(false), None);
    assert_eq!(Phase::Switching.after_failure(true), Some(Phase::Stopping));
}

#[test]
fn nobody_starts_an_app_whose_data_is_with_docker() {
    let mut host = Host::default();
    host.convert("a-db", &["/data"]);
    for (phase, is_ok) in [
        (Phase::Waiting, false),
        (Phase::Switching, false),
        (Phase::Moved, true),
    ] {
        host.project("a").phase = phase;
        assert_eq!(host.record.check_start("a-db").is_ok(), is_ok, "{phase:?}");
        assert_eq!(host.record.check_start("other"), Ok(()));
    }
}

#[test]
fn an_interrupted_switch_does_not_copy_from_a_container_that_was_created_again() {
    let (mut host, group) = (Host::default(), ["a".to_owned()]);
    host.convert("a-db", &["/data"]);
    host.record
        .note_containers(&group, &host.containers, Moment(1));
    host.record.enter(&group, Phase::Switching);
    assert_eq!(host.groups()[0].phase_to_resume(), Phase::Switching);
    host.containers[0].id = "new".to_owned();
    assert_eq!(host.groups()[0].phase_to_resume(), Phase::Returning);
}

#[test]
fn a_volume_on_which_an_app_has_started_is_no_mere_copy() {
    let (mut host, group) = (Host::default(), ["a".to_owned()]);
    host.convert("a-db", &["/data"]);
    host.project("a").has_only_copies = true;
    for (phase, expected) in [
        (Phase::Switching, true),
        (Phase::Starting, false),
        (Phase::Waiting, false),
    ] {
        host.record.enter(&group, phase);
        assert_eq!(host.groups()[0].has_only_copies(), expected, "{phase:?}");
    }
}

#[test]
fn an_image_is_pinned_to_the_digest_of_its_own_repository() {
    let other = DIGEST.replace('0', "f");
    let digests = [
        format!("mirror.lan/postgres@{other}"),
        format!("postgres@{DIGEST}"),
        format!("nas:5000/web@{DIGEST}"),
    ];
    for (written, expected) in [
        ("postgres:17", Some("postgres:17")),
        (
            "docker.io/library/postgres",
            Some("docker.io/library/postgres"),
        ),
        ("nas:5000/web:1", Some("http://nas:5000/web:1")),
        (&format!("redis:8@{DIGEST}"), Some("redis:8")),
        ("blog-web", None),
    ] {
        let pinned = pinned_image(written, &digests, &["nas:5000".to_owned()]);
        assert_eq!(pinned, expected.map(|name| format!("{name}@{DIGEST}")));
    }
}

/// Later releases must open this text.
#[test]
fn a_record_of_the_first_format_opens() {
    let text = r#"{"format":1,"projects":{"a":{"engine":"e","from":"ssh://nas","file":"a.tf","services":[{"service":"db",
        "name":"a-db","address":"homelab_app.a_db","is_job":false,"stack":"a","has_ports":true,"image":"db:1",
        "volumes":[{"target":"/data","name":"a-db-data","subpath":null}],"member_paths":["/media"]}],"phase":"moved",
        "has_only_copies":false,"old_containers":[{"id":"1","service":"db","restart_policy":"always","was_running":true,
        "stage":0}],"stopped_at":5,"last_starts":"2026-01-01T00:00:00Z"}}}"#;
    let record: Record = serde_json::from_str(text).expect("a record");
    let stored: serde_json::Value = serde_json::from_str(text).expect("JSON");
    assert_eq!(serde_json::to_value(record).expect("JSON"), stored);
}

#[test]
fn a_migration_applies_no_other_edit_of_an_existing_resource() {
    let change = |(actions, address): (&[&str], &str)| serde_json::json!({ "address": address, "mode": "managed", "type": "", "change": { "actions": actions } });
    let changes: [(&[&str], &str); 6] = [
        (&["create"], "agent"),
        (&["update"], "own"),
        (&["update"], "module.proxy.homelab_app.this"),
        (&["delete"], "own"),
        (&["update"], "other"),
        (&["delete", "create"], "other"),
    ];
    let plan = serde_json::json!({ "planned_values": {}, "resource_changes": changes.map(change) });
    let plan: crate::sync::Plan = serde_json::from_value(plan).expect("a plan");
    let expected = ["destroy own", "update other", "replace other"];
    assert_eq!(plan.beyond_migration(&["own"]), expected);
}
