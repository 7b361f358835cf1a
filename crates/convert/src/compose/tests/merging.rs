//! Tests readings that `docker compose config` of Compose 5 has shown, also after an override file and `extends`.

use super::*;

const OTHERS: &str = "  b: {image: b}\n  c: {image: c}\nnetworks: {n: {name: n}, m: {name: m}}\nsecrets: {s: {file: a.env}}\n";

/// Checks the service with `change` in an override file, and in a service that extends it.
fn changed(base: &str, change: &str, check: impl Fn(&Outcome) -> &Outcome) {
    let extending = web(&format!(
        "extends: {{file: base.yaml, service: web}}\n{change}"
    ));
    for [main, other] in [
        [
            ("compose.yaml", web(base)),
            ("compose.override.yaml", web(change)),
        ],
        [("compose.yaml", extending), ("base.yaml", web(base))],
    ] {
        let files = [
            (main.0, &*(main.1 + OTHERS)),
            (other.0, &other.1),
            ("a.env", "A=1"),
            ("b.env", "A=2"),
        ];
        check(project(&files, |_| {}).has("demo-web"));
    }
}

#[test]
fn null_clears_a_command_or_a_variable_and_keeps_any_other_setting() {
    changed(
        "command: [a]\nentrypoint: b",
        "command: null\nentrypoint: null",
        |one| one.lacks("command").lacks("entrypoint"),
    );
    changed(
        "user: me\nmem_limit: 1g",
        "user: null\nmem_limit: null",
        |one| one.has(r#"user = "me""#).has("1GiB"),
    );
    changed("environment: {AB: 1}", "environment: {AB: null}", |one| {
        one.lacks("AB =")
    });
    changed("working_dir: /a", "working_dir: ''", |one| {
        one.lacks("working_dir")
    });
}

#[test]
fn the_last_entry_for_a_path_or_a_port_counts_once() {
    changed(
        "devices: ['/dev/ttyA:/dev/z']",
        "devices: ['/dev/ttyB:/dev/z']",
        |one| one.has("ttyB").lacks("ttyA"),
    );
    changed("dns: 1.1.1.1", "dns: [1.1.1.1, 2.2.2.2]", |one| {
        one.has(r#""1.1.1.1,2.2.2.2""#)
    });
    changed("ports: ['80-81:80-81']", "ports: ['81:81']", |one| {
        one.has(r#"["80:80", "81:81"]"#)
    });
    changed(
        "volumes: ['/srv/a:/d']",
        "volumes: [{type: tmpfs, target: /d}]",
        |one| one.has("tmpfs").lacks("volumes ="),
    );
    changed(
        "volumes: [{type: tmpfs, target: /d}]",
        "volumes: ['/srv/a:/d']",
        |one| one.lacks("tmpfs"),
    );
    changed("secrets: [s]", "secrets: [s]", |one| one.lacks("S_2"));
    changed("env_file: [a.env, b.env]", "env_file: a.env", |one| {
        one.has(r#"A = "2""#)
    });
    changed(
        "env_file: gone.env",
        "env_file: [{path: gone.env, required: false}]",
        |one| one.lacks("gone_env"),
    );
}

#[test]
fn reset_removes_a_dependency_or_a_network() {
    for base in ["depends_on: [b, c]", "depends_on: {b: {}, c: {}}"] {
        changed(base, "depends_on: {b: !reset null}", |one| {
            one.has("needs = [homelab_app.c.name]")
        });
    }
    for base in ["networks: [n, m]", "networks: {n: {}, m: {}}"] {
        changed(base, "networks: {m: !reset null}", |one| {
            one.lacks("homelab_private_network.m")
        });
    }
    changed(
        "depends_on: {b: {condition: service_completed_successfully}}",
        "depends_on: [b]",
        |one| one.lacks("homelab_job"),
    );
}

#[test]
fn reset_removes_a_variable_only_from_a_mapping() {
    let change = "environment: {AB: !reset null}";
    changed("environment: {AB: 2}", change, |one| one.lacks("AB ="));
    changed("environment: [AB=2]", change, |one| one.has(r#"AB = "2""#));
}

#[test]
fn an_env_file_sees_the_environment_and_the_earlier_files() {
    for (environment, first, second, expected) in [
        ("{}", "X=1", "", "1"),
        ("{}", "X=1", "X", "1"),
        ("{}", "X=1", "X=2", "2"),
        ("{X: 7}", "X=1", "X=2", "7"),
    ] {
        let text = web(&format!(
            "env_file: [a.env, b.env]\nenvironment: {environment}"
        ));
        let second = format!("{second}\nY=${{X:-0}}");
        project(
            &[
                ("compose.yaml", &text),
                ("a.env", first),
                ("b.env", &second),
            ],
            |_| {},
        )
        .has(&format!(r#"default = "{expected}""#))
        .has("Y = var.x")
        .has("X = ");
    }
}

#[test]
fn a_command_is_split_as_in_compose() {
    for (command, expected) in [
        (
            r#"a "%s\t%s" x\ty '\t'"#,
            r#"["a", "%s\t%s", "x\ty", "\\t"]"#,
        ),
        ("a `b c` $$(d e)", r#"["a", "`b c`", "$(d e)"]"#),
        ("a 2>/dev/null", r#"["a"]"#),
    ] {
        service(&format!("command: {command}")).has(expected);
    }
}

#[test]
fn rare_spellings_mean_what_they_mean_in_compose() {
    let mode = |mode| {
        file(
            &(web(&format!("configs: [{{source: s, mode: {mode}}}]"))
                + "configs: {s: {content: a}}"),
        )
    };
    mode("'440'").has(r#""0440""#);
    mode("288").has(r#""0440""#);
    service("volumes: ['/srv/a:/a/../b:ro,rw']").has(r#"a = { path = "/b" }"#);
    service("volumes: ['~:/home', '.:/here']").lacks("subpath");
    service("healthcheck: {test: []}").has("image = {}");
    service("environment: {A: '${X:-a{b}'}").has("a{b");
    service("environment: {A: 2001-01-01}").reports(Severity::Warning, 4, "A keeps its text");
    project(
        &[
            ("compose.yaml", &web("env_file: a.env")),
            ("a.env", r#"A_NAME="\0101\f""#),
        ],
        |_| {},
    )
    .has(r#""A\u000c""#);
}
