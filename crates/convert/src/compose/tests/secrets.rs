//! Tests that no secret reaches the HCL, the report or a copy.

use super::*;

#[test]
fn a_password_is_one_ephemeral_variable_for_all_its_users() {
    file("services:\n  app:\n    image: a\n    environment: {URL: 'postgres://u:hunter22@db/x', OTHER: 'say hunter22', PASSWORD_FILE: /a}\n  db:\n    image: b\n    environment: {DB_PASSWORD: hunter22}\n")
        .has(r#"variable "db_password" { type = string ephemeral = true"#)
        .has(r#"URL = "postgres://u:${var.db_password}@db/x", OTHER = "say ${var.db_password}""#)
        .has(r#"environment = { PASSWORD_FILE = "/a" }"#)
        .reports(Severity::Todo, 7, "TF_VAR_db_password")
        .lacks("hunter22");
}

#[test]
fn a_weak_password_does_not_replace_the_user_of_the_same_name() {
    service(
        "environment: {DB_USER: feeds, DB_PASSWORD: feeds, URL: 'mysql://feeds:feeds@db/feeds'}",
    )
    .has(r#""mysql://feeds:${var.db_password}@db/feeds""#)
    .has(r#"DB_USER = "feeds""#);
}

#[test]
fn secrets_in_env_files_commands_and_checks_stay_out() {
    for settings in [
        "environment: ['A=${URL}']",
        "environment: ['API_TOKEN=${PLAIN}']",
        "environment: ['A=${B_SECRET:-hunter22}']",
        "environment: ['A=host=db password=hunter22']",
        "env_file: a.env",
        "command: nginx --requirepass hunter22",
        "entrypoint: [run, '--api-key=hunter22']",
        "healthcheck: {test: [CMD, mysqladmin, ping, -phunter22]}",
        "healthcheck: {test: \"redis-cli -a 'hunter22' ping\"}",
        "healthcheck: {test: 'curl -u admin:hunter22 localhost'}",
    ] {
        let files = [
            ("compose.yaml", &*web(settings)),
            (".env", "URL=redis://:hunter22@r\nPLAIN=hunter22"),
            ("a.env", "SECRET_KEY=hunter22"),
        ];
        project(&files, |_| {})
            .has("secrets_wo = {")
            .lacks("hunter22");
    }
}

#[test]
fn a_shell_fills_in_the_secret_of_a_command_or_the_command_is_refused() {
    service("entrypoint: [run, 'a b', --token, hunter22]").has(
        r#"entrypoint = ["sh", "-c", "exec run \"a b\" --token \"$${SECRET_WEB_PASSWORD}\""]"#,
    );
    service("command: tunnel --token hunter22")
        .reports(Severity::Error, 4, "secret in its command")
        .lacks("hunter22");
}

#[test]
fn a_file_with_a_secret_is_never_copied() {
    let compose = web("volumes: ['./a.conf:/a.conf:ro', './b.conf:/b.conf:ro']\nsecrets: [db]")
        + "secrets:\n  db: {file: db.txt}\n";
    let outcome = project(
        &[
            ("compose.yaml", &compose),
            ("a.conf", "port = 1"),
            ("b.conf", "password: hunter22"),
            ("db.txt", "x"),
        ],
        |_| {},
    );
    outcome
        .has(r#"content = file("${path.module}/files/a.conf")"#)
        .has(r#"FILE_B_CONF = file("${path.module}/../demo/b.conf")"#)
        .has(r#""/run/secrets/db" = { secret = "FILE_RUN_SECRETS_DB" }"#);
    assert_eq!(outcome.copies, ["files/a.conf"]);
}

#[test]
fn a_secret_in_the_content_of_a_config_stays_out() {
    for (content, expected) in [
        (
            r"port: 1\npassword: hunter22\n",
            "port: 1 password: ${var.app_password}",
        ),
        (
            r#"{\"user\":\"a\",\"token\":\"hunter22\"}"#,
            r#"${var.app_password}\"}"#,
        ),
        (
            r#"password: \"hunter22\" # note"#,
            r#"\"${var.app_password}\" # note"#,
        ),
        (
            r"password: hunter22 x # note",
            ": ${var.app_password} # note",
        ),
        ("$db['password'] = 'hunter22';", "= '${var.app_password}';"),
        ("'secret' => 'hunter22',", "=> '${var.app_password}',"),
        (r#"token = \"hunter22\",\nb = 1"#, "${var.app_password}"),
        (r"user: ${WHO}\nencryptionKey: hunter22", "${var.who}"),
        (
            r"secret: |\n  hunter22\nport: 1",
            "secret: | ${var.app_password}",
        ),
        (
            r"a:\n  secret: >+ # note\n    first\n\n    hunter22\n  port: 1",
            "# note ${var.app_password} port: 1",
        ),
        (
            r"a\n-----BEGIN EC PRIVATE KEY-----\nhunter22\n-----END EC PRIVATE KEY-----\nb",
            "a ${var.app_password} b",
        ),
    ] {
        let configs = format!("configs:\n  app: {{content: \"{content}\"}}\n");
        let mut outcome = file(&(web("configs: [app]") + &configs));
        outcome.hcl = Vec::from_iter(outcome.hcl.replace("\\n", " ").split_whitespace()).join(" ");
        outcome
            .has("secrets_wo = {")
            .has(expected)
            .lacks("hunter22");
    }
}

#[test]
fn webhooks_tokens_in_urls_and_inline_settings_stay_out() {
    for (variable, kept) in [
        (
            "WEBHOOK_URL=https://chat.example.org/hooks/hunter22",
            "var.webhook_url",
        ),
        (
            "DISCORD_WEBHOOK=https://example.org/1/hunter22",
            "var.discord_webhook",
        ),
        (
            "A=https://discord.com/api/webhooks/1/hunter22",
            "/api/webhooks/${var.",
        ),
        (
            "A=discord://hunter22@1,tgram://1:hunter22/2",
            "},tgram://${var.",
        ),
        (
            "A=https://hunter22@example.org/a.git",
            "}@example.org/a.git",
        ),
        (
            r#"A={"auth": {"password": "a\"hunter22"}, "port": 1}"#,
            r#"}\"}, \"port\": 1}"#,
        ),
        (
            r#"A=rails['smtp_password'] = "hunter22"; port = 1"#,
            "; port = 1",
        ),
        ("A=array('secret' => 'hunter22')", "}')"),
        (
            r#"A=curl -H "X-Api-Key: hunter22" localhost"#,
            r#"}\" localhost"#,
        ),
        ("A=curl -H X-Api-Key:hunter22 localhost", "} localhost"),
        (
            r#"A=curl -d "{\"token\":\"hunter22\"}" localhost"#,
            " localhost",
        ),
        ("A=Authorization: Basic hunter22", "Basic ${var."),
    ] {
        service(&format!("environment: [{variable:?}]"))
            .has("secrets_wo = {")
            .has(kept)
            .lacks("hunter22");
    }
    for test in [
        r#"[CMD, curl, -H, "X-Api-Key: hunter22", localhost]"#,
        r#"'curl -H "X-Api-Key: hunter22" localhost'"#,
    ] {
        service(&format!("healthcheck: {{test: {test}}}"))
            .has("localhost")
            .lacks("hunter22");
    }
}

#[test]
fn addresses_and_names_of_users_are_no_secrets() {
    for variable in [
        "WEBHOOK_URL=https://flows.example.org/",
        "A=http://auth:9091/verify",
        "A=postgresql://feeds@db/feeds",
        "A=ssh://git@example.org/a.git",
        "A=https://example.org/@name",
        r#"A={"auth": false}"#,
        "A=Authorization: Bearer $$TOKEN",
        r#"A=[ "$$PASSWORD" = unset ]"#,
    ] {
        service(&format!("environment: [{variable:?}]"))
            .has("environment = {")
            .lacks("secrets_wo");
    }
}

#[test]
fn the_report_says_that_a_variable_takes_only_a_part_of_a_url() {
    service("environment: {NOTIFY: 'https://chat.example/api/webhooks/12/hunter22'}")
        .has("/api/webhooks/${var.notify_password}")
        .reports(Severity::Todo, 4, "only the secret part")
        .lacks("NOTIFY_PASSWORD");
}

#[test]
fn the_values_of_env_files_stay_out_of_the_hcl_unless_they_are_plainly_harmless() {
    let compose = web("env_file: app.env\nenvironment: {CODE: 'x-${INVITE}', PORT: '${PORT}'}");
    let files = [
        ("compose.yaml", compose.as_str()),
        (".env", "INVITE=swordfish\nPORT=8080\n"),
        ("app.env", "SHOP_OTPKEY=sample-4711\nTZ=Europe/Vienna\n"),
    ];
    project(&files, |_| {})
        .has("Europe/Vienna")
        .has("8080")
        .has("SHOP_OTPKEY = var.shop_otpkey")
        .lacks("sample-4711")
        .lacks("swordfish");
}

#[test]
fn files_of_logins_and_files_that_others_cannot_read_are_secret() {
    use std::os::unix::fs::PermissionsExt as _;
    let compose = web("volumes: ['./users:/users:ro', './a:/a:ro', './id:/id:ro']");
    let files = [
        ("compose.yaml", compose.as_str()),
        ("users", "anna:plain\n"),
        ("a", "anna:$2y$05$abcdefghijklmnopqrstuu\n"),
        ("id", "text\n"),
    ];
    project(&files, |options| {
        let private = std::fs::Permissions::from_mode(0o600);
        std::fs::set_permissions(options.file.with_file_name("id"), private).expect("a mode");
    })
    .has(r#"secret = "FILE_USERS""#)
    .has(r#"secret = "FILE_A""#)
    .has(r#"secret = "FILE_ID""#)
    .has(r#"mode = "0600""#);
}

#[test]
fn a_password_that_is_a_word_changes_no_path_and_no_text_unreported() {
    service("environment: {ADMIN_PASSWORD: photos, LIBRARY: /srv/photos/all, TITLE: my photos}")
        .has(r#"LIBRARY = "/srv/photos/all""#)
        .reports(
            Severity::Guess,
            4,
            "TITLE has the value of the secret `admin_password`",
        );
    service("environment: {TOKEN: x7Kq29abcd, HOOK: /hooks/x7Kq29abcd}").lacks("x7Kq29abcd");
}
