//! Tests which secrets go into the secrets file, and which share an entry.

use std::sync::Arc;

use super::*;

fn with_file(files: &[(&str, &str)], stored: &[&str]) -> Outcome {
    project(files, |options| {
        options.stored_secrets = Some(Arc::new(
            stored.iter().map(|name| (*name).to_owned()).collect(),
        ));
    })
}

#[test]
fn the_version_of_an_app_follows_each_of_its_secrets() {
    let text = web("environment: {API_TOKEN: hunter22, URL: 'redis://:hunter33@r'}");
    let outcome = with_file(&[("compose.yaml", &text)], &[]);
    outcome
        .has("redis://:${local.secrets.url_password}@r")
        .has("secrets_wo_version = sum([")
        .has("local.secret_versions.api_token, local.secret_versions.url_password")
        .lacks("TF_VAR")
        .lacks("hunter");
    assert_eq!(
        outcome.secrets,
        [
            ("api_token".into(), "hunter22".into()),
            ("url_password".into(), "hunter33".into())
        ]
    );
}

#[test]
fn a_secret_without_a_value_is_a_variable_unless_the_file_has_it() {
    let text = web("environment: ['A=${A_TOKEN}', 'B=${B_TOKEN}']");
    let outcome = with_file(&[("compose.yaml", &text)], &["b_token"]);
    outcome
        .has("A = var.a_token")
        .has("secrets_wo_version = local.secret_versions.b_token");
    assert!(outcome.secrets.is_empty());
}

#[test]
fn a_file_with_a_secret_no_longer_needs_the_compose_folder() {
    let text = "services:\n  a: {image: a, secrets: [db]}\n  b: {image: b, secrets: [db]}\nsecrets:\n  db: {file: db.txt}\n";
    let outcome = with_file(&[("compose.yaml", text), ("db.txt", "hunter22\n")], &[]);
    outcome.has("local.secrets.db_txt").lacks("file(");
    assert_eq!(outcome.secrets, [("db_txt".into(), "hunter22\n".into())]);
}

#[test]
fn equal_secrets_are_merged_as_a_guess_and_unset_ones_stay_apart() {
    service("environment:\n  JWT_KEY: hunter22\n  TOKEN_SALT: hunter22\n  A_PASSWORD: 'null'\n  B_PASSWORD: 'null'\n  DRIVER: 'null'")
        .reports(Severity::Guess, 6, "TOKEN_SALT has the same value")
        .has("B_PASSWORD = var.b_password")
        .has(r#"DRIVER = "null""#);
}

#[test]
fn an_empty_password_is_a_secret_so_that_its_value_stays_out_of_git() {
    let text = web("environment: ['DB_PASSWD=']");
    file(&text)
        .has("secrets_wo = { DB_PASSWD = var.db_passwd }")
        .reports(Severity::Todo, 4, "TF_VAR_db_passwd");
    with_file(&[("compose.yaml", &text)], &[]).reports(
        Severity::Todo,
        4,
        "homelabctl secret set db_passwd",
    );
}
