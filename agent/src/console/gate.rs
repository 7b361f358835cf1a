//! Answers one call of the front. `domain_automation::console` decides which role a request needs.

use core::time::Duration;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;

use domain_automation::console::{self, Action, Request, View};
use domain_fleet::store::access::{Authority, Role};
use domain_fleet::store::audit::{AuditEntry, AuditOutcome};
use reconcile::cluster::Cluster;
use reconcile::console::certificates;
use reconcile::store::audit;
use status::console::{Answer, Call, MAX_BODY_BYTES, Viewer};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::net::UnixStream;
use tokio::sync::{OnceCell, Semaphore};
use tokio::time::{Instant, timeout};

use super::Feed;
use super::keys::{Budget, Caller, READ_TIMEOUT};
use super::log::Logs;
use super::lookups::Lookups;
use super::reply::Reply;
use crate::Config;

/// The agent's container has the memory for this many commands.
const MAX_WORKERS: usize = 4;

/// JSON may need six bytes for one of the body, and the key is as long as a header at most.
const MAX_CALL_BYTES: u64 = 8 * MAX_BODY_BYTES as u64;

/// The trail gets at most one refusal of each key in this time, so that a key can't push other entries out.
const REFUSAL_INTERVAL: Duration = Duration::from_secs(60);

pub(super) struct Gate {
    pub(super) config: Config,
    pub(super) cluster: Cluster,
    pub(super) feed: RefCell<Feed>,
    pub(super) budget: Budget,
    pub(super) lookups: Lookups,
    pub(super) logs: Logs,
    pub(super) workers: Semaphore,
    /// The changes that run now.
    pub(super) changes: RefCell<Vec<Action>>,
    authority: OnceCell<Authority>,
    /// The last recorded refusal of each key.
    refusals: RefCell<BTreeMap<String, Instant>>,
}

impl Gate {
    pub(super) fn new(config: Config, feed: Feed) -> Self {
        Self {
            cluster: config.cluster(),
            config,
            feed: RefCell::new(feed),
            budget: Budget::new(),
            lookups: Lookups::default(),
            logs: Logs::new(),
            workers: Semaphore::new(MAX_WORKERS),
            changes: RefCell::default(),
            authority: OnceCell::new(),
            refusals: RefCell::default(),
        }
    }

    pub(super) fn update(&self, feed: Feed) {
        self.feed.replace(feed);
    }

    /// Reads the root while the cluster has a quorum. The first browser may come when it has none.
    pub(super) async fn load_authority(&self) -> Option<&Authority> {
        let hosts = self.feed.borrow().hosts.clone();
        let read = || Box::pin(certificates::authority(&self.cluster, &hosts));
        timeout(READ_TIMEOUT, self.authority.get_or_try_init(read))
            .await
            .ok()?
            .ok()
    }

    pub(super) async fn serve(self: Rc<Self>, mut stream: UnixStream) -> Option<()> {
        let (mut reader, mut line) = (
            BufReader::new(&mut stream).take(MAX_CALL_BYTES),
            String::new(),
        );
        timeout(READ_TIMEOUT, reader.read_line(&mut line))
            .await
            .ok()?
            .ok()?;
        let mut reply = Reply::new(stream);
        let answered = match serde_json::from_str(&line).ok()? {
            Call::Certificate(address) => Ok(Some(self.certificate(address).await?)),
            Call::SignIn { code } => self.sign_in(&code).await.map(Some),
            Call::Request { key, body } => Box::pin(self.request(&key, &body, &mut reply)).await,
        };
        reply.begin(answered.unwrap_or_else(Some)?).await;
        Some(())
    }

    async fn certificate(&self, address: IpAddr) -> Option<Answer> {
        let authority = self.load_authority().await?;
        let pair = certificates::issue(authority, address, &self.feed.borrow().hosts).ok()?;
        Some(Answer::text(200, serde_json::to_string(&pair).ok()?))
    }

    /// Returns `None` after a stream, which writes to `reply` itself.
    async fn request(
        self: &Rc<Self>,
        key: &str,
        body: &str,
        reply: &mut Reply,
    ) -> Result<Option<Answer>, Answer> {
        let caller = self.authenticate(key).await?;
        let request: Request = serde_json::from_str(body).map_err(|_| {
            Answer::text(
                400,
                "The console doesn't know this request. Reload the page.",
            )
        })?;
        if let Some(reason) = self.refusal(&caller, request.role()) {
            if let Request::Run { action, .. } = &request {
                self.record_refusal(&caller, action).await;
            }
            return Err(Answer::text(403, reason));
        }
        Ok(Some(match request {
            Request::Json => Answer::json(&self.status()),
            Request::Metrics => Answer::metrics(&self.status()),
            Request::View(view) => {
                let viewer = self.viewer(&caller, &view).await;
                Answer::view(&self.status(), &viewer, &view)
            }
            Request::Log(app) => return self.follow(&caller, &app, reply).await.map(|()| None),
            Request::Run { action, typed } => {
                return self
                    .run(&caller, &action, typed.as_deref(), reply)
                    .await
                    .map(|()| None);
            }
        }))
    }

    pub(super) fn refusal(&self, caller: &Caller, role: Role) -> Option<String> {
        console::refusal(&caller.access, role, &self.feed.borrow().settings)
    }

    async fn viewer(&self, caller: &Caller, view: &View) -> Viewer {
        let mut entries = None;
        if *view == View::Audit
            && let Ok(Ok(read)) = timeout(READ_TIMEOUT / 2, audit::read(&self.cluster)).await
        {
            entries = Some(read.into_iter().flatten().rev().collect());
        }
        let port = self.feed.borrow().settings.port;
        let addresses = self.lookups.addresses.borrow();
        let consoles = addresses
            .iter()
            .map(|(name, address)| (name.clone(), format!("https://{address}:{port}/")));
        Viewer {
            name: caller.name.clone(),
            roles: Role::ALL
                .into_iter()
                .filter(|role| self.refusal(caller, *role).is_none())
                .collect(),
            consoles: consoles.collect(),
            has_devices: std::env::var_os("HOMELAB_NATS_URL").is_some(),
            audit: entries,
        }
    }

    pub(super) fn audit_entry(&self, caller: &Caller, action: &Action) -> AuditEntry {
        let member = self.feed.borrow().status.member.clone();
        AuditEntry {
            console: member.or_else(|| Some("the server".to_owned())),
            command: action.command().map(|command| command.line.clone()),
            ..audit::entry(caller.name.clone(), action.describe())
        }
    }

    async fn record_refusal(&self, caller: &Caller, action: &Action) {
        let last = self.refusals.borrow().get(&caller.name).copied();
        if last.is_none_or(|last| last.elapsed() >= REFUSAL_INTERVAL) {
            self.refusals
                .borrow_mut()
                .insert(caller.name.clone(), Instant::now());
            let entry = AuditEntry {
                outcome: Some(AuditOutcome::Refused),
                ..self.audit_entry(caller, action)
            };
            let _ = timeout(READ_TIMEOUT, audit::add(&self.cluster, entry)).await;
        }
    }
}
