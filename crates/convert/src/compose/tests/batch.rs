//! Folders of projects: which files count, their names, and later runs.

use super::{folder, project, runs, runs_with, write};
use crate::compose::{Input, discover};
use crate::report::Severity::Error;

const WEB: &str = "services: {web: {image: a}}";

#[test]
fn parts_variants_and_files_of_other_programs_are_no_projects() {
    let outcome = folder(&[
        (
            "apps/a/compose.yaml",
            "include: [../../db/compose.yaml]\nservices: {web: {extends: {file: ../../common/compose.yaml, service: web}}}",
        ),
        ("apps/a/compose.dev.yaml", WEB),
        ("apps/a/data/compose.yaml", WEB),
        (
            "apps/b/compose.yaml",
            "services: {web: {extends: {file: ../c/compose.yaml, service: web}}}",
        ),
        ("apps/c/compose.yaml", WEB),
        ("common/compose.yaml", WEB),
        ("db/compose.yaml", "services: {db: {image: a}}"),
        ("docker-compose.media.yml", WEB),
        ("dashboard.yml", "services: [{name: a}]"),
        (".old/compose.yaml", WEB),
    ]);
    for app in ["a-web", "a-db", "b-web", "c-web", "media-web"] {
        outcome.has(&format!("name = \"{app}\""));
    }
    assert_eq!(outcome.hcl.matches("resource \"homelab_app\"").count(), 5);
    outcome
        .says("compose.dev.yaml", "left out")
        .says("data/compose.yaml", "inside another project")
        .says("common/compose.yaml", "extends this one");
}

#[test]
fn projects_with_errors_do_not_stop_the_others() {
    folder(&[
        ("a/compose.yaml", "include: [../b/compose.yaml]"),
        ("b/compose.yaml", "include: [../a/compose.yaml]"),
        ("c/compose.yaml", WEB),
        ("d.yaml", "services: {a: b: c}"),
    ])
    .has(r#""c-web""#)
    .reports(Error, 1, "circle")
    .says("d.yaml", "broken");
}

#[test]
fn a_later_run_adds_only_new_projects() {
    let outcome = runs(&[
        &[
            ("z 100%/dns/compose.yaml", WEB),
            ("b/compose.yaml", "services: {web: {}}"),
        ],
        &[
            (
                "z 100%/dns/compose.yaml",
                "name: changed\nservices: {web: {image: changed}}",
            ),
            ("b/compose.yaml", WEB),
            ("a/dns/compose.yaml", WEB),
        ],
    ]);
    outcome
        .has(r#""b-web""#)
        .has(r#""a-dns-web""#)
        .lacks("changed")
        .says("a/dns/compose.yaml", "Another project is called dns");
    assert!(!outcome.report.has_errors());
}

#[test]
fn files_of_one_folder_become_projects_with_a_warning() {
    folder(&[("a.yaml", WEB), ("b.yaml", WEB)])
        .has(r#""b-web""#)
        .says("b.yaml", "share no default network");
}

#[test]
fn a_long_folder_does_not_crowd_out_the_name_of_a_project() {
    folder(&[
        ("a/dns/compose.yaml", WEB),
        (
            "files-for-the-second-server-in-the-attic/dns/compose.yaml",
            WEB,
        ),
    ])
    .has(r#""dns-2-web""#);
}

#[test]
fn pwd_is_the_folder_of_each_project() {
    let text = "services: {web: {image: a, environment: [HERE=$PWD]}}";
    runs_with(
        &[&[("a/compose.yaml", text), ("b/compose.yaml", text)]],
        |options| {
            options.environment.insert("PWD".into(), "/shell".into());
        },
    )
    .has(r#"default = "/demo/a""#)
    .has(r#"default = "/demo/b""#);
}

#[test]
fn a_folder_called_docker_does_not_name_its_project() {
    folder(&[
        ("wiki/docker/compose.yaml", WEB),
        ("shop/examples/docker/compose.yaml", WEB),
        ("c/compose.yaml", &format!("name: docker\n{WEB}")),
    ])
    .has(r#""wiki-web""#)
    .has(r#""shop-web""#)
    .has(r#""docker-web""#);
}

#[test]
fn names_that_collide_are_reported_in_one_run_and_in_two() {
    let first = ("a/compose.yaml", "services: {b-web: {image: $B_TAG}}");
    let second = ("a-b/compose.yaml", "services: {web: {image: $TAG}}");
    for outcome in [folder(&[first, second]), runs(&[&[first], &[second]])] {
        for what in ["the app a-b-web", "`homelab_app.a_b_web`", "`var.a_b_tag`"] {
            outcome.says("a-b/compose.yaml", &format!("a.tf has {what}"));
        }
    }
    folder(&[("main/compose.yaml", WEB), ("../out/main.tf", "")])
        .says("compose.yaml", "`--name NAME`")
        .lacks("main-web");
}

#[test]
fn a_project_that_got_another_name_is_not_converted_twice() {
    let earlier = (
        "../out/a-dns.tf",
        "# convert: source ../demo/compose.yaml a-dns\n",
    );
    project(
        &[("compose.yaml", &format!("name: dns\n{WEB}")), earlier],
        |_| {},
    )
    .says("compose.yaml", "already, as a-dns");
}

#[test]
fn a_flag_names_the_service_of_all_projects_or_of_one() {
    let two = "services: {web: {image: a}, db: {image: a}}";
    let files = [
        ("a/compose.yaml", two),
        ("b/compose.yaml", two),
        ("c/compose.yaml", WEB),
    ];
    let skip = |name: &str| runs_with(&[&files], |options| options.skip = vec![name.into()]);
    assert!(
        !skip("web")
            .has(r#""a-db""#)
            .lacks("-web")
            .report
            .has_errors()
    );
    skip("a/db").has(r#""b-db""#).lacks("a-db");
    skip("dv").says("out", "names no service").lacks("a-db");
}

#[test]
fn a_second_file_overrides_the_first_unless_it_is_a_project() {
    let named = format!("name: b\n{WEB}");
    for (name, text, is_project) in [
        ("b.yaml", WEB, false),
        ("b.yaml", "name: b\nservices: {web: {user: a}}", false),
        ("override.yaml", &named, false),
        ("b.yaml", &named, false),
        ("b/compose.yaml", WEB, true),
    ] {
        let root = tempfile::tempdir().expect("a folder");
        write(
            root.path(),
            &[("a.yaml", &format!("name: a\n{WEB}")), (name, text)],
        );
        let paths = ["a.yaml", name].map(|name| root.path().join(name));
        let is_one = |has_name| matches!(discover(&paths, has_name), Ok(Input::Project(_, overrides)) if overrides == paths[1..]);
        assert_eq!(
            (is_one(false), is_one(true)),
            (!is_project, true),
            "{name}: {text}"
        );
    }
}

#[test]
fn a_fleet_repository_may_have_compose_files_below_it() {
    let root = tempfile::tempdir().expect("a folder");
    write(
        root.path(),
        &[("apps.yaml", "kind: App"), ("dev/compose.yaml", WEB)],
    );
    assert!(matches!(
        discover(&[root.path().into()], false),
        Ok(Input::Fleet(_))
    ));
}

#[test]
fn an_override_that_looks_like_another_project_gets_a_warning() {
    let [a, b] = ["a", "b"].map(|name| format!("name: {name}\n{WEB}"));
    project(&[("compose.yaml", &a), ("b.yaml", &b)], |options| {
        options
            .overrides
            .push(options.file.with_file_name("b.yaml"))
    })
    .has("b-web")
    .says("b.yaml", "overrides the first file");
}
