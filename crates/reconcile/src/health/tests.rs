//! Tests the health checks against a mock Incus and mock workloads.

use core::time::Duration;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex};

use domain_spec::app::secret::Secrets;
use domain_spec::value::moment::Moment;
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use incus::{Client, Endpoint};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream, UnixListener};

use super::*;
use crate::clock;
use crate::cluster::Settings;

/// A mock Incus with one workload. `start` sets its state and the headers of its heartbeat file.
struct Incus {
    cluster: Cluster,
    seen: Arc<Mutex<Vec<String>>>,
    _folder: tempfile::TempDir,
}

const HERE: &str = r#"{"status":"Running","pid":7,"network":{"eth0":{"type":"broadcast","host_name":"veth1","addresses":[
    {"family":"inet","address":"127.0.0.1","scope":"global"}]}}}"#;
const NOWHERE: &str = r#"{"status":"Running","pid":7,"network":{"eth0":{"type":"broadcast","host_name":"veth1","addresses":[
    {"family":"inet6","address":"fe80::1","scope":"link"}]}}}"#;
const ONLY_DOCKER: &str = r#"{"status":"Running","pid":7,"network":{"docker0":{"type":"broadcast","host_name":"",
    "hwaddr":"02:42:00:00:00:01","addresses":[{"family":"inet","address":"127.0.0.1","scope":"global"}]}}}"#;
const ENDED: &str = r#"{"status":"Running","pid":0,"network":{"eth0":{"type":"broadcast","host_name":"veth1","addresses":[
    {"family":"inet","address":"127.0.0.1","scope":"global"}]}}}"#;
const BUSY: &str = r#"{"type":"error","error":"Daemon is shutting down","error_code":500}"#;

impl Incus {
    fn start(state: &'static str, headers: &[(&'static str, String)]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("unix.socket");
        let listener = UnixListener::bind(&path).expect("a socket");
        let seen: Arc<Mutex<Vec<String>>> = Arc::default();
        let (kept, headers) = (Arc::clone(&seen), headers.to_vec());
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (seen, headers) = (Arc::clone(&seen), headers.clone());
                let service = service_fn(move |request: Request<Incoming>| {
                    let line = format!("{} {}", request.method(), request.uri());
                    let answer = answer(&line, state, &headers);
                    seen.lock().expect("no panic").push(line);
                    async { Ok::<_, Infallible>(answer) }
                });
                let connection =
                    http1::Builder::new().serve_connection(TokioIo::new(stream), service);
                tokio::spawn(connection);
            }
        });
        let client = Client::new(vec![Endpoint::Unix(path)]);
        let settings = Settings {
            project: "p".to_owned(),
            ..Settings::default()
        };
        Self {
            cluster: Cluster::new(client, settings),
            seen: kept,
            _folder: folder,
        }
    }

    /// Returns the requests about the workload that the mock has received.
    fn seen(&self) -> Vec<String> {
        let mut seen = self.seen.lock().expect("no panic").clone();
        seen.retain(|line| line.contains("/instances/web-g1/"));
        seen
    }
}

fn answer(line: &str, state: &str, headers: &[(&'static str, String)]) -> Response<Full<Bytes>> {
    let metadata = match line {
        "GET /1.0" => {
            let fingerprint = "c1".repeat(32);
            format!(
                r#"{{"auth":"trusted","environment":{{"server_version":"6.0.4","certificate_fingerprint":"{fingerprint}"}}}}"#
            )
        }
        "GET /1.0/instances?project=default" => "[]".to_owned(),
        "GET /1.0/instances/web-g1/state?project=p" if state == BUSY => {
            let mut response = Response::new(Full::from(BUSY));
            *response.status_mut() = hyper::StatusCode::INTERNAL_SERVER_ERROR;
            return response;
        }
        "GET /1.0/instances/web-g1/state?project=p" => state.to_owned(),
        "HEAD /1.0/instances/web-g1/files?project=p&path=%2Frun%2Fbeat"
        | "HEAD /1.0/instances/web-g1/files?project=p&path=%2Fdata%2Fbeat" => {
            let mut response = Response::new(Full::default());
            for (name, value) in headers {
                response
                    .headers_mut()
                    .insert(*name, value.parse().expect("a value"));
            }
            if headers.is_empty() {
                *response.status_mut() = hyper::StatusCode::NOT_FOUND;
            }
            return response;
        }
        other => panic!("nobody asks for {other}"),
    };
    Response::new(Full::from(format!(
        r#"{{"type":"sync","metadata":{metadata}}}"#
    )))
}

/// Starts a server that answers every connection with `bytes`, and returns its port.
async fn workload(bytes: &'static str) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("an address").port();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut request = [0; 1024];
                let length = stream.read(&mut request).await.unwrap_or(0);
                let text = String::from_utf8_lossy(&request[..length]).to_lowercase();
                let whole = text.starts_with("get /health?full=1 http/1.1\r\n")
                    && text.contains(&format!("\r\nhost: 127.0.0.1:{port}\r\n"));
                let told = if whole {
                    bytes
                } else {
                    "HTTP/1.1 400 \r\n\r\n"
                };
                let _ = stream.write_all(told.as_bytes()).await;
                // Keep the connection open without sending more.
                core::future::pending::<()>().await;
            });
        }
    });
    port
}

