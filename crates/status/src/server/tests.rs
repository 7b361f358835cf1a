//! Tests the routes and each limit, over in-memory connections and on a virtual clock.

use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::time::{Instant, sleep, timeout};

use super::{
    MAX_CONNECTIONS, MAX_HEADER_BYTES, MAX_REQUESTS_PER_CONNECTION, REQUEST_TIMEOUT, Server,
};
use crate::fixture::status;

const KEEP_ALIVE: &str = "HEAD / HTTP/1.1\r\n\r\n";

/// Opens a connection that buffers `capacity` bytes in each direction, and sends `text`.
async fn connect(server: &Server, capacity: usize, text: &str) -> DuplexStream {
    let (mut visitor, connection) = duplex(capacity);
    server.serve(connection);
    visitor
        .write_all(format!("PROXY TCP4 10.0.0.2 10.0.0.1 50000 9440\r\n{text}").as_bytes())
        .await
        .expect("an open connection");
    visitor
}

async fn read_until_closed(mut visitor: DuplexStream) -> String {
    let mut text = String::new();
    let read = timeout(REQUEST_TIMEOUT * 10, visitor.read_to_string(&mut text)).await;
    read.expect("the server closes the connection")
        .expect("text");
    text
}

async fn ask(server: &Server, request: &str, headers: &str) -> String {
    let request = format!("{request} HTTP/1.1\r\nConnection: close\r\n{headers}\r\n");
    read_until_closed(connect(server, 1 << 20, &request).await).await
}

#[tokio::test(start_paused = true)]
async fn every_answer_has_its_type_and_the_protective_headers() {
    let server = Server::default();
    for (request, code, content_type) in [
        ("GET /", 200, "text/html"),
        ("GET /status.json?a=b", 200, "application/json"),
        ("GET /metrics", 200, "application/openmetrics-text"),
        ("GET /page.css", 200, "text/css"),
        ("GET /page.js", 200, "text/javascript"),
        ("GET /good.svg", 200, "image/svg+xml"),
        ("GET /../Cargo.toml", 404, "text/plain"),
        ("POST /", 405, "text/plain"),
    ] {
        let answer = ask(&server, request, "").await;
        for text in [
            &format!("HTTP/1.1 {code} "),
            &format!("content-type: {content_type}"),
            "content-security-policy: default-src 'none'; ",
            "x-content-type-options: nosniff",
            "cache-control: no-store",
        ] {
            assert!(
                answer.contains(text),
                "{request}: {text} is not in {answer}"
            );
        }
    }
    assert!(ask(&server, "HEAD /", "").await.ends_with("\r\n\r\n"));
}

#[tokio::test(start_paused = true)]
async fn a_document_is_rendered_once_a_second() {
    let server = Server::default();
    server.update(status("first"));
    assert!(ask(&server, "GET /", "").await.contains("homelab first"));
    server.update(status("second"));
    sleep(Duration::from_millis(999)).await;
    assert!(ask(&server, "GET /", "").await.contains("homelab first"));
    sleep(Duration::from_millis(1)).await;
    assert!(ask(&server, "GET /", "").await.contains("homelab second"));
}

#[tokio::test(start_paused = true)]
async fn long_headers_are_refused() {
    let server = Server::default();
    for (length, code) in [(MAX_HEADER_BYTES - 100, 200), (MAX_HEADER_BYTES, 431)] {
        let answer = ask(
            &server,
            "HEAD /",
            &format!("Cookie: {}\r\n", "a".repeat(length)),
        )
        .await;
        assert!(
            answer.starts_with(&format!("HTTP/1.1 {code} ")),
            "{length}: {answer}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_gets_a_limited_number_of_answers() {
    let requests = KEEP_ALIVE.repeat(MAX_REQUESTS_PER_CONNECTION + 5);
    let answers = read_until_closed(connect(&Server::default(), 1 << 20, &requests).await).await;
    assert_eq!(
        answers.matches("200 OK").count(),
        MAX_REQUESTS_PER_CONNECTION
    );
}

#[tokio::test(start_paused = true)]
async fn a_visitor_who_sends_slowly_is_disconnected() {
    let start = Instant::now();
    let mut visitor = connect(&Server::default(), 1024, "GET / HTTP/1.1\r\nCookie: ").await;
    sleep(REQUEST_TIMEOUT / 2).await;
    visitor.write_all(b"a").await.expect("an open connection");
    assert_eq!(read_until_closed(visitor).await, "");
    assert_eq!(start.elapsed(), REQUEST_TIMEOUT);
}

#[tokio::test(start_paused = true)]
async fn a_visitor_who_reads_slowly_is_disconnected() {
    let visitor = connect(&Server::default(), 64, "GET / HTTP/1.1\r\n\r\n").await;
    sleep(REQUEST_TIMEOUT + Duration::from_secs(1)).await;
    assert_eq!(read_until_closed(visitor).await.len(), 64);
}

#[tokio::test(start_paused = true)]
async fn each_request_renews_the_time_of_its_connection() {
    let mut visitor = connect(&Server::default(), 1 << 20, KEEP_ALIVE).await;
    for _ in 0..3 {
        sleep(REQUEST_TIMEOUT - Duration::from_secs(1)).await;
        visitor
            .write_all(KEEP_ALIVE.as_bytes())
            .await
            .expect("an open connection");
    }
    assert_eq!(
        read_until_closed(visitor).await.matches("200 OK").count(),
        4
    );
}

#[tokio::test(start_paused = true)]
async fn a_new_visitor_displaces_only_the_oldest_one() {
    let (server, start) = (Server::default(), Instant::now());
    let mut idle = Vec::new();
    for _ in 0..MAX_CONNECTIONS {
        idle.push(connect(&server, 1024, "GET /").await);
    }
    // The second visit takes the place of the first, which has ended.
    for _ in 0..2 {
        assert!(ask(&server, "GET /", "").await.contains("200 OK"));
    }
    read_until_closed(idle.remove(0)).await;
    assert_eq!(start.elapsed(), Duration::ZERO);
    read_until_closed(idle.remove(0)).await;
    assert_eq!(start.elapsed(), REQUEST_TIMEOUT);
}

#[tokio::test(start_paused = true)]
async fn a_visitor_from_the_internet_gets_no_answer() {
    let (mut visitor, connection) = duplex(1 << 20);
    Server::default().serve(connection);
    let text = format!("PROXY TCP4 203.0.113.7 10.0.0.1 50000 9440\r\n{KEEP_ALIVE}");
    visitor
        .write_all(text.as_bytes())
        .await
        .expect("an open connection");
    assert_eq!(read_until_closed(visitor).await, "");
}
