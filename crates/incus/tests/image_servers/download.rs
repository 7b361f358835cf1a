//! Tests the download of a file.

use incus::image_server::{Download, Error};

use super::{Server, reply};

async fn download(server: &Server) -> Result<Vec<u8>, Error> {
    let mut download = Download::start(&format!("{}/hunter2?token=hunter2", server.url)).await?;
    let mut all = Vec::new();
    while let Some(chunk) = download.chunk().await? {
        all.extend_from_slice(&chunk);
    }
    Ok(all)
}

#[tokio::test]
async fn a_download_follows_a_redirect_to_another_server() {
    let mirror = Server::start(|_, _| reply("200 OK", "", &"disk".repeat(500_000)));
    let location = format!("location: {}/asset?signature=1\r\n", mirror.url);
    let server = Server::start(move |_, _| reply("302 Found", &location, ""));
    assert!(download(&server).await.expect("a file") == b"disk".repeat(500_000));
    assert_eq!(mirror.asked(), ["GET /asset?signature=1"]);
}

#[tokio::test]
async fn a_failed_download_names_only_the_server() {
    let broken = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n1\r\na\r\nno size\r\n";
    for (answer, words) in [
        (reply("404 Not Found", "", "gone"), "status 404"),
        (
            reply("302 Found", "location: /hunter2\r\n", ""),
            "redirects",
        ),
        (broken.to_owned(), "Broken"),
    ] {
        let server = Server::start(move |_, _| answer.clone());
        let error = download(&server).await.expect_err("a failure");
        let said = format!("{error} {error:?}");
        assert!(said.contains(words) && !said.contains("hunter2"), "{said}");
    }
}
