//! Tests that a value which several projects share is set in one place.

use super::*;

fn count(outcome: &Outcome, text: &str) -> usize {
    outcome.hcl.matches(text).count()
}

#[test]
fn projects_share_the_variables_of_their_host_but_no_other_equal_ones() {
    let text = web("environment: {TZ: '${TZ}', TAG: '${TAG}'}\ndevices: [/dev/ttyUSB0]");
    let outcome = folder(&[
        ("a/compose.yaml", &text),
        ("a/.env", "TZ=Europe/Vienna\nTAG=1"),
        ("b/compose.yaml", &text),
        ("b/.env", "TZ=Europe/Vienna\nTAG=1"),
        ("c/compose.yaml", &text),
        ("c/.env", "TZ=Asia/Tokyo\nTAG=1"),
    ]);
    outcome
        .has("var.a_tag")
        .has("var.b_tag")
        .has("TZ = var.c_tz");
    let counts = [
        "TZ = var.shared_tz",
        r#"variable "shared_tz""#,
        "= var.shared_member",
        r#"variable "shared_member""#,
    ];
    assert_eq!(counts.map(|text| count(&outcome, text)), [2, 1, 3, 1]);
}

#[cfg(unix)]
#[test]
fn projects_share_the_values_of_one_env_file() {
    let text = web("environment: {LEVEL: '${LOG_LEVEL}', DB_PASSWORD: '${PW}'}");
    let files = [("a/compose.yaml", &*text), ("b/compose.yaml", &text)];
    let outcome = runs_with(&[&files], |options| {
        let path = options
            .out
            .as_ref()
            .expect("a folder")
            .with_file_name("all.env");
        fs::write(&path, "LOG_LEVEL=debug\nPW=hunter22").expect("a file");
        options.env_files.push(path);
    });
    outcome.has("var.a_pw").lacks("hunter22");
    assert_eq!(count(&outcome, "var.shared_log_level"), 2);
}

#[test]
fn a_later_run_uses_a_shared_value_only_if_it_is_equal() {
    let text = |zone| {
        web(&format!(
            "environment: {{TZ: '${{TZ:-{zone}}}'}}\ndevices: [/dev/ttyUSB0]"
        ))
    };
    let (usual, other) = (text("UTC"), text("CET"));
    let first = [("a/compose.yaml", &*usual), ("b/compose.yaml", &usual)];
    runs(&[&first, &[("c/compose.yaml", &usual)]])
        .has("var.shared_tz")
        .has("var.c_member")
        .lacks(r#"variable "shared"#);
    runs(&[
        &first,
        &[("c/compose.yaml", &other), ("d/compose.yaml", &other)],
    ])
    .has(r#"variable "shared_tz_2""#)
    .has("var.shared_member_2");
}

#[test]
fn a_variable_that_few_people_need_is_no_task() {
    folder(&[("a/compose.yaml", &web("ports: ['81:80']"))])
        .has("a_web_address")
        .lacks("Check the variable");
}
