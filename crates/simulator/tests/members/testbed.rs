//! The test fixture: simulated machines, and helpers that run member passes as the provider does. A request that the
//! simulator doesn't support fails the test when the fixture is dropped.

use std::collections::BTreeMap;
use std::ops::Index;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use domain_fleet::member::address::parse_address;
use domain_fleet::member::{MemberSpec, Role};
use domain_fleet::store::member::MemberEntry;
use incus::{Client, Endpoint};
use reconcile::cluster::{Cluster, Settings};
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::error::Error;
use reconcile::member::pass::{PassOutcome, pass};
use reconcile::member::{Attempts, Call, Changes, MemberError, Publication, Settled, resume};
use serde_json::Value;
use simulator::server::{Lan, Machine};
use tokio::task::{JoinSet, spawn_blocking};
use tokio_util::sync::CancellationToken;

use crate::direct::apply_defaults;
use crate::traffic::{Port, Traffic, lock};

/// The owner id of the test's OpenTofu configuration.
pub(crate) const OWNER: &str = "me";

pub(crate) struct Testbed {
    pub(crate) machines: BTreeMap<String, Arc<Machine>>,
    traffic: Arc<Mutex<Traffic>>,
    _running: (Lan, JoinSet<()>),
}

/// Slows down the paused tokio clock. Otherwise it would jump to the next timeout while the kernel is still delivering
/// a TCP packet.
async fn brake_the_clock() {
    loop {
        let _ = spawn_blocking(|| std::thread::sleep(Duration::from_millis(25))).await;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

impl Testbed {
    /// Starts freshly installed IncusOS machines without a cluster.
    pub(crate) async fn fresh(names: &[&str]) -> Self {
        let (mut lan, mut machines, traffic) = (Lan::default(), BTreeMap::new(), Arc::default());
        for name in names {
            let port = Port {
                machine: (*name).to_owned(),
                traffic: Arc::clone(&traffic),
            };
            let machine = lan.add(name, Some(Arc::new(port))).await;
            machines.insert((*name).to_owned(), machine.expect("a port"));
        }
        Self {
            machines,
            traffic,
            _running: (lan, JoinSet::from_iter([brake_the_clock()])),
        }
    }

    /// Starts the machines. The first machine creates a cluster, as if it had booted with a bootstrap seed.
    pub(crate) async fn with_cluster(names: &[&str]) -> Self {
        let testbed = Self::fresh(names).await;
        testbed[names[0]].create_cluster();
        apply_defaults(&testbed[names[0]]);
        testbed
    }

    pub(crate) fn traffic(&self) -> MutexGuard<'_, Traffic> {
        lock(&self.traffic)
    }

    /// Starts a cluster on `a`, and joins `b` to it. Also returns the declaration of `b`.
    pub(crate) async fn with_joined_member() -> (Self, MemberSpec) {
        let testbed = Self::with_cluster(&["a", "b"]).await;
        let joiner = testbed.joiner("b");
        assert_eq!(testbed.describe_pass(&joiner).await, "joined");
        (testbed, joiner)
    }

    /// Runs `act` on a machine right after Incus has handled a request that starts with `line`.
    pub(crate) fn after(&self, line: &'static str, machine: &str, act: fn(&Arc<Machine>)) {
        let machine = Arc::clone(&self[machine]);
        self.traffic().after = Some((line, Box::new(move || act(&machine))));
    }

    /// Returns the minimal declaration of a joining member.
    pub(crate) fn joiner(&self, name: &str) -> MemberSpec {
        MemberSpec {
            name: name.to_owned(),
            address: parse_address(&self[name].address).expect("an address"),
            role: Role::Join,
            server_fingerprint: None,
            groups: None,
            config: BTreeMap::new(),
            failure_domain: None,
            state: None,
            storage: None,
            metrics_certificate: None,
            os: Default::default(),
        }
    }

    pub(crate) fn bootstrap(&self, name: &str) -> MemberSpec {
        MemberSpec {
            role: Role::Bootstrap,
            ..self.joiner(name)
        }
    }

    /// Returns a new cluster client without cached state. Every machine is one of its endpoints.
    pub(crate) fn cluster(&self) -> Cluster {
        self.cluster_beside(None)
    }

    /// Like [`Self::cluster`], with an additional endpoint at `address`.
    pub(crate) fn cluster_beside(&self, address: Option<&String>) -> Cluster {
        let endpoint =
            |address| Endpoint::parse(&format!("https://{address}")).expect("an endpoint");
        let addresses = self
            .machines
            .values()
            .map(|one| &one.address)
            .chain(address);
        let endpoints = addresses.map(endpoint).collect();
        let settings = Settings {
            project: "default".to_owned(),
            fleet_project: "homelab".to_owned(),
            ..Settings::default()
        };
        incus::service::confine_to_loopback();
        Cluster::new(Client::new(endpoints), settings)
    }

    /// Runs one pass of a join, as a provider process that has just started and made no attempts yet.
    pub(crate) async fn pass(&self, spec: &MemberSpec) -> Result<PassOutcome, Error> {
        self.pass_after(spec, &mut Attempts::default()).await
    }

    /// Runs one pass as a process that has already made these `attempts`.
    pub(crate) async fn pass_after(
        &self,
        spec: &MemberSpec,
        attempts: &mut Attempts,
    ) -> Result<PassOutcome, Error> {
        let changes = Changes::new();
        // Boxed, because a debug build's future is too large for the test's stack.
        Box::pin(pass(
            &Context::new(&self.cluster(), &ends()),
            spec,
            &mut Publication::new(spec, OWNER.to_owned(), true),
            &changes,
            attempts,
        ))
        .await
    }

    /// Resumes the join of member `name` from its stored `entry` alone, without an OpenTofu configuration.
    pub(crate) async fn resume(
        &self,
        name: &str,
        entry: &MemberEntry,
    ) -> Result<Option<Settled>, MemberError> {
        let call = Call {
            context: Context::new(&self.cluster(), &ends()),
            changes: &Changes::new(),
            on_wait: &|awaited| panic!("unexpected wait: {awaited:?}"),
        };
        resume(&call, name, entry).await
    }

    /// Runs one pass and describes its outcome in one line: waiting, refused or joined.
    pub(crate) async fn describe_pass(&self, spec: &MemberSpec) -> String {
        match self.pass(spec).await.expect("a pass") {
            PassOutcome::Next(step) => panic!("the pass has stopped before the step to {step}"),
            PassOutcome::Waiting(waiting) => format!("{}: {waiting}", waiting.keyword()),
            PassOutcome::Refused(refusal) => format!("refused: {refusal}"),
            PassOutcome::Settled { missing, .. } if missing.is_empty() => "joined".to_owned(),
            PassOutcome::Settled { missing, .. } => {
                format!("joined, without {}", missing.join(", "))
            }
        }
    }

    /// Returns all write requests as `machine: METHOD /path`, except those for the fleet project.
    pub(crate) fn writes(&self) -> Vec<String> {
        let writes = &self.traffic().writes;
        writes.iter().map(|one| one.line.clone()).collect()
    }

    /// Returns the bodies of all write requests that match `line`, such as `b: PUT /1.0/cluster`.
    pub(crate) fn bodies(&self, line: &str) -> Vec<Value> {
        let writes = &self.traffic().writes;
        let such = writes.iter().filter(|one| one.line == line);
        such.map(|one| one.body.clone()).collect()
    }

    /// Returns the body of the write request that matches `line`. Panics unless exactly one request matches.
    pub(crate) fn body(&self, line: &str) -> Value {
        let [body] = self.bodies(line).try_into().expect("one such request");
        body
    }
}

impl Index<&str> for Testbed {
    type Output = Arc<Machine>;

    fn index(&self, name: &str) -> &Arc<Machine> {
        &self.machines[name]
    }
}

impl Drop for Testbed {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            for machine in self.machines.values() {
                assert_eq!(machine.host().unknown_requests, [""; 0]);
            }
            assert!(
                self.traffic().after.is_none(),
                "the request passed to `after` was never sent"
            );
        }
    }
}

pub(crate) fn ends() -> Deadline {
    Deadline::new(CancellationToken::new(), Duration::from_secs(600))
}
