//! The fixture for fault tests: three machines, each with a process that can be killed at any write. `a` runs plain
//! Linux, so the code under test creates the cluster. `b` and `c` run IncusOS.

use std::collections::BTreeMap;
use std::sync::Arc;

use domain_fleet::member::{MemberSpec, OnDestroy, Role, Storage};
use reconcile::context::Context;
use reconcile::error::Error;
use reconcile::member::pass::{self, PassOutcome, RemovalOutcome};
use reconcile::member::{Attempts, Changes, Tombstone};
use serde_json::{Value, json};
use simulator::server::{Fate, JoinStage, System};
use tokio_util::sync::CancellationToken;

use crate::direct::{add_volume, ask, fields, get, send};
use crate::invariants::*;
use crate::random::Random;
use crate::testbed::{OWNER, Testbed, ends};
use crate::traffic::Request;

pub(crate) const NAMES: [&str; 3] = ["a", "b", "c"];

/// The fault to inject into a pass. A number is the zero-based index of a write request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    None,
    KilledBefore(u64),
    KilledAfter(u64),
    KilledAfterJoin,
    /// The request is lost, and the process keeps running.
    Lost(u64),
    /// Each write is sent twice, as if another process had just taken the same step.
    Twice,
}

pub(crate) const STAGES: [JoinStage; 3] =
    [JoinStage::Trust, JoinStage::Pools, JoinStage::Acceptance];

impl Fault {
    pub(crate) fn draw(random: &mut Random) -> Self {
        let write = random.below(4);
        match random.below(10) {
            0 => Self::Twice,
            1 => Self::Lost(write),
            2 => Self::KilledAfterJoin,
            3..6 => Self::KilledBefore(write),
            _ => Self::KilledAfter(write),
        }
    }
}

pub(crate) struct Site {
    pub(crate) testbed: Testbed,
    /// The in-memory state of each member's process.
    pub(crate) memory: BTreeMap<&'static str, Attempts>,
    has_foreign_trust: bool,
    has_foreign_volume: bool,
}

impl Site {
    pub(crate) async fn new() -> Self {
        let testbed = Testbed::fresh(&NAMES).await;
        let everywhere = format!(":{}", testbed.joiner("a").address.port);
        testbed["a"].host().system = System::Linux;
        testbed["a"].host().set("core.https_address", &everywhere);
        testbed["a"].add_network("incusbr0");
        Self {
            testbed,
            memory: BTreeMap::new(),
            has_foreign_trust: false,
            has_foreign_volume: false,
        }
    }

    fn spec(&self, name: &str) -> MemberSpec {
        let is_first = name == "a";
        MemberSpec {
            role: if is_first {
                Role::Bootstrap
            } else {
                Role::Join
            },
            storage: is_first.then(Storage::incusos),
            groups: Some(["default".to_owned(), "lab".to_owned()].into()),
            config: [("user.rack".to_owned(), name.to_owned())].into(),
            failure_domain: Some(format!("rack-{name}")),
            ..self.testbed.joiner(name)
        }
    }

    /// Whether machine `a` is on and can reach the cluster's database.
    pub(crate) fn answers(&self) -> bool {
        let first = &self.testbed["a"];
        first.is_on() && send(first, "GET /1.0/projects", &Value::Null).is_some()
    }

    /// Runs one pass of an apply. Returns `None` if the fault ended the pass.
    pub(crate) async fn apply(&mut self, name: &'static str, fault: Fault) -> Option<PassOutcome> {
        let (machine, first) = (
            Arc::clone(&self.testbed[name]),
            Arc::clone(&self.testbed["a"]),
        );
        let killed = self.arm(fault, move |request| {
            invariant_only_an_empty_and_ready_machine_joins(request, &machine, &first);
            invariant_an_apply_only_adds_to_its_own_member(request, &machine.name);
        });
        let spec = self.spec(name);
        let pass = self
            .testbed
            .pass_after(&spec, self.memory.entry(name).or_default());
        let ended = killed.run_until_cancelled(pass).await;
        self.add_foreign_objects();
        self.ended(name, fault, ended)
    }