/// Returns a port on which nothing listens.
async fn closed() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    listener.local_addr().expect("an address").port()
}

const LIMIT: Duration = Duration::from_secs(2);

/// Returns a workload with the NIC eth0.
fn target() -> ProbeTarget {
    let config = [("volatile.eth0.name", "eth0")];
    let map = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
    let nic = BTreeMap::from([("type", "nic")].map(map));
    let devices = BTreeMap::from([("eth0".to_owned(), nic)]);
    ProbeTarget {
        name: "web-g1".to_owned(),
        started_at: None,
        exec: ExecOptions::default(),
        nics: Nics::of(&config.map(map).into(), &devices, false),
        ..ProbeTarget::default()
    }
}

async fn http(incus: &Incus, port: u16) -> Option<Probe> {
    network::http(
        &incus.cluster,
        Dialer::Direct,
        &target(),
        port,
        "/health?full=1",
        LIMIT,
        &Secrets::default(),
    )
    .await
}

async fn run(incus: &Incus, check: &Check) -> String {
    let (cluster, secrets) = (&incus.cluster, &Secrets::default());
    why(probe(cluster, Dialer::Direct, &target(), check, secrets).await)
}

fn why(probe: Option<Probe>) -> String {
    match probe {
        Some(Probe::Healthy) => "healthy".to_owned(),
        Some(Probe::Unhealthy(why) | Probe::Unfit(why)) => why,
        None => "no answer".to_owned(),
    }
}

/// 2xx and 3xx are healthy. A failure names the request and the workload.
#[tokio::test]
async fn http_status_decides_and_error_body_is_quoted() {
    let incus = Incus::start(HERE, &[]);
    for (bytes, expected) in [
        ("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok", "healthy"),
        // The check does not wait for the body of a success.
        ("HTTP/1.1 200 OK\r\ncontent-length: 99\r\n\r\n", "healthy"),
        ("HTTP/1.1 204 No Content\r\n\r\n", "healthy"),
        // The check does not follow the redirect.
        (
            "HTTP/1.1 302 Found\r\nlocation: http://127.0.0.1:1/\r\n\r\n",
            "healthy",
        ),
        (
            "HTTP/1.1 503 Service Unavailable\r\ncontent-length: 15\r\n\r\nout\n <b>of  it ",
            "GET @ of web-g1 answered 503 Service Unavailable: out <b>of it",
        ),
        // The body is incomplete, so the message quotes the part that arrived.
        (
            "HTTP/1.1 500 Internal Server Error\r\ncontent-length: 99\r\n\r\nbroken",
            "GET @ of web-g1 answered 500 Internal Server Error: broken",
        ),
        (
            "HTTP/1.1 404 Not Found\r\n\r\n",
            "GET @ of web-g1 answered 404 Not Found",
        ),
        ("", "GET @ of web-g1: no answer came within 2 s"),
        (
            "SSH-2.0-OpenSSH\r\n",
            "GET @ of web-g1: the connection broke: invalid HTTP version parsed",
        ),
    ] {
        let port = workload(bytes).await;
        let address = format!("http://127.0.0.1:{port}/health?full=1");
        let seen = why(http(&incus, port).await);
        assert_eq!(seen.replace(&address, "@"), expected, "{bytes:?}");
    }
    let state = "GET /1.0/instances/web-g1/state?project=p".to_owned();
    assert_eq!(
        incus.seen(),
        vec![state; 9],
        "one request for each question"
    );
}

#[tokio::test]
async fn a_long_error_is_quoted_from_its_beginning() {
    let incus = Incus::start(HERE, &[]);
    let text = format!("HTTP/1.1 500 \r\n\r\n{}", "x".repeat(100_000));
    let port = workload(Box::leak(text.into_boxed_str())).await;
    let told = why(http(&incus, port).await);
    assert!(
        told.ends_with(&format!(": {}", "x".repeat(LONGEST_QUOTE))),
        "{told}"
    );
    assert!(told.len() < LONGEST_QUOTE + 100, "{told}");
}

