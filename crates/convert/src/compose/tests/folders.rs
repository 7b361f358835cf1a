//! Tests that an app gets the files of its folders, or that the report warns.

use super::*;

fn mounted(volumes: &str, names: &[&str]) -> Outcome {
    let compose = web(&format!("volumes: [{volumes}]"));
    let mut files = vec![("compose.yaml", compose.as_str())];
    files.extend(names.iter().map(|name| (*name, "text")));
    project(&files, |_| {})
}

#[test]
fn a_writable_config_folder_keeps_its_files_and_what_the_app_adds() {
    for (source, target, file) in [
        ("config", "/app/config", "app.conf"),
        ("broker", "/mosquitto/config", "acl"),
        ("broker", "/mosquitto", "config/mosquitto.conf"),
        ("html", "/usr/share/nginx/html", "logo.png"),
    ] {
        mounted(
            &format!("./{source}:{target}"),
            &[&format!("{source}/{file}")],
        )
        .has(&format!(r#"{source} = {{ path = "{target}" }}"#))
        .has(&format!(
            r#""{target}/{file}" = {{ content = file("${{path.module}}/files/{source}/{file}")"#
        ))
        .reports(Severity::Guess, 4, target)
        .lacks("own data")
        .has("write_once = true")
        .reports(Severity::Warning, 4, "later edits");
    }
}

#[test]
fn a_secret_or_a_read_only_file_is_never_written_into_a_volume() {
    mounted("./config:/config", &["config/passwd"])
        .lacks("write_once")
        .reports(Severity::Warning, 4, "/config/passwd is in no volume");
    mounted("./config:/config:ro", &["config/a.conf"])
        .has("/config/a.conf")
        .lacks("write_once");
}

#[test]
fn files_that_stay_behind_get_a_warning() {
    let many = Vec::from_iter((0..120).map(|number| format!("{}/{number}.conf", number % 2)));
    for (volumes, files) in [
        ("./config:/config", vec!["config/app.yml", "config/app.db"]),
        ("./data:/app/data", vec!["data/users.json"]),
        ("./app:/app", vec!["app/state/users.json"]),
        ("/not/here/config:/app", vec![]),
        ("./0:/a, ./1:/b", many.iter().map(String::as_str).collect()),
    ] {
        mounted(volumes, &files)
            .has("volumes = {")
            .lacks("files = {")
            .reports(Severity::Warning, 4, "starts without your files");
    }
}

#[test]
fn a_mount_inside_a_config_folder_hides_its_file() {
    mounted(
        "./b.conf:/config/a.conf, ./config:/config",
        &["b.conf", "config/a.conf"],
    )
    .has("files/b.conf")
    .lacks("files/config/a.conf");
}

#[test]
fn anonymous_volumes_are_kept_apart() {
    mounted("/a/data, {type: volume, target: /b/data}", &[])
        .has(r#"data = { path = "/a/data" }"#)
        .has(r#"data-2 = { path = "/b/data" }"#);
}

#[test]
fn files_of_the_image_that_stay_visible_get_a_warning() {
    mounted("./conf.d:/etc/nginx/conf.d:ro", &["conf.d/site.conf"]).reports(
        Severity::Warning,
        4,
        "The image's own files there stay visible",
    );
}

#[test]
fn a_writable_subfolder_gets_a_warning() {
    let files = ["config/a.conf", "config/sub/b.conf"];
    mounted("./config:/etc/app", &files).reports(
        Severity::Warning,
        4,
        "/etc/app/sub belong to root",
    );
    mounted("./config:/config", &files).lacks("belong to root");
    mounted("./config:/etc/app", &files[..1]).lacks("belong to root");
    mounted("./config:/config:ro", &files).lacks("belong to root");
}

#[cfg(unix)]
#[test]
fn a_private_file_keeps_its_mode_with_its_owner() {
    use std::os::unix::fs::PermissionsExt as _;
    let converted = |volume: &str| {
        let compose = web(&format!("volumes: [{volume}]"));
        let files = [("compose.yaml", &*compose), ("config/a.conf", "text")];
        project(&files, |options| {
            let file = options.file.with_file_name("config/a.conf");
            fs::set_permissions(file, fs::Permissions::from_mode(0o640)).expect("a mode");
        })
    };
    for volume in ["./config:/config", "./config:/config:ro"] {
        converted(volume).has(r#"mode = "0640", owner = ""#);
    }
}

#[test]
fn a_path_stays_a_path_whatever_its_type() {
    let typed = |source| {
        mounted(
            &format!("{{type: volume, source: '{source}', target: /tv}}"),
            &[],
        )
    };
    typed("/mnt/tv").has(r#"source = "/mnt/tv""#);
    typed("${TV_DIR}").has("source = var.tv_dir");
    typed("/run/docker.sock").reports(Severity::Error, 4, "Docker socket");
    mounted(
        "{type: bind, source: conf, target: /c, read_only: true}",
        &["conf/a.yml"],
    )
    .has("files/conf/a.yml");
}

#[test]
fn a_file_that_is_too_large_comes_from_the_member() {
    let compose = web("volumes: ['./init.sql:/init.sql:ro', './b.sql:/b.sql:ro']");
    for sizes in [[2 << 20, 1], [700_000, 400_000]] {
        let [large, small] = sizes.map(|size| "\n".repeat(size));
        project(
            &[
                ("compose.yaml", &compose),
                ("init.sql", &large),
                ("b.sql", &small),
            ],
            |_| {},
        )
        .has("source = var.init_sql_path")
        .has("files/b.sql")
        .reports(Severity::Warning, 4, "doesn't fit");
    }
}

#[test]
fn a_single_file_with_data_stays_on_the_member() {
    mounted("/srv/app.db:/app.db", &[])
        .has(r#"source = "/srv/app.db""#)
        .has(r#"readonly = "false""#)
        .reports(Severity::Warning, 4, "single file with data");
}

#[test]
fn later_edits_reach_a_file_below_an_etc_folder() {
    mounted(
        "./unbound:/opt/unbound/etc/unbound",
        &["unbound/a-records.conf"],
    )
    .has(r#"unbound = { path = "/opt/unbound/etc/unbound" }"#)
    .has("a-records.conf")
    .lacks("write_once =");
}
