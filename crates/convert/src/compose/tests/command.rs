//! Tests commands with a secret, in an image without a shell.

use super::*;

#[test]
fn the_token_of_a_tunnel_becomes_a_variable() {
    for option in ["--token ${TOKEN}", "--token=correct-horse"] {
        file(&format!(
            "services:\n  a:\n    image: cloudflare/cloudflared\n    command: tunnel run {option}\n"
        ))
        .has(r#"command = ["tunnel", "run"]"#)
        .has("secrets_wo = { TUNNEL_TOKEN = var.")
        .lacks("horse");
    }
}

#[test]
fn a_database_gets_its_program_before_options_with_a_secret() {
    for (image, program) in [
        ("redis:8-alpine", "redis-server"),
        ("docker.io/library/redis", "redis-server"),
        ("docker.io/valkey/valkey:9", "valkey-server"),
    ] {
        file(&format!(
            "services:\n  a:\n    image: {image}\n    command: --requirepass correct-horse\n"
        ))
        .has(&format!("docker-entrypoint.sh) {program} --requirepass"))
        .lacks("horse");
    }
}

#[test]
fn options_with_a_secret_are_refused_if_the_program_is_unknown() {
    file("services:\n  a:\n    image: example/redis\n    command: --requirepass correct-horse\n")
        .reports(Severity::Error, 4, "secret in its command");
}

#[test]
fn the_log_mode_of_a_header_is_no_secret() {
    for mode in ["keep", "drop", "redact"] {
        let option = format!("--accesslog.fields.headers.names.X-Api-Key={mode}");
        service(&format!("command: ['{option}']")).has(&option);
    }
    service("command: ['--accesslog.fields.headers.names.Authorization=drop']").has("=drop");
    service("environment: {TRAEFIK_ACCESSLOG_FIELDS_HEADERS_NAMES_AUTHORIZATION: redact}")
        .has(r#"AUTHORIZATION = "redact""#);
    service("environment: {DB_PASSWORD: redact}").lacks("redact");
}
