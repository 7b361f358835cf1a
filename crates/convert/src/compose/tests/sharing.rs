//! Tests that mounts of the same files keep sharing them, or that a warning names both sides.

use super::*;

const LOSS: &str = "no longer shares";

/// Returns a file with the services `one` and `two`, on lines 2 and 3.
fn pair(one: &str, two: &str) -> String {
    format!(
        "services:\n  one: {{image: a, volumes: ['{one}']}}\n  two: {{image: a, volumes: ['{two}']}}\n"
    )
}

fn mounting(volume: &str) -> String {
    web(&format!("volumes: ['{volume}']"))
}

fn two_projects(a: &str, b: &str) -> Outcome {
    folder(&[("a/compose.yaml", a), ("b/compose.yaml", b)])
}

#[test]
fn a_folder_inside_another_becomes_a_subpath() {
    for (outer, inner) in [
        ("/srv/data", "/srv//data/x/y/"),
        ("./data", "./data/x/y"),
        ("${DATA}", "${DATA}/x/y"),
    ] {
        file(&pair(&format!("{outer}:/data"), &format!("{inner}:/b")))
            .has(r#"{ path = "/data", from_stack = "data" }"#)
            .has(r#"{ path = "/b", from_stack = "data", subpath = "x/y" }"#)
            .lacks(LOSS);
    }
}

#[test]
fn media_stay_on_the_member_or_the_report_warns() {
    for (outer, inner) in [
        ("/srv/data", "/srv/data"),
        ("/srv/media", "/srv/media/x"),
        ("/mnt/pool", "/mnt/pool/x"),
    ] {
        file(&pair(&format!("{outer}:/a"), &format!("{inner}:/movies")))
            .has(&format!(r#"source = "{outer}", path = "/a""#))
            .lacks("volumes =")
            .lacks(LOSS);
    }
    file(&pair("/srv/data:/a", "/srv/data/media:/b"))
        .has(r#"subpath = "media""#)
        .reports(Severity::Warning, 3, "`--mount '/srv/data'`");
}

#[test]
fn flags_override_the_guess_about_a_folder() {
    let (data, media) = (
        pair("/srv/data:/a", "/srv/data/x:/b"),
        pair("/mnt/media:/a", "/mnt/media/tv:/b:ro"),
    );
    project(&[("compose.yaml", &data)], |options| {
        options.mounts.push("/srv/".into())
    })
    .has(r#"source = "/srv/data/x""#)
    .lacks("volumes =");
    project(&[("compose.yaml", &media)], |options| {
        options.volumes.push("/mnt/media".into())
    })
    .has(r#"from_stack = "media" subpath = "tv""#);
    project(&[("compose.yaml", &data)], |options| {
        options.mounts.push("/srv/dat".into())
    })
    .says("out", "covers no folder");
}

#[test]
fn a_subpath_of_compose_stays_inside_its_volume() {
    let with = |subpath| {
        service(&format!(
            "volumes: [{{type: volume, source: all, target: /tv, volume: {{subpath: '{subpath}'}}}}]"
        ))
    };
    with("./a/tv/").has(r#"from_stack = "all", subpath = "a/tv""#);
    with(".").has(r#"all = { path = "/tv" }"#);
    with("a.conf").reports(Severity::Warning, 4, "seems to name a file");
    for wrong in ["../a", "/a"] {
        with(wrong).reports(Severity::Error, 4, "inside the volume");
    }
}

#[test]
fn a_similar_name_or_the_root_folder_joins_nothing() {
    for other in ["/srv/data2:/b", "/:/host:ro"] {
        file(&pair("/srv/data:/a", other))
            .has(r#"data = { path = "/a" }"#)
            .lacks(LOSS);
    }
}

#[test]
fn a_reader_gets_the_volume_of_the_writer() {
    for (one, two) in [
        ("/srv/app/site:/a", "/srv/app/site:/b:ro"),
        ("./site:/a", "../demo/site/:/b:ro"),
    ] {
        project(
            &[("compose.yaml", &pair(one, two)), ("site/a.db", "")],
            |_| {},
        )
        .has(r#"{ path = "/a", from_stack = "site" }"#)
        .has(r#"{ path = "/b", from_stack = "site", read_only = true }"#)
        .lacks(LOSS);
    }
}

#[test]
fn what_is_split_from_a_relative_folder_names_both_sides() {
    let message = "two (./data/cert.pem) no longer shares files with one (./data)";
    file(&pair("./data:/a", "./data/cert.pem:/b:ro")).reports(Severity::Warning, 3, message);
    file(&pair("./a.yml:/a:ro", "./a.yml:/b:ro"))
        .has("files =")
        .lacks(LOSS);
}

#[test]
fn each_app_keeps_its_copy_of_config_files_with_a_warning() {
    for (two, warning) in [("./site:/b:ro", LOSS), ("./site:/b", "later edits")] {
        project(
            &[
                ("compose.yaml", &pair("./site:/a", two)),
                ("site/a.html", ""),
            ],
            |_| {},
        )
        .has(r#""/b/a.html" = {"#)
        .reports(Severity::Warning, 3, warning);
    }
}

#[test]
fn two_names_for_one_volume_share_it() {
    file(&(pair("a:/a", "b:/b") + "volumes: {a: {name: x}, b: {name: x}}"))
        .has(r#"{ path = "/b", from_stack = "a" }"#);
}

#[test]
fn projects_share_media_on_the_member() {
    for other in ["/srv/media:/b", "/srv/media/x:/b"] {
        two_projects(&mounting("/srv/media:/a"), &mounting(other))
            .reports(Severity::Guess, 4, "web of the project a (/srv/media)")
            .lacks("volumes =")
            .lacks(LOSS);
    }
}

#[test]
fn projects_share_a_folder_or_a_volume_in_one_stack() {
    let named = |declaration| mounting("data:/a") + "volumes:\n  data: " + declaration;
    for (a, b) in [
        (mounting("/srv/data:/a"), mounting("/srv/data:/b:ro")),
        (mounting("./data:/a"), mounting("../a/data/x:/b")),
        (named("{external: true}"), named("{external: true}")),
        (named("{}"), named("{external: {name: a_data}}")),
        (named("{name: x}"), named("{name: x}")),
    ] {
        let outcome = two_projects(&a, &b);
        outcome
            .has(r#"name = "shared-data" isolated = true volumes = { data = {} }"#)
            .lacks(LOSS);
        for each in [
            "stack = homelab_stack.shared_data.name",
            r#"from_stack = "data""#,
        ] {
            assert_eq!(outcome.hcl.matches(each).count(), 2, "{}", outcome.hcl);
        }
    }
    for own in [named("{}"), mounting("./data:/a")] {
        two_projects(&own, &own).has("b-web").lacks(LOSS);
    }
    file(&named("{external: true}")).reports(Severity::Warning, 4, "external volume data");
}

#[test]
fn a_later_project_joins_a_folder_of_the_member_but_no_volume_of_an_app() {
    let after = |first| {
        runs(&[
            &[("a/compose.yaml", &mounting(first))],
            &[("b/compose.yaml", &mounting("/srv/data:/b"))],
        ])
    };
    after("/srv/data:/media")
        .has(r#"source = "/srv/data", path = "/b""#)
        .lacks(LOSS);
    after("/srv/data:/a").reports(Severity::Warning, 4, "files with web of the project a");
}

#[test]
fn the_report_has_one_command_for_the_old_data_of_nested_folders() {
    file(&pair("/srv/my data:/a", "/srv/my data/x:/b"))
        .says("compose.yaml", "--yes '/srv/my data' demo-one:/a`")
        .says("compose.yaml", "stop --new --stack demo`")
        .lacks("demo-two:/b");
    project(
        &[(
            "compose.yaml",
            &(mounting("data:/a") + "volumes: {data: {}}"),
        )],
        |options| options.name = Some("new".into()),
    )
    .says("compose.yaml", "/volumes/demo_data/_data new-web:/a`")
    .says("compose.yaml", "stop --new new-web`");
}
