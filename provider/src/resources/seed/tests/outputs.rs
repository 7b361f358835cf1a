//! Tests a seed's `output` and `encrypt_to`, seeds created by the provider's first release, and values read from files.

use super::*;

/// Each error points at its attribute and never repeats a private key.
#[test]
fn rejects_invalid_outputs_and_recipients() {
    let output = |path: &str, format: &str| {
        let output = Value::object([("path", path.into()), ("format", format.into())]);
        with(&seed(), "output", output)
    };
    let to = |config: Value, recipient: &str| {
        with(&config, "encrypt_to", Value::List(vec![recipient.into()]))
    };
    let key = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX";
    for (config, path) in [
        (output("", "tar"), "output.path"),
        (output("/tmp", "tar"), "output.path"),
        (output("seeds/", "tar"), "output.path"),
        (output("/dev/null", "tar"), "output.path"),
        (output("a.tar", "zip"), "output.format"),
        (to(output("a.tar", "tar"), "age1x"), "encrypt_to[0]"),
        (to(output("a.tar", "tar"), key), "encrypt_to[0]"),
        (to(seed(), "age1x"), "encrypt_to"),
    ] {
        let said = output::check(&config);
        let at: Vec<String> = said
            .iter()
            .filter_map(|one| Some(one.path.as_ref()?.to_string()))
            .collect();
        assert_eq!(at, [path]);
        assert!(!format!("{said:?}").contains("GFPYYSJZ"), "{said:?}");
    }
}

/// The provider's first release omitted `operations-center.json`, which allows the login. An apply adds that file.
#[tokio::test]
async fn a_seed_that_locks_the_operator_out_is_made_again_with_the_same_keys() {
    let world = Fixture::new();
    let applications = Value::List(vec!["operations-center".into()]);
    let mut config = with(&seed(), "applications", applications);
    let mut machine = config.attr("machine").clone();
    machine.set_attr("role", Value::Null);
    config.set_attr("machine", machine);
    let made = world.applied(&config, &Value::Null).await;
    let file = made.attr("files").attr("operations-center.json").as_str();
    let trusted = file.expect("a file").contains("BEGIN CERTIFICATE");
    assert!(trusted && world.plan(&config, &made).state == made);

    let mut older = made.clone();
    for name in ["files", "sha256"] {
        let mut files = made.attr(name).as_map().expect("files").clone();
        files.remove("operations-center.json");
        older.set_attr(name, Value::Map(files));
    }
    assert_eq!(world.applied(&config, &older).await, made);
}

/// `file()` keeps the trailing line break, Windows adds a byte order mark and CRLF, and `openssl x509 -text` prints
/// text above the certificate.
#[tokio::test]
async fn whitespace_from_files_is_accepted_and_is_no_change() {
    let world = Fixture::new();
    let recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
    let config = |certificate: &dyn Fn(&str) -> String, line: &dyn Fn(&str) -> String| {
        let mut config = with(&seed(), "output", world.output("a.tar"));
        let pem = certificate(include_str!("break-glass.crt"));
        config.set_attr("break_glass_certificate", pem);
        config.set_attr("encrypt_to", Value::List(vec![line(recipient).into()]));
        let mut wireguard = config.attr("wireguard").clone();
        let mut hub = wireguard.attr("hub").clone();
        let key = line(hub.attr("public_key").as_str().expect("a key"));
        hub.set_attr("public_key", key);
        wireguard.set_attr("hub", hub);
        with(&config, "wireguard", wireguard)
    };
    let plain = config(&str::to_owned, &str::to_owned);
    let made = world.applied(&plain, &Value::Null).await;
    for other in [
        config(&|pem| format!("{pem}\n"), &|line| format!("{line}\n")),
        config(&|pem| pem.replace('\n', "\r\n"), &|line| {
            format!("\u{feff}{line}\r\n")
        }),
        config(&|pem| format!("Certificate:\n    Data:\n{pem}"), &|line| {
            format!(" {line}")
        }),
    ] {
        let fresh = Fixture::new().plan(&other, &Value::Null);
        assert!(!fresh.diagnostics.has_errors(), "{:?}", fresh.diagnostics);
        let again = world.plan(&other, &made);
        assert_eq!(
            (again.state, summaries(&again.diagnostics)),
            (made.clone(), Vec::new())
        );
    }
}