#[tokio::test]
async fn tcp_check_passes_if_the_port_accepts() {
    let incus = Incus::start(HERE, &[]);
    let tcp = async |port| {
        why(network::tcp(&incus.cluster, Dialer::Direct, &target(), port, LIMIT).await)
    };
    assert_eq!(tcp(workload("").await).await, "healthy");
    let port = closed().await;
    let refused = format!(
        "127.0.0.1:{port} of web-g1: the connection failed: Connection refused (os error 111)"
    );
    assert_eq!(tcp(port).await, format!("connecting to {refused}"));
    let http = why(http(&incus, port).await);
    assert!(
        http.ends_with("the connection failed: Connection refused (os error 111)"),
        "{http}"
    );
    assert_eq!(incus.seen().len(), 3, "one request for each question");
}

#[tokio::test]
async fn connect_timeout_hints_at_a_missing_route() {
    let incus = Incus::start(HERE, &[]);
    // This listener accepts no connection. Once its queue is full, further clients wait.
    let socket = TcpSocket::new_v4().expect("a socket");
    socket
        .bind("127.0.0.1:0".parse().expect("an address"))
        .expect("a port");
    let listener = socket.listen(0).expect("a listener");
    let address = listener.local_addr().expect("an address");
    #[expect(clippy::disallowed_methods, reason = "the test fills its own listener")]
    let queue = (0..4)
        .map(|_| tokio::time::timeout(Duration::from_millis(200), TcpStream::connect(address)));
    let _queue = futures_util::future::join_all(queue).await;
    let told = why(network::tcp(
        &incus.cluster,
        Dialer::Direct,
        &target(),
        address.port(),
        LIMIT,
    )
    .await);
    assert_eq!(
        told,
        format!(
            "connecting to {address} of web-g1: no connection within 2 s; the provider checks from this machine, \
             which may have no route to the workload's network"
        )
    );
}

#[tokio::test]
async fn a_workload_without_an_address_is_not_healthy_yet() {
    let incus = Incus::start(NOWHERE, &[]);
    let tcp = network::tcp(&incus.cluster, Dialer::Direct, &target(), 80, LIMIT).await;
    let expected = "web-g1 has no address yet on a network card that Incus gave it";
    assert_eq!(why(tcp), expected);
    assert_eq!(why(http(&incus, 80).await), expected);
}

/// Docker bridges in the workload and on the checking machine often share an address, so the wrong one would answer.
#[tokio::test]
async fn ignores_addresses_of_guest_created_interfaces() {
    let incus = Incus::start(ONLY_DOCKER, &[]);
    let port = workload("HTTP/1.1 200 OK\r\n\r\n").await;
    let expected = "web-g1 has no address yet on a network card that Incus gave it";
    assert_eq!(why(http(&incus, port).await), expected);
}

/// An old and a new workload share a volume, so the new one may find a fresh heartbeat file that the old one wrote.
#[tokio::test]
async fn a_heartbeat_of_the_generation_before_does_not_count() {
    let headers = [
        ("x-incus-type", "file".to_owned()),
        (
            "x-incus-modified",
            "2026-11-30 17:52:12 +0000 UTC".to_owned(),
        ),
        ("date", "Mon, 30 Nov 2026 17:52:20 GMT".to_owned()),
    ];
    for (started_at, expected) in [
        ("2026-11-30T17:52:11.9Z", "healthy"),
        (
            "2026-11-30T17:52:15.1Z",
            "the file /data/beat of web-g1 was written before this workload was started, and not since",
        ),
    ] {
        let incus = Incus::start(HERE, &headers);
        let target = ProbeTarget {
            started_at: clock::parse(started_at),
            ..target()
        };
        let told = why(heartbeat::file(&incus.cluster, &target, "/data/beat").await);
        assert_eq!(told, expected, "{started_at}");
    }
}

