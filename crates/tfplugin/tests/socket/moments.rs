//! Interrupts each slow RPC while it is running, with a stop request or by disconnecting the client.

use std::pin::Pin;
use std::time::Duration;

use tfplugin::testing::Client;
use tfplugin::{Applied, Diagnostics, Value};

use super::ending::TIMEOUT;
use super::{Toy, a_box, apply, nothing, slow_box};

type PendingCall = Pin<Box<dyn Future<Output = Diagnostics> + Send>>;

/// Returns a named future for each RPC that can block. Each blocks for at least a minute.
fn blocking_calls(client: &Client, made: &Applied) -> Vec<(&'static str, PendingCall)> {
    fn begin<F: Future<Output = Diagnostics> + Send + 'static>(
        client: &Client,
        call: impl FnOnce(Client) -> F,
    ) -> PendingCall {
        Box::pin(call(client.clone()))
    }
    let none = || Value::object([]);
    let private = || b".key-x 1h".to_vec();
    let (read, update, delete) = (made.clone(), made.clone(), made.clone());
    vec![
        (
            "read",
            begin(client, |client| async move {
                let read = client.read("toy_box", read.state, Vec::new()).await;
                read.expect("a response").diagnostics
            }),
        ),
        (
            "create",
            begin(client, |client| async move {
                apply(&client, slow_box("slow"), &nothing())
                    .await
                    .diagnostics
            }),
        ),
        (
            "update",
            begin(client, |client| async move {
                apply(&client, slow_box("a"), &update).await.diagnostics
            }),
        ),
        (
            "delete",
            begin(client, |client| async move {
                apply(&client, Value::Null, &delete).await.diagnostics
            }),
        ),
        (
            "read of data",
            begin(client, |client| async move {
                client
                    .read_data("toy_count", none())
                    .await
                    .expect("a response")
                    .1
            }),
        ),
        (
            "open",
            begin(client, |client| async move {
                client.open("toy_key", none()).await.expect("a response").3
            }),
        ),
        (
            "renew",
            begin(client, |client| async move {
                client
                    .renew("toy_key", private())
                    .await
                    .expect("a response")
                    .2
            }),
        ),
        (
            "close",
            begin(client, |client| async move {
                client
                    .close("toy_key", private())
                    .await
                    .expect("a response")
            }),
        ),
    ]
}

/// Starts the toy provider, creates one `toy_box`, then sets the provider's simulated latency to ten minutes.
async fn start_slow_toy() -> (Toy, Applied) {
    let toy = Toy::start().await;
    let made = apply(&toy.client(), a_box("a"), &nothing()).await;
    let folder = toy.folder.path().to_str();
    let far = Value::object([("folder", folder.into()), ("way", "10m".into())]);
    toy.client().configure(far).await.expect("a response");
    (toy, made)
}

/// How long a test waits after starting an RPC, so that the RPC is blocked when the test interrupts it.
const START_DELAY: Duration = Duration::from_millis(500);

#[tokio::test]
async fn a_stop_ends_every_call_that_waits() {
    let (toy, made) = start_slow_toy().await;
    let calls = blocking_calls(&toy.client(), &made);
    let calls: Vec<_> = calls
        .into_iter()
        .map(|(name, call)| (name, tokio::spawn(call)))
        .collect();
    tokio::time::sleep(START_DELAY).await;
    for (name, call) in &calls {
        assert!(!call.is_finished(), "{name} finished too early");
    }
    toy.client().stop().await.expect("a response");
    for (name, call) in calls {
        let ended = tokio::time::timeout(TIMEOUT, call).await;
        let said = ended.expect("a response in time").expect("no panic");
        let stopped = said.iter().any(|one| {
            one.summary.contains("was broken off") || one.summary.contains("was stopped")
        });
        assert!(stopped, "{name}: {said:?}");
    }
    assert!(toy.has_box("a"));
    let ended = toy.host.shutdown().await.expect("the process exits");
    assert_eq!(ended.status.code(), Some(0));
    assert_eq!(ended.output, "");
    assert!(!ended.errors.contains("panicked"), "{}", ended.errors);
}

#[tokio::test]
async fn a_host_that_dies_in_the_middle_of_a_call_ends_the_process() {
    // Run all cases concurrently, because each provider waits five seconds for its client to reconnect before exiting.
    let mut ends = tokio::task::JoinSet::new();
    for index in 0..8 {
        ends.spawn(disconnect_during_call(index));
    }
    while let Some(end) = ends.join_next().await {
        end.expect("a clean exit");
    }
}

async fn disconnect_during_call(index: usize) {
    let (mut toy, made) = start_slow_toy().await;
    let socket = toy.host.socket().to_owned();
    let (name, call) = blocking_calls(&toy.client(), &made).swap_remove(index);
    let call = tokio::spawn(call);
    tokio::time::sleep(START_DELAY).await;
    assert!(!call.is_finished(), "{name} finished too early");
    call.abort();
    assert!(call.await.is_err(), "the call was aborted");
    toy.host.disappear();
    let ended = toy.host.ended(TIMEOUT).await;
    let ended = ended.unwrap_or_else(|error| panic!("{name}: {error}"));
    assert_eq!(ended.status.code(), Some(0), "{name}");
    assert_eq!(ended.output, "", "{name}");
    assert!(
        !ended.errors.contains("panicked"),
        "{name}: {}",
        ended.errors
    );
    assert!(!socket.exists(), "{name}");
}
