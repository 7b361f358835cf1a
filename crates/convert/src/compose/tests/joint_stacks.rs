//! Tests what happens to names, isolation and later runs when projects share a stack.

use super::*;

const LOSS: &str = "no longer shares";
const DATA: &str = "volumes: ['/srv/data:/data']";
const DB: &str = "  db: {image: postgres}\n";

fn projects(texts: &[String]) -> Outcome {
    in_runs(&[texts])
}

/// Calls the projects a, b, c and so on.
fn in_runs(additions: &[&[String]]) -> Outcome {
    let paths = Vec::from_iter(('a'..='z').map(|name| format!("{name}/compose.yaml")));
    let mut paths = paths.iter();
    let files = Vec::from_iter(additions.iter().map(|texts| {
        Vec::from_iter(
            texts
                .iter()
                .zip(&mut paths)
                .map(|(text, path)| (path.as_str(), text.as_str())),
        )
    }));
    runs(&Vec::from_iter(files.iter().map(Vec::as_slice)))
}

fn mounting(volumes: &str) -> String {
    web(&format!("volumes: [{volumes}]"))
}

#[test]
fn each_project_keeps_its_db_on_a_network_of_its_own() {
    projects(&[web(DATA) + DB, web(DATA) + DB])
        .has(r#"a-default = ["db"]"#)
        .has(r#"b-default = ["db"]"#)
        .lacks(" aliases =");
    projects(&[web(DATA) + DB, web(DATA).replace("web", "other")])
        .has(r#" aliases = ["db"]"#)
        .lacks("private_networks");
}

#[test]
fn an_alias_hides_no_name_that_another_project_uses_on_a_network() {
    let network = "networks: {default: {name: common}}";
    projects(&[
        web(DATA) + DB,
        web(DATA) + network,
        format!("services:\n{DB}{network}"),
    ])
    .has(r#"a-default = ["db"]"#)
    .lacks(r#" aliases = ["db"]"#);
}

#[test]
fn projects_stay_apart_if_a_name_would_lead_to_the_wrong_app() {
    projects(&[web(DATA) + "  b-web: {image: a}", web(DATA)])
        .has(r#"source = "/srv/data""#)
        .says("a/compose.yaml", "the name b-web would lead")
        .lacks("shared_data");
}

#[test]
fn volumes_of_one_name_stay_apart_in_a_chain_of_projects() {
    projects(
        &[
            "/x/data:/a",
            "/y/data:/b, /x/data:/c",
            "/y/data:/d, ./data:/e:ro",
        ]
        .map(mounting),
    )
    .has(r#""/a", from_stack = "data" "#)
    .has(r#""/c", from_stack = "data" "#)
    .has(r#""/b", from_stack = "data-2""#)
    .has(r#""/d", from_stack = "data-2""#)
    .has(r#""/e", from_stack = "data-3""#)
    .lacks("shared_data_2");
}

#[test]
fn the_stack_has_the_needs_of_all_its_projects() {
    let with = |more| web(&format!("{DATA}\n{more}"));
    projects(&[
        with("ports: ['81:80']"),
        with("ports: ['82:80']\ndevices: [/dev/ttyUSB0]"),
    ])
    .has("member = var.b_member isolated = var.a_web_address != null && var.b_web_address != null");
    projects(&[web(DATA), with("network_mode: host")])
        .says(
            "a/compose.yaml",
            "can't be isolated, because of the project b",
        )
        .lacks("isolated =");
    projects(&[web(DATA), with("network_mode: none")])
        .has("b-web")
        .lacks("from_stack")
        .lacks(LOSS);
}

#[test]
fn a_tool_that_mounts_everything_joins_no_projects() {
    let [all, x, y, z] = ["/srv:/all", "/srv/x:/d", "/srv/y:/d", "/srv/z:/d"].map(mounting);
    for texts in [
        vec![all.replace("nginx", "restic/restic"), x.clone()],
        vec![all, x, y, z],
    ] {
        projects(&texts)
            .has(r#"source = "/srv/x""#)
            .says("b/compose.yaml", "`--skip a/web`")
            .lacks("homelab_stack");
    }
    let named = mounting("data:/d") + "volumes: {data: {external: true}}";
    projects(&[named.replace("nginx", "kopia/kopia"), named.clone(), named])
        .has("of an app: b, c.")
        .says("a/compose.yaml", LOSS);
}

#[test]
fn a_later_project_joins_the_stack_and_leaves_it_as_it_is() {
    in_runs(&[
        &[web(DATA), web(DATA)],
        &[mounting("/srv/data/x:/x, ./own:/own:ro") + DB],
    ])
    .has("stack = homelab_stack.shared_data.name")
    .has(r#"from_stack = "data", subpath = "x""#)
    .has(r#"c-default = ["db"]"#)
    .says("c/compose.yaml", r#"Add `"own" = {}`"#)
    .lacks(r#"resource "homelab_stack""#)
    .lacks(LOSS);
}

#[test]
fn a_later_project_says_why_it_cannot_join() {
    let first = [
        web(DATA) + DB,
        web(DATA),
        mounting("/x:/x"),
        mounting("/x:/x"),
    ];
    for (later, reason) in [
        (web(DATA) + DB, "the name db"),
        (
            web(&format!("{DATA}\nnetwork_mode: host")),
            "can't be isolated",
        ),
        (mounting("/srv/data:/d, /x:/x"), "only one of the stacks"),
        (mounting("/srv:/all"), "An earlier run"),
    ] {
        in_runs(&[&first, &[later]])
            .says("e/compose.yaml", reason)
            .says("e/compose.yaml", LOSS)
            .lacks("from_stack");
    }
}

#[test]
fn a_project_with_an_error_joins_once_it_is_fixed() {
    let (good, bad) = (web(DATA), web(&format!("{DATA}\nimgae: x")));
    runs(&[
        &[("a/compose.yaml", &good), ("b/compose.yaml", &bad)],
        &[("b/compose.yaml", &good)],
    ])
    .has("stack = homelab_stack.a.name")
    .has(r#"from_stack = "data""#)
    .lacks(LOSS);
}

#[test]
fn the_owner_of_volumes_uses_the_backup_of_the_output_folder() {
    let (settings, text) = (
        ("../out/backup.tf", "locals {\n  backup = null\n}\n"),
        web(DATA),
    );
    let outcome = folder(&[
        ("a/compose.yaml", &text),
        ("b/compose.yaml", &text),
        ("c/compose.yaml", &mounting("./x:/x")),
        ("d/compose.yaml", &web("")),
        settings,
    ]);
    assert_eq!(outcome.hcl.matches("backup = local.backup").count(), 2);
    projects(&[text]).lacks("local.backup");
}

#[test]
fn a_relative_folder_stays_relative_for_later_runs() {
    let first = ["../library:/a", "../library/x:/b"].map(mounting);
    in_runs(&[&first, &[mounting("../library/y:/c")]])
        .has(r#"subpath = "y""#)
        .has("folder%20${path.module}/../demo/library")
        .has("replaced ${path.module}/../demo/library/y")
        .lacks(LOSS);
}

#[test]
fn an_unset_variable_or_a_whole_disk_joins_no_projects() {
    projects(&["'${DATA}:/a'", "'${DATA}/x:/b'"].map(mounting))
        .says("a/compose.yaml", "if the variable has the same value")
        .lacks("from_stack");
    projects(&["/mnt/usb:/a", "/mnt/usb:/b"].map(mounting))
        .has(r#"source = "/mnt/usb""#)
        .lacks("volumes =");
}

#[test]
fn a_service_can_get_an_address_without_an_isolated_stack() {
    projects(&[web("ports: ['81:80']")]).has("address = var.a_web_address");
}

#[test]
fn a_small_read_only_folder_inside_shared_data_stays_shared() {
    let convert = |mount: &str| {
        runs(&[&[
            ("a/compose.yaml", &mounting("../pool:/data")),
            ("b/compose.yaml", &mounting(mount)),
            ("pool/films/one.mkv", "film"),
            ("pool/nginx/site.conf", "server {}"),
        ]])
    };
    convert("../pool/films:/films:ro")
        .has(r#"subpath = "films""#)
        .lacks("one.mkv")
        .lacks(LOSS);
    convert("../pool/nginx:/etc/nginx:ro")
        .has("site.conf")
        .says("b/compose.yaml", LOSS);
}

#[test]
fn only_one_project_is_told_to_fill_a_shared_volume() {
    let outcome = projects(&[web(DATA), web(DATA), mounting("/srv/data:/data:ro")]);
    let tasks = outcome
        .report
        .iter()
        .filter(|one| one.message.contains("Copy the existing data"));
    assert_eq!(tasks.count(), 1);
    outcome.says("a/compose.yaml", "homelabctl cp --replace");
}

#[test]
fn each_project_is_told_to_fill_its_own_subpath_of_a_named_volume() {
    let with = |folder| {
        let mount =
            format!("{{type: volume, source: data, target: /d, volume: {{subpath: {folder}}}}}");
        mounting(&mount) + "volumes: {data: {external: true}}"
    };
    projects(&["x", "y"].map(with))
        .says("a/compose.yaml", "_data/x a-web:/d")
        .says("b/compose.yaml", "_data/y b-web:/d");
}