/// A heartbeat is fresh for 90 seconds by the member's clock, or by the local clock if the response has no `Date`
/// header.
#[tokio::test]
async fn a_heartbeat_is_judged_by_the_clock_of_its_server() {
    let now = clock::now();
    let ago = |seconds: i64| {
        let text = clock::rfc3339(Moment(now.0 / 1000 * 1000 - seconds * 1000));
        text.replace('T', " ").replace('Z', " +0000 UTC")
    };
    let (zone, date) = (
        "2026-11-30 23:22:12 +0530 IST",
        "Mon, 30 Nov 2026 17:53:42 GMT",
    );
    let late = "Mon, 30 Nov 2026 17:53:43 GMT";
    let early = "Mon, 30 Nov 2026 17:51:42 GMT";
    let too_early = "Mon, 30 Nov 2026 17:51:41 GMT";
    for (kind, modified, date, expected) in [
        ("file", zone, date, "healthy"),
        (
            "file",
            zone,
            late,
            "the file /run/beat of web-g1 was written 1m31s ago, which is longer than 1m30s",
        ),
        ("file", zone, early, "healthy"),
        (
            "file",
            zone,
            too_early,
            "the file /run/beat of web-g1 is from 31s in the future: compare the clocks of the workload and its member",
        ),
        ("file", &ago(20), "", "healthy"),
        (
            "file",
            &ago(-3600),
            "",
            "the file /run/beat of web-g1 is from 5",
        ),
        (
            "file",
            &ago(3600),
            "",
            "the file /run/beat of web-g1 was written 1h",
        ),
        (
            "file",
            "",
            date,
            "the file /run/beat of web-g1 does not say when it was written",
        ),
        (
            "directory",
            zone,
            date,
            "the file /run/beat of web-g1 is a directory, not a file",
        ),
        (
            "symlink",
            zone,
            date,
            "the file /run/beat of web-g1 is a symlink, not a file",
        ),
    ] {
        let headers = [
            ("x-incus-type", kind.to_owned()),
            ("x-incus-modified", modified.to_owned()),
            ("date", date.to_owned()),
        ];
        let incus = Incus::start(HERE, &headers);
        let told = why(heartbeat::file(&incus.cluster, &target(), "/run/beat").await);
        assert!(
            told.starts_with(expected),
            "{told}, not {expected}: {kind} {modified} {date}"
        );
        assert_eq!(incus.seen().len(), 2);
    }
}

/// A workload that has exited can look healthy: Incus may still list it as running, another instance may answer at its
/// address, and its heartbeat file may still be fresh.
#[tokio::test]
async fn exited_workload_fails_every_check() {
    let now = clock::rfc3339(clock::now()).replace('T', " ");
    let headers = [("x-incus-modified", now.replace('Z', " +0000 UTC"))];
    let incus = Incus::start(ENDED, &headers);
    let port = workload("HTTP/1.1 200 OK\r\n\r\n").await;
    let path = "/health?full=1".to_owned();
    for check in [
        Check::Running {},
        Check::Http { port, path },
        Check::Tcp { port },
        Check::HeartbeatFile {
            path: "/run/beat".to_owned(),
        },
    ] {
        let told = run(&incus, &check).await;
        assert_eq!(told, "its first process has ended", "{check:?}");
    }
    let state = "GET /1.0/instances/web-g1/state?project=p".to_owned();
    assert_eq!(incus.seen(), vec![state; 4]);
}

/// Just after the Incus daemon restarts, it briefly returns errors for workloads that are still running.
#[tokio::test]
async fn incus_error_gives_no_result() {
    let incus = Incus::start(BUSY, &[]);
    for check in [
        Check::Running {},
        Check::Tcp { port: 80 },
        Check::HeartbeatFile {
            path: "/run/beat".to_owned(),
        },
    ] {
        let told = run(&incus, &check).await;
        assert_eq!(told, "no answer", "{check:?}");
    }
}

#[tokio::test]
async fn missing_heartbeat_file_is_unhealthy() {
    let incus = Incus::start(HERE, &[]);
    let check = Check::HeartbeatFile {
        path: "/run/beat".to_owned(),
    };
    let told = run(&incus, &check).await;
    assert_eq!(told, "there is no file /run/beat in web-g1");
}

/// Measured: after its init exits, a container is listed as running without a pid until its stop hook finishes.
#[test]
fn alive_requires_running_status_and_a_pid() {
    let state = |status: &str, pid| InstanceState {
        status: status.to_owned(),
        pid,
        ..InstanceState::default()
    };
    for (status, pid, why) in [
        ("Running", 4711, None),
        ("Ready", 4711, None),
        ("Running", -1, Some("its first process has ended")),
        ("Running", 0, Some("its first process has ended")),
        ("Stopped", 0, Some("it is Stopped")),
        ("Frozen", 4711, Some("it is Frozen")),
    ] {
        let expected = match why {
            None => Probe::Healthy,
            Some(why) => Probe::Unhealthy(why.to_owned()),
        };
        assert_eq!(alive(&state(status, pid)), expected, "{status} {pid}");
    }
}