    /// Runs one pass of the removal of `b`. Returns `None` if the fault ended the pass.
    pub(crate) async fn remove(
        &mut self,
        applied: OnDestroy,
        fault: Fault,
    ) -> Option<RemovalOutcome> {
        let killed = self.arm(fault, |_| {});
        let (cluster, spec) = (self.testbed.cluster(), self.spec("b"));
        let grave = &mut Tombstone::new(&spec, Some(OWNER.to_owned()));
        let (changes, ends) = (Changes::new(), ends());
        let attempts = self.memory.entry("b").or_default();
        let context = Context::new(&cluster, &ends);
        let pass = pass::remove(&context, &spec, grave, applied, &changes, attempts);
        let ended = killed.run_until_cancelled(Box::pin(pass)).await;
        self.ended("b", fault, ended)
    }

    /// Applies all members with new processes and without faults, until every member is complete.
    pub(crate) async fn settle(&mut self) {
        self.memory.clear();
        // A member stays incomplete if its pass runs before the storage pool exists, so repeat the passes.
        for _ in 0..3 {
            let mut are_complete = true;
            for name in NAMES {
                let passed = self.apply(name, Fault::None).await;
                let Some(PassOutcome::Settled { missing, .. }) = passed else {
                    panic!("{name}: {passed:?}");
                };
                are_complete &= missing.is_empty();
            }
            if are_complete {
                return invariant_settled_means_complete(&self.testbed);
            }
        }
        panic!("the members stay incomplete");
    }

    /// Sets up the fault for the next pass. The returned token is cancelled when the process is killed.
    fn arm(&self, fault: Fault, judge: impl Fn(&Request) + Send + 'static) -> CancellationToken {
        let (killed, mut writes) = (CancellationToken::new(), 0..);
        let (kill, machines) = (killed.clone(), self.testbed.machines.clone());
        self.testbed.traffic().on_write = Some(Box::new(move |request| {
            eprintln!("  {}", request.line);
            judge(request);
            let (machine, line) = request.line.split_once(": ").expect("a machine");
            // `Fault::Twice` doesn't repeat token and join requests, because they are not idempotent.
            let joins = ["PUT /1.0/cluster", "POST /1.0/cluster/members"].contains(&line);
            let write = writes.next();
            match fault {
                Fault::KilledBefore(at) if write == Some(at) => {
                    kill.cancel();
                    Fate::RequestLost
                }
                Fault::KilledAfter(at) if write == Some(at) => {
                    kill.cancel();
                    Fate::ResponseLost
                }
                Fault::KilledAfterJoin if line == "PUT /1.0/cluster" => {
                    kill.cancel();
                    Fate::ResponseLost
                }
                Fault::Lost(at) if write == Some(at) => Fate::RequestLost,
                Fault::Twice if !joins => {
                    send(&machines[machine], line, &request.body);
                    Fate::Answered
                }
                _ => Fate::Answered,
            }
        }));
        killed
    }

    fn ended<T>(&mut self, name: &str, fault: Fault, end: Option<Result<T, Error>>) -> Option<T> {
        eprintln!("{name} ends its pass with the fault {fault:?}");
        self.testbed.traffic().on_write = None;
        match end {
            Some(Ok(outcome)) => return Some(outcome),
            Some(Err(error)) => assert!(matches!(fault, Fault::Lost(_)), "{error:?}"),
            None => drop(self.memory.remove(name)),
        }
        None
    }

    /// Adds objects that homelab doesn't own (two certificates, a join token, a volume) once the cluster is ready.
    fn add_foreign_objects(&mut self) {
        let first = &self.testbed["a"];
        if !first.is_clustered() || !self.answers() {
            return;
        }
        if !std::mem::replace(&mut self.has_foreign_trust, true) {
            // A client certificate may have the same name as a member.
            for (kind, name) in [("server", "z"), ("client", "b")] {
                let trusted = json!({ "type": kind, "name": name, "certificate": name.repeat(4) });
                ask(first, "POST /1.0/certificates", &trusted);
            }
            let token = json!({ "server_name": "z" });
            send(first, "POST /1.0/cluster/members", &token);
        }
        let pools = fields(&get(first, "/storage-pools?recursion=1"), &["/status"]);
        if pools == ["Created"] && !std::mem::replace(&mut self.has_foreign_volume, true) {
            add_volume(first, "data");
        }
    }
}

/// Whether to run all cases, as `make sim` does.
pub(crate) fn is_thorough() -> bool {
    std::env::var_os("MEMBERS_THOROUGH").is_some()
}
