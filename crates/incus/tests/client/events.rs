//! Tests the event stream: pings, closing and timeouts.

use std::time::{Duration, Instant};

use incus::event::EventPayload;
use incus::{Error, EventFilter};
use tokio_tungstenite::tungstenite::protocol::Message;

use crate::server::{Answer, C1, Server, client, dead_endpoint, error};

const EVENTS: &str = "GET /1.0/events?type=lifecycle&all-projects=true";

fn filter() -> EventFilter {
    EventFilter {
        lifecycle: true,
        ..EventFilter::default()
    }
}

fn sends(messages: Vec<Message>) -> Server {
    Server::start(C1, move |line| {
        (line == EVENTS).then(|| Answer::Websocket(messages.clone()))
    })
}

fn started(name: &str) -> Message {
    Message::text(format!(
        r#"{{"type":"lifecycle","metadata":{{"action":"instance-started","source":"/1.0/instances/{name}"}}}}"#
    ))
}

#[tokio::test]
async fn delivers_events_in_order_answers_pings_and_reports_the_end() {
    let ping = Message::Ping("keepalive".into());
    let server = sends(vec![
        started("a"),
        ping,
        Message::text("nonsense"),
        started("b"),
        Message::Close(None),
    ]);
    let client = client(&[&dead_endpoint(), &server.endpoint]);
    let mut events = client.events(filter()).await.expect("a stream");
    for expected in [Some("/1.0/instances/a"), None, Some("/1.0/instances/b")] {
        let source = match events.next().await.expect("the stream goes on") {
            Ok(event) => match event.payload {
                EventPayload::Lifecycle(lifecycle) => Some(lifecycle.source),
                other => panic!("no lifecycle event: {other:?}"),
            },
            Err(Error::Malformed { .. }) => None,
            Err(other) => panic!("{other}"),
        };
        assert_eq!(source.as_deref(), expected);
    }
    let end = events.next().await.expect("an end").expect_err("an end");
    assert!(matches!(end, Error::EventsEnded { .. }), "{end}");
    assert!(events.next().await.is_none());
    let pong = Message::Pong("keepalive".into());
    let answered = async {
        while !server.websocket_messages().contains(&pong) {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(5), answered)
        .await
        .expect("the ping is answered");
}

#[tokio::test]
async fn a_silent_stream_times_out() {
    let server = sends(vec![started("a")]);
    let client = client(&[&server.endpoint]);
    let mut events = client.events(filter()).await.expect("a stream");
    events.next().await.expect("an event").expect("an event");
    let begun = Instant::now();
    let end = events.next().await.expect("an end").expect_err("an end");
    assert!(matches!(end, Error::EventsEnded { .. }), "{end}");
    let waited = begun.elapsed();
    assert!(waited > Duration::from_millis(400) && waited < Duration::from_secs(3));
}

#[tokio::test]
async fn a_refused_stream_returns_the_error_of_the_server() {
    let server = Server::start(C1, |line| {
        (line == EVENTS).then(|| error(403, "not yours"))?
    });
    let client = client(&[&server.endpoint]);
    let refused = client.events(filter()).await.expect_err("refused");
    assert_eq!(refused.status(), Some(403), "{refused}");
    assert!(
        refused.to_string().ends_with("error 403: not yours"),
        "{refused}"
    );
    assert_eq!(server.requests(), [EVENTS], "a 403 must not be retried");
}

#[tokio::test]
async fn a_stream_fails_over_after_a_503() {
    let without = Server::start(C1, |line| {
        (line == EVENTS).then(|| error(503, "no database"))?
    });
    let with = sends(vec![started("a")]);
    let client = client(&[&without.endpoint, &with.endpoint]);
    let mut events = client.events(filter()).await.expect("a stream");
    events.next().await.expect("an event").expect("an event");
    assert_eq!(without.requests(), [EVENTS]);
}
