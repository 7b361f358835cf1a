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
