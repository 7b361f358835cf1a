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
fn nested_folders_and_media_all_stay_on_the_member() {
    for other in [
        "/srv/data/torrents:/b",
        "/srv//data/x/:/b",
        "/srv/data:/movies",
    ] {
        file(&pair("/srv/data:/a", other))
            .has(r#"source = "/srv/data", path = "/a""#)
            .lacks("volumes =")
            .lacks(LOSS);
    }
    file(&pair("${DATA}:/a", "${DATA}/x:/b"))
        .has("${var.data}/x")
        .lacks("volumes =");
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
    for inner in ["./data/x", "./data/cert.pem"] {
        let message = format!("two ({inner}) no longer shares files with one (./data)");
        file(&pair("./data:/a", &format!("{inner}:/b:ro"))).reports(Severity::Warning, 3, &message);
    }
    file(&pair("./a.yml:/a:ro", "./a.yml:/b:ro"))
        .has("files =")
        .lacks(LOSS);
}

#[test]
fn each_app_keeps_its_copy_of_config_files_with_a_warning() {
    for (two, warning) in [
        ("./site:/b:ro", LOSS),
        ("./site:/b", "shares only new files with one"),
    ] {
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
fn projects_share_a_folder_on_the_member() {
    for other in ["/srv/data:/b", "/srv/data/x:/b"] {
        two_projects(&mounting("/srv/data:/a"), &mounting(other))
            .reports(Severity::Guess, 4, "web of the project a (/srv/data)")
            .lacks("volumes =")
            .lacks(LOSS);
    }
}

#[test]
fn projects_that_lose_a_folder_or_a_volume_name_each_other() {
    let named = |declaration| mounting("data:/a") + "volumes:\n  data: " + declaration;
    for (a, b) in [
        (mounting("./data:/a"), mounting("../a/data/x:/b")),
        (named("{external: true}"), named("{external: true}")),
        (named("{}"), named("{external: {name: a_data}}")),
        (named("{name: x}"), named("{name: x}")),
    ] {
        two_projects(&a, &b)
            .reports(Severity::Warning, 4, "files with web of the project a")
            .reports(Severity::Warning, 4, "files with web of the project b");
    }
    for own in [named("{}"), mounting("./data:/a")] {
        two_projects(&own, &own).has("b-web").lacks(LOSS);
    }
    file(&named("{external: true}")).reports(Severity::Warning, 4, "external volume data");
}

#[test]
fn a_later_project_joins_a_folder_of_the_member_but_no_volume() {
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
