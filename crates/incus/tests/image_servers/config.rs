//! Tests reading the configuration of an OCI image from a mock registry.

use incus::image_server::Error;
use incus::image_server::oci::{Config, Repository};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::{Server, reply};

const BLOB: &str = r#"{"config":{"Entrypoint":["docker-entrypoint.sh"],"Cmd":["postgres"],"User":"999:999",
    "StopSignal":"SIGINT","Volumes":{"/var/lib/data":{}},"Env":["A=1"]}}"#;

fn digest_of(content: &str) -> String {
    let digest = Sha256::digest(content);
    let digits: String = digest.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("sha256:{digits}")
}

fn manifest_of(blob: &str) -> String {
    json!({ "config": { "digest": digest_of(blob) } }).to_string()
}

fn index_of(manifest: &str) -> String {
    let entry = |digest: String, architecture| json!({ "digest": digest, "platform": { "os": "linux", "architecture": architecture } });
    let manifests = [
        entry(digest_of("other"), "arm64"),
        entry(digest_of(manifest), "amd64"),
    ];
    json!({ "manifests": manifests }).to_string()
}

/// Responds with the document whose digest is in the request, or with 404.
fn serve(question: &str, documents: &[&str]) -> String {
    let mut documents = documents.iter();
    match documents.find(|document| question.contains(&digest_of(document))) {
        Some(document) => reply("200 OK", "", document),
        None => reply("404 Not Found", "", ""),
    }
}

async fn read(server: &Server, top: &str, architecture: &str) -> Result<Config, Error> {
    let mut repository = Repository::new(&server.url, "db");
    repository.config(&digest_of(top), architecture).await
}

#[tokio::test]
async fn reuses_the_token_but_never_sends_it_to_the_blob_store() {
    let store = Server::start(|_, _| reply("200 OK", "", BLOB));
    let location = format!("location: {}/signed?by=registry\r\n", store.url);
    let manifest = manifest_of(BLOB);
    let index = index_of(&manifest);
    let documents = [index.clone(), manifest];
    let server = Server::start(move |question, url| {
        if question.starts_with("GET /token") {
            reply("200 OK", "", r#"{"token":"abc"}"#)
        } else if !question.ends_with(" as abc") {
            let wants = format!("www-authenticate: Bearer realm=\"{url}/token\"\r\n");
            reply("401 Unauthorized", &wants, "")
        } else if question.starts_with("GET /v2/db/blobs/") {
            reply("307 Temporary Redirect", &location, "")
        } else {
            serve(question, &[&documents[0], &documents[1]])
        }
    });
    let config = read(&server, &index, "x86_64").await.expect("an image");
    assert_eq!(config.entrypoint, ["docker-entrypoint.sh"]);
    assert_eq!(config.cmd, ["postgres"]);
    assert_eq!((&*config.user, &*config.stop_signal), ("999:999", "SIGINT"));
    assert_eq!(Vec::from_iter(config.volumes.keys()), ["/var/lib/data"]);
    assert_eq!(server.asked().len(), 5, "{:?}", server.asked());
    assert_eq!(store.asked(), ["GET /signed?by=registry"]);

    let error = read(&server, &index, "riscv64").await;
    let error = error.expect_err("no such architecture");
    assert!(error.is_not_found(), "{error}");
    assert!(error.to_string().ends_with("for riscv64"), "{error}");
}

#[tokio::test]
async fn settings_that_are_null_or_missing_are_empty() {
    for blob in [
        r#"{"config":{"Entrypoint":null,"Cmd":null,"User":"","Volumes":null}}"#,
        r#"{"config":null}"#,
        "{}",
    ] {
        let server = Server::start(move |question, _| serve(question, &[&manifest_of(blob), blob]));
        let config = read(&server, &manifest_of(blob), "x86_64").await;
        assert_eq!(config.expect("an image"), Config::default(), "{blob}");
    }
}

#[tokio::test]
async fn a_document_that_is_wrong_or_too_large_is_refused() {
    let with_path = json!({ "config": { "digest": "../../x" } }).to_string();
    for (manifest, blob, expected) in [
        (
            manifest_of(BLOB),
            "{}".to_owned(),
            "does not match its digest",
        ),
        (manifest_of(BLOB), "x".repeat(5 << 20), "larger than 4 MiB"),
        (with_path, BLOB.to_owned(), "not SHA-256"),
        ("{}".to_owned(), BLOB.to_owned(), "names no configuration"),
    ] {
        let served = manifest.clone();
        let server = Server::start(move |question, _| {
            let is_blob = question.contains("/blobs/");
            reply("200 OK", "", if is_blob { &blob } else { &served })
        });
        let error = read(&server, &manifest, "x86_64").await;
        let error = error.expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn a_new_build_for_one_architecture_leaves_the_others_equal() {
    let indexes = [index_of("old"), index_of("new")];
    let [old, new] = indexes.each_ref().map(|index| digest_of(index));
    let server = Server::start(move |question, _| serve(question, &[&indexes[0], &indexes[1]]));
    let mut repository = Repository::new(&server.url, "db");
    for (architecture, is_equal) in [("aarch64", true), ("x86_64", false)] {
        let wanted = [architecture.to_owned()].into();
        let before = repository.builds(&old, &wanted).await.expect("the builds");
        let after = repository.builds(&new, &wanted).await.expect("the builds");
        assert_eq!(before == after, is_equal, "{architecture}");
    }
}
