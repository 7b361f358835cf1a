//! Formats `TF_REATTACH_PROVIDERS`, which makes OpenTofu use a provider that already runs with `--debug`.

use std::path::Path;

use serde_json::json;

/// Returns the shell assignment of `TF_REATTACH_PROVIDERS`. `"Test": true` keeps OpenTofu from killing the provider.
pub(crate) fn line(address: &str, process: u32, socket: &Path) -> String {
    let provider = json!({
        "Protocol": "grpc",
        "ProtocolVersion": 6,
        "Pid": process,
        "Test": true,
        "Addr": { "Network": "unix", "String": socket.display().to_string() },
    });
    // The shell gets the JSON in single quotes, so escape each single quote in the JSON.
    let providers = json!({ address: provider })
        .to_string()
        .replace('\'', r"'\''");
    format!("TF_REATTACH_PROVIDERS='{providers}'\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_reads_the_line() {
        let line = line("registry.example/a/b", 7, Path::new("/tmp/it's/socket"));
        let script = format!("{line}printf %s \"$TF_REATTACH_PROVIDERS\"");
        let said = std::process::Command::new("sh")
            .args(["-c", &script])
            .output();
        let said: serde_json::Value =
            serde_json::from_slice(&said.expect("a shell").stdout).expect("JSON");
        let provider = &said["registry.example/a/b"];
        assert_eq!(provider["Addr"]["String"], "/tmp/it's/socket");
        assert_eq!(
            (&provider["Pid"], &provider["Test"]),
            (&json!(7), &json!(true))
        );
        assert_eq!(provider["ProtocolVersion"], 6);
    }
}
