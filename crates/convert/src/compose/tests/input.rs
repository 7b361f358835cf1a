//! Tests the reading of files: variables, overrides, profiles and limits.

use super::*;

#[test]
fn scalars_keep_their_text_and_respelled_numbers_get_a_warning() {
    service("environment:\n  A: 22:22\n  B: yes\n  C: 0755\n  D: 1.10\n  E: 1.5")
        .has(r#"A = "22:22" B = "yes" C = "0755" D = "1.10""#)
        .reports(Severity::Warning, 7, "C keeps its text")
        .reports(Severity::Warning, 8, "D keeps its text")
        .lacks("E keeps");
}

#[test]
fn variables_are_replaced_before_a_value_is_split() {
    let compose = web(
        "ports: ['${PORT}:80', '${BOTH}']\nenvironment: ['A=${EMPTY:-a}', 'B=${EMPTY-b}', 'C=$${x} %{y}', 'D=${UNSET}']",
    );
    project(&[("compose.yaml", &compose), (".env", "PORT=1\nBOTH=81:82\nEMPTY=")], |options| drop(options.environment.insert("PORT".into(), "8080".into())))
        .has(r#"ports = ["${var.port}:80", "81:82"]"#)
        .has(r#"A = var.empty B = var.empty_2 C = "$${x} %%{y}" D = var.unset"#)
        .has(r#""empty" { type = string default = "a" } variable "empty_2" { type = string default = "" }"#)
        .has(r#"default = "8080""#)
        .reports(Severity::Todo, 5, "Set the variable `unset`");
}

#[test]
fn files_as_people_save_them_give_the_same_result() {
    let plain = project(
        &[
            ("compose.yaml", &web("environment: ['A=${A}']")),
            (".env", "A=x y"),
        ],
        |_| {},
    );
    let compose = "\u{feff}---\r\nversion: '3' # old\r\nx-base: &base\r\n  image: nginx\r\nservices:\r\n  web:\r\n    <<: *base\r\n    environment:\r\n      A: ${A}\r\n";
    for dotenv in [
        "\u{feff}export A=\"x y\"\r\n",
        "# c\n\n A = 'x y' # d",
        "A=x y # e\n",
    ] {
        project(&[("compose.yaml", compose), (".env", dotenv)], |_| {})
            .has(r#"default = "x y""#)
            .has(&plain.hcl);
    }
}

#[test]
fn env_file_loses_to_environment_and_a_missing_one_becomes_a_variable() {
    let compose = web("env_file: [a.env, gone.env]\nenvironment: [A=own, INHERITED, UNSET]");
    project(
        &[
            ("compose.yaml", &compose),
            ("a.env", "A=/file\nB=/file"),
            (".env", "INHERITED=1\nUNUSED=2"),
        ],
        |_| {},
    )
    .has(r#"environment = { A = "own", B = "/file", INHERITED = var.inherited }"#)
    .has("secrets_wo = var.gone_env")
    .lacks("unused");
}

#[test]
fn an_override_extends_replaces_and_resets() {
    let compose = web(
        "command: [a]\nports: ['80:80']\nenvironment: {A: 1, B: 1}\nvolumes: ['one:/data']\nuser: '1'",
    );
    let change = "services:\n  web:\n    command: [b]\n    ports: !override ['81:80']\n    environment: {A: '2', B: !reset null}\n    volumes: ['two:/data']\n    user: !reset null\n";
    project(
        &[
            ("compose.yaml", &compose),
            ("compose.override.yaml", change),
        ],
        |_| {},
    )
    .has(r#"ports = ["81:80"]"#)
    .has(r#"workload = { environment = { A = "2" }, command = ["b"] }"#)
    .has(r#"volumes = { two = { path = "/data" } }"#);
}

#[test]
fn profiles_and_skip_choose_the_services() {
    let compose = [(
        "compose.yaml",
        "services:\n  a: {image: a, depends_on: [c]}\n  b: {image: b, profiles: [extra]}\n  c: {build: .}\n",
    )];
    project(&compose, |_| {}).reports(Severity::Error, 4, "`--skip c`");
    project(&compose, |options| options.skip = vec!["c".into()])
        .has("demo-a")
        .lacks("demo-b")
        .reports(Severity::Warning, 2, "needs the service c");
    project(&compose, |options| {
        (options.skip, options.profiles) = (vec!["c".into()], vec!["extra".into()])
    })
    .has("demo-b");
    project(&compose, |options| options.skip = vec!["d".into()]).reports(
        Severity::Error,
        1,
        "names no service",
    );
}

#[test]
fn the_limit_counts_the_memory_of_each_use_of_a_variable() {
    // The last value has only 1 MiB of text, but a million uses of `A0`.
    let lines = (1..=20).map(|n| format!("A{n}=${{A{0}}}${{A{0}}}\n", n - 1));
    let doubling = format!("A0=x\n{}", String::from_iter(lines));
    let outcome = project(&[("compose.yaml", &web("")), (".env", &doubling)], |_| {});
    let mut report = outcome.report.iter();
    assert!(report.any(|one| one.message.contains("limit of 16 MiB")));
}

#[test]
fn input_above_a_limit_is_refused() {
    let large = file(&format!("{}#{}", web(""), "x".repeat(1 << 20)));
    assert!(
        large
            .report
            .iter()
            .any(|one| one.message.contains("limit of 1 MiB"))
    );
    let doubling = format!(
        "A0=x\n{}",
        String::from_iter((1..60).map(|n| format!("A{n}=${{A{0}}}${{A{0}}}\n", n - 1)))
    );
    let outcome = project(
        &[
            ("compose.yaml", &web("")),
            (
                ".env",
                &doubling.replace("=x", &format!("={}", "x".repeat(9999))),
            ),
        ],
        |_| {},
    );
    assert!(
        outcome
            .report
            .iter()
            .any(|one| one.message.contains("limit of 16 MiB"))
    );
}

#[test]
fn a_project_name_that_loses_letters_is_reported() {
    let outcome = file(&format!("name: Фото\n{}", web("")));
    outcome.has("project-web");
    assert!(
        outcome
            .report
            .iter()
            .any(|one| one.message.contains("The project is called project"))
    );
}

#[test]
fn only_a_whole_word_replaces_the_project_prefix() {
    file(&format!("name: we\n{}", web(""))).has(r#""we-web""#);
    file(&format!("name: web\n{}", web(""))).lacks("web-web");
}
