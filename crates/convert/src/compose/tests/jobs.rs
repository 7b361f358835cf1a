//! Tests which services become jobs, and what a job has.

use super::*;

const JOB: &str = r#"resource "homelab_job""#;

const WAITS: &str = "depends_on: {prepare: {condition: service_completed_successfully}}";

/// Returns a file with one service. Its settings are on line 2.
fn lone(name: &str, settings: &str) -> String {
    format!("services:\n  {name}: {{image: a, {settings}}}\n")
}

fn with_flags(compose: &str, jobs: &[&str], apps: &[&str]) -> Outcome {
    project(&[("compose.yaml", compose)], |options| {
        options.jobs = jobs.iter().map(|name| (*name).to_owned()).collect();
        options.apps = apps.iter().map(|name| (*name).to_owned()).collect();
    })
}

#[test]
fn an_awaited_service_runs_between_its_database_and_its_app() {
    let rest = "  prepare: {image: a, command: up, environment: {DB_PASSWORD: correct-horse}, depends_on: [db]}\n  db: {image: b}\n";
    file(&(web(WAITS) + rest))
        .has("needs = [homelab_app.db.name] depends_on = [homelab_job.prepare]")
        .has(r#"resource "homelab_job" "prepare" { name = "demo-prepare" stack = homelab_stack.demo.name image"#)
        .has("DB_PASSWORD = var.db_password } depends_on = [homelab_app.db]")
        .lacks("correct-horse")
        .reports(Severity::Guess, 5, "web waits for its end")
        .reports(Severity::Warning, 5, "not at each start");
}

#[test]
fn a_service_stays_a_job_when_its_dependant_is_skipped() {
    let compose = web(WAITS) + "  prepare: {image: a}\n";
    project(&[("compose.yaml", &compose)], |options| {
        options.skip = vec!["web".to_owned()];
    })
    .has(JOB);
}

#[test]
fn a_job_has_no_attribute_of_a_server() {
    let rest = "  prepare:\n    image: a\n    ports: ['80:80']\n    healthcheck: {test: a}\n    labels: {caddy: a.example.org}\n    container_name: box\n  other: {image: a, depends_on: {prepare: {condition: service_healthy}}}\n";
    file(&(web(WAITS) + rest))
        .has(JOB)
        .lacks("service =")
        .lacks("health =")
        .lacks("proxy_sites")
        .lacks(r#""box""#)
        .reports(Severity::Warning, 7, "publishes no ports")
        .reports(Severity::Warning, 11, "waits for its end");
}

#[test]
fn a_lone_task_becomes_a_job_without_replicas() {
    for (name, restart) in [
        ("report", "restart: 'no'"),
        ("report", "deploy: {restart_policy: {condition: none}}"),
        ("report", "restart: 'no', healthcheck: {disable: true}"),
        ("migrate", "restart: on-failure"),
        ("db_init", "restart: 'on-failure:3'"),
    ] {
        file(&lone(name, restart))
            .has(JOB)
            .lacks("replicas")
            .lacks("homelab_stack")
            .reports(Severity::Guess, 2, &format!("`--app {name}`"));
    }
}

#[test]
fn a_server_stays_an_app_whatever_its_restart_says() {
    for restart in ["'no'", "on-failure"] {
        for (settings, other, sign) in [
            ("ports: ['80:80']", "", "`ports`"),
            ("expose: [80]", "", "`expose`"),
            ("healthcheck: {test: a}", "", "`healthcheck`"),
            ("labels: [caddy=a.example.org]", "", "a route"),
            ("network_mode: host", "", "`network_mode: host`"),
            ("", "depends_on: [db]", "web depends on it"),
            ("", "links: ['db:base']", "web depends on it"),
            ("", "environment: ['URL=redis://db:1']", "variable of web"),
        ] {
            let db = lone("db", &format!("restart: {restart}, {settings}"));
            file(&format!("{db}  web: {{image: a, {other}}}\n"))
                .has(r#"resource "homelab_app" "db""#)
                .reports(Severity::Guess, 2, sign);
        }
    }
}

#[test]
fn an_unclear_service_stays_an_app_with_a_warning() {
    for (name, settings) in [
        ("worker", "restart: on-failure"),
        ("migrate", ""),
        ("migrate", "restart: 'no', expose: [80]"),
    ] {
        file(&lone(name, settings))
            .has("homelab_app")
            .reports(Severity::Warning, 2, "`restart`")
            .reports(Severity::Warning, 2, &format!("`--job {name}`"));
    }
    for (name, settings) in [("worker", ""), ("migrate", "restart: always")] {
        file(&lone(name, settings)).has("homelab_app").lacks("job");
    }
}

#[test]
fn the_flags_override_each_guess() {
    with_flags(&web("restart: always"), &["web"], &[]).has(JOB);
    with_flags(&web("restart: 'no'"), &[], &["web"])
        .has("homelab_app")
        .lacks("job");
    with_flags(&(web(WAITS) + "  prepare: {image: a}\n"), &[], &["prepare"])
        .has("needs = [homelab_app.prepare.name]")
        .reports(Severity::Warning, 4, "only until it is healthy");
}

#[test]
fn a_flag_with_a_wrong_name_is_an_error() {
    with_flags(&web(""), &["wbe"], &[]).reports(Severity::Error, 1, "`--job wbe` names no service");
    with_flags(&web(""), &["web"], &["web"]).reports(Severity::Error, 1, "Remove one");
}

#[test]
fn the_volumes_of_a_job_belong_to_the_stack() {
    let settings = "restart: 'no', network_mode: none, volumes: ['out:/out', /cache]";
    file(&lone("report", settings))
        .has("volumes = { out = {}, cache = {} }")
        .has("stack = homelab_stack.demo.name")
        .has(r#"out = { path = "/out", from_stack = "out" }"#)
        .has(r#"cache = { path = "/cache", from_stack = "cache" }"#)
        .reports(Severity::Warning, 2, "keeps its network");
}
