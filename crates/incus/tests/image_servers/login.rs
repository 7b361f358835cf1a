//! Tests authentication against a mock registry.

use incus::image_server::oci::Repository;
use incus::image_server::{Credentials, Error};

use super::{Server, digest, digest_header, reply};

/// The suffix of a request with the Basic credentials `me:right`.
const RIGHT: &str = " with bWU6cmlnaHQ=";

async fn look_up(server: &Server, name: &str, password: Option<&str>) -> Result<String, Error> {
    let credentials = password.map(|password| Credentials::new("me", password));
    let mut repository = Repository::new(&server.url, name).with_credentials(credentials);
    repository.digest("1").await
}

fn challenge(text: &str) -> String {
    reply(
        "401 Unauthorized",
        &format!("www-authenticate: {text}\r\n"),
        "",
    )
}

#[tokio::test]
async fn a_registry_that_asks_for_a_password_gets_it() {
    let server = Server::start(|question, _| {
        if question.ends_with(RIGHT) {
            reply("200 OK", &digest_header(&digest("ab")), "")
        } else {
            challenge("Basic realm=\"r\"")
        }
    });
    let found = look_up(&server, "web", Some("right")).await;
    assert_eq!(found.expect("a digest"), digest("ab"));
    let wrong = look_up(&server, "web", Some("wrong")).await;
    assert!(matches!(wrong, Err(Error::WrongLogin)), "{wrong:?}");
    let none = look_up(&server, "web", None).await;
    assert!(matches!(none, Err(Error::Login { .. })), "{none:?}");
}

#[tokio::test]
async fn exchanges_the_password_for_a_token() {
    let server = Server::start(|question, url| {
        if question.starts_with("GET /token") && question.ends_with(RIGHT) {
            reply("200 OK", "", r#"{"token":"abc"}"#)
        } else if question == "HEAD /v2/web/manifests/1 as abc" {
            reply("200 OK", &digest_header(&digest("ab")), "")
        } else {
            challenge(&format!("Bearer realm=\"{url}/token\""))
        }
    });
    let found = look_up(&server, "web", Some("right")).await;
    assert_eq!(found.expect("a digest"), digest("ab"));
    let wrong = look_up(&server, "web", Some("wrong")).await;
    assert!(matches!(wrong, Err(Error::WrongLogin)), "{wrong:?}");
    let other = look_up(&server, "other", Some("right")).await;
    assert!(matches!(other, Err(Error::Denied { .. })), "{other:?}");
}

#[tokio::test]
async fn the_target_of_a_redirect_cannot_ask_for_the_password() {
    let elsewhere = Server::start(|_, url| challenge(&format!("Bearer realm=\"{url}/token\"")));
    let location = format!("location: {}/there\r\n", elsewhere.url);
    let server = Server::start(move |_, _| reply("307 Temporary Redirect", &location, ""));
    let found = look_up(&server, "web", Some("right")).await;
    assert!(found.is_err(), "{found:?}");
    assert_eq!(elsewhere.asked(), ["HEAD /there"]);
}
