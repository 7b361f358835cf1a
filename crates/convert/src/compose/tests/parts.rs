//! Projects in several files: `include`, `extends`, and the name of the project.

use super::{Outcome, file, project, service, web};
use crate::report::Severity::Error;

fn parts(files: &[(&str, &str)]) -> Outcome {
    project(files, |_| {})
}

#[test]
fn an_included_file_has_its_own_folder_and_the_including_file_wins() {
    let part = web(
        "env_file: app.env\nenvironment: {A: $BOTH, B: $OWN, C: part}\nvolumes: ['${CONF}:/etc/a.conf']",
    );
    let outcome = parts(&[
        (
            "compose.yaml",
            "include: [sub/part.yaml]\nservices: {web: {environment: {C: '${OWN:+leaked}main'}}}",
        ),
        (".env", "BOTH=/outer"),
        ("sub/.env", "BOTH=inner\nOWN=own\nCONF=../conf/a.conf"),
        ("sub/part.yaml", &part),
        ("sub/app.env", "D=/file"),
        ("conf/a.conf", "a"),
    ]);
    outcome
        .has(r#"default = "/outer""#)
        .has(r#"default = "own""#)
        .has(r#"C = "main""#)
        .has(r#"D = "/file""#)
        .lacks("inner");
    assert_eq!(outcome.copies, ["files/conf/a.conf"]);
}

#[test]
fn an_include_takes_overrides_a_folder_and_env_files() {
    let outcome = parts(&[
        (
            "compose.yaml",
            "include: [{path: [a/a.yaml, b/b.yaml], project_directory: c, env_file: d.env}]",
        ),
        ("a/a.yaml", &web("environment: [A]")),
        (
            "b/b.yaml",
            "services: {web: {configs: [y], volumes: [{type: bind, source: x.conf, target: /x.conf}]}}\nconfigs: {y: {file: y.conf}}",
        ),
        ("c/.env", "A=unread"),
        ("c/x.conf", "x"),
        ("c/y.conf", "y"),
        ("d.env", "A=/named"),
    ]);
    outcome.has(r#"default = "/named""#);
    assert_eq!(outcome.copies, ["files/c/x.conf", "files/c/y.conf"]);
}

#[test]
fn an_extended_service_keeps_its_folder_and_its_mounts() {
    let outcome = parts(&[
        (
            "compose.yaml",
            "services: {web: {extends: {file: lib/a.yaml, service: a}, environment: {A: own}, user: !reset null}}",
        ),
        (".env", "TV_DIR=/srv/tv"),
        (
            "lib/a.yaml",
            "services: {a: {extends: b, user: games}, b: {extends: {file: deep/c.yaml, service: web}}}",
        ),
        (
            "lib/deep/c.yaml",
            &web("environment: [A=base, B=base]\nvolumes: ['${TV_DIR}:/tv', './c.conf:/c.conf']"),
        ),
        ("lib/deep/c.conf", "c"),
    ]);
    outcome
        .has(r#"A = "own""#)
        .has(r#"B = "base""#)
        .has("source = var.tv_dir")
        .lacks("games");
    assert_eq!(outcome.copies, ["files/lib/deep/c.conf"]);
}

#[test]
fn circles_and_missing_parts_are_refused_together() {
    parts(&[
        ("compose.yaml", "include:\n- a.yaml\n- gone.yaml\n- oci://example.com/a\nservices:\n  a: {extends: a}\n  b: {extends: c}"),
        ("a.yaml", "include: [compose.yaml]"),
    ])
    .reports(Error, 1, "include each other")
    .reports(Error, 3, "gone.yaml is no file")
    .reports(Error, 4, "downloads nothing")
    .reports(Error, 6, "extend each other")
    .reports(Error, 7, "the service c");
}

#[test]
fn files_that_multiply_or_nest_too_deeply_are_refused() {
    for (levels, width, limit) in [(12, 9, "2000 files"), (20, 1, "16 levels")] {
        let level = |number| {
            let entry =
                format!("{}.yaml,", number + 1).repeat(if number < levels { width } else { 0 });
            (format!("{number}.yaml"), format!("include: [{entry}]"))
        };
        let texts = Vec::from_iter((0..=levels).map(level));
        let mut files = vec![("compose.yaml", "include: [0.yaml]")];
        files.extend(
            texts
                .iter()
                .map(|(name, text)| (name.as_str(), text.as_str())),
        );
        parts(&files).reports(Error, 1, limit);
    }
    let copies = String::from_iter((0..50).map(|number| format!("s{number}: {{extends: a}},")));
    let large = "x".repeat(100_000);
    file(&format!("services: {{{copies} a: {{image: {large}}}}}")).reports(Error, 1, "4 MiB");
}

#[test]
fn the_name_of_the_project_is_always_set() {
    let text = web("container_name: ${COMPOSE_PROJECT_NAME}-site") + "  db: {image: a}\n";
    file(&text).has(r#""demo-site""#);
    file(&format!(
        "name: my_shop\n{}",
        web("environment: [A=$COMPOSE_PROJECT_NAME]")
    ))
    .has(r#"A = "my_shop""#);
    service("environment: [COMPOSE_PROJECT_NAME]").has(r#"COMPOSE_PROJECT_NAME = "demo""#);
    project(&[("compose.yaml", &text)], |options| {
        options.name = Some("shop".into())
    })
    .has(r#"name = "shop-web""#)
    .has(r#""demo-site""#);
}
