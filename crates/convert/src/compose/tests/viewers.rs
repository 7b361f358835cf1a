//! Tests that a service which mounts a parent folder takes no other app out of the backups.

use super::*;

const LOSS: &str = "no longer shares";

fn mounting(volume: &str) -> String {
    web(&format!("volumes: ['{volume}']"))
}

fn projects(volumes: &[&str]) -> Outcome {
    let texts = Vec::from_iter(
        ('a'..)
            .zip(volumes)
            .map(|(name, volume)| (format!("{name}/compose.yaml"), mounting(volume))),
    );
    folder(&Vec::from_iter(
        texts
            .iter()
            .map(|(name, text)| (name.as_str(), text.as_str())),
    ))
}

#[test]
fn the_apps_of_other_projects_keep_their_volumes() {
    for viewer in [
        "/mnt/pool:/disk:ro",
        "/mnt/pool:/srv",
        "/mnt/pool/apps:/config/workspace",
        "/mnt/pool/apps:/config",
    ] {
        projects(&[
            viewer,
            "/mnt/pool/apps/x:/config",
            "/mnt/pool/apps/y/data:/data",
            "/mnt/pool/apps/z:/var/lib/postgresql/data",
            "/mnt/pool/media/films:/films",
        ])
        .has(r#"x = { path = "/config" }"#)
        .has(r#"data = { path = "/data" }"#)
        .has(r#"z = { path = "/var/lib/postgresql/data" }"#)
        .has(&format!(
            r#"source = "{}""#,
            viewer.split(':').next().expect("a source")
        ))
        .has(r#"source = "/mnt/pool/media/films""#)
        .says(
            "a/compose.yaml",
            "no longer sees the data of b/web, c/web, d/web",
        )
        .lacks(LOSS);
    }
}

#[test]
fn the_apps_of_the_same_project_keep_their_volumes() {
    file("services:\n  files: {image: a, volumes: ['/mnt/disk:/srv']}\n  notes: {image: a, volumes: ['/mnt/disk/notes:/n']}\n  worker: {image: a, volumes: ['/mnt/disk/notes/x:/x']}")
        .has(r#"source = "/mnt/disk""#)
        .has(r#"{ path = "/n", from_stack = "notes" }"#)
        .has(r#"from_stack = "notes", subpath = "x""#)
        .reports(Severity::Warning, 2, "`--mount '/mnt/disk'`")
        .lacks(LOSS);
}

#[test]
fn a_viewer_of_an_earlier_run_takes_no_volume_from_a_later_app() {
    runs(&[
        &[("a/compose.yaml", &mounting("/mnt/pool:/disk:ro"))],
        &[("b/compose.yaml", &mounting("/mnt/pool/x:/config"))],
    ])
    .has(r#"x = { path = "/config" }"#)
    .says("b/compose.yaml", LOSS);
}

#[test]
fn a_folder_that_apps_may_exchange_files_in_stays_shared_with_a_warning() {
    let outcome = projects(&["/mnt/pool:/data", "/mnt/pool/complete:/complete"]);
    outcome.has(r#"source = "/mnt/pool/complete""#).lacks(LOSS);
    outcome.reports(Severity::Warning, 4, "Snapshots and backups leave out");
}

#[test]
fn the_batch_names_the_apps_whose_data_gets_no_backups() {
    let root = tempfile::tempdir().expect("a folder");
    let volumes = [
        "/mnt/pool:/disk:ro",
        "/mnt/pool/in:/in",
        "/mnt/pool/x:/config",
    ]
    .map(mounting);
    write(
        root.path(),
        &[
            ("a/compose.yaml", &volumes[0]),
            ("b/compose.yaml", &volumes[1]),
            ("c/compose.yaml", &volumes[2]),
        ],
    );
    let Ok(Input::Projects(found)) = discover(&[root.path().to_owned()], false) else {
        panic!("expected a folder of projects")
    };
    let batch = convert_all(found, &Options::default()).expect("a batch");
    assert_eq!(batch.unprotected, ["b-web"]);
}

#[test]
fn a_backup_tool_keeps_seeing_the_data_that_it_saves() {
    folder(&[
        (
            "a/compose.yaml",
            &mounting("/mnt/pool:/source:ro").replace("nginx", "restic/restic"),
        ),
        ("b/compose.yaml", &mounting("/mnt/pool/x:/config")),
        ("c/compose.yaml", &mounting("/mnt/pool/media:/media")),
    ])
    .has(r#"source = "/mnt/pool/x""#)
    .reports(Severity::Warning, 4, "Snapshots and backups leave out");
}
