//! A list of instances can miss one that moves between two members at that moment.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};

use serde_json::Value;
use simulator::server::{Asked, Control, Fate, Fates, Options, Server};

use crate::declared::{give_images, spec};
use crate::process::apply;
use crate::story::{GOOD, Kind, Wish};

/// Leaves the instances out of one list.
struct Move {
    control: Control,
    lists_before: AtomicI32,
    creates: AtomicI32,
}

impl Fates for Move {
    fn fate(&self, asked: &Asked<'_>) -> Fate {
        let line = asked.line();
        if line.starts_with("GET /1.0/instances?")
            && self.lists_before.fetch_sub(1, Ordering::Relaxed) == 0
        {
            self.control.omit_from_next_list("m1");
        }
        if line.starts_with("POST /1.0/instances?") {
            self.creates.fetch_add(1, Ordering::Relaxed);
        }
        Fate::Answered
    }

    fn done(&self, _: &Asked<'_>, _: u16) {}
}

#[test]
fn a_workload_that_one_list_misses_is_not_replaced() {
    crate::on_a_still_clock(|| async {
        for kind in [Kind::Stateless, Kind::Exclusive] {
            let folder = tempfile::tempdir().expect("a folder");
            let socket = folder.path().join("socket");
            let mut server = Server::start(&socket, &Options::default()).expect("a server");
            give_images(&socket).await;
            let spec = spec(
                kind,
                Wish {
                    image: GOOD[0],
                    replicas: 1,
                },
            );
            apply(&socket, &spec).await.expect("the app");
            let before = server.control().instances();
            let listed: Value = serde_json::from_slice(&before).expect("a list");
            assert_eq!(listed["metadata"][0]["location"], "m1");
            for list in 0.. {
                let moving = Arc::new(Move {
                    control: server.control(),
                    lists_before: list.into(),
                    creates: 0.into(),
                });
                let door = folder.path().join(list.to_string());
                server.open_door(&door, moving.clone()).expect("a door");
                apply(&door, &spec).await.expect("an apply without changes");
                assert_eq!(
                    moving.creates.load(Ordering::Relaxed),
                    0,
                    "{kind:?}, list {list}"
                );
                assert_eq!(server.control().instances(), before);
                if moving.lists_before.load(Ordering::Relaxed) >= 0 {
                    break;
                }
            }
        }
    });
}
