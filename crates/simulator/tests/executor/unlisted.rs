//! Incus can omit an instance from a list while the instance moves. Tests that such a workload is not replaced.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering::Relaxed};

use serde_json::Value;
use simulator::server::{Fate, RequestView};

use crate::declared::spec;
use crate::process::apply;
use crate::site::Site;
use crate::story::{GOOD, Kind, Setup};

#[test]
fn a_workload_that_one_list_misses_is_not_replaced() {
    crate::with_paused_clock(|| async {
        for kind in [Kind::Stateless, Kind::Exclusive] {
            let mut site = Site::start(0, &GOOD).await;
            let spec = spec(kind, Setup::Plain, Setup::Plain.wish(GOOD[0], 1));
            apply(&site.socket, &spec).await.expect("the app");
            let before = site.server.control().instances();
            let listed: Value = serde_json::from_slice(&before).expect("a list");
            assert_eq!(listed["metadata"][0]["location"], "m1");
            for list in 0.. {
                let [lists, creates] = [(); 2].map(|()| Arc::new(AtomicI32::new(0)));
                let (listed, created, control) =
                    (lists.clone(), creates.clone(), site.server.control());
                let socket = site.faulty_socket(Arc::new(move |asked: &RequestView<'_>| {
                    let line = asked.line();
                    if line.starts_with("GET /1.0/instances?")
                        && listed.fetch_add(1, Relaxed) == list
                    {
                        control.omit_from_next_list("m1");
                    }
                    created.fetch_add(line.starts_with("POST /1.0/instances?").into(), Relaxed);
                    Fate::Answered
                }));
                apply(&socket, &spec)
                    .await
                    .expect("an apply without changes");
                assert_eq!(creates.load(Relaxed), 0, "{kind:?}, list {list}");
                assert_eq!(site.server.control().instances(), before);
                if lists.load(Relaxed) <= list {
                    break;
                }
            }
        }
    });
}
