//! What the provider and `homelabctl` do on the server: read the fleet, write records, publish documents, run commands.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_devices::config::{Login, Server};
use domain_devices::exec::{self, Reply};
use domain_devices::inventory::{Inventory, Record};
use domain_devices::report::Snapshot;
use domain_devices::wait::Subject;
use futures_util::future::{try_join_all, try_join3};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use serde::Serialize;
use serde_json::json;

use crate::bucket::Bucket;
use crate::connection::{REQUEST_TIMEOUT, parse};
use crate::{Connection, Error, exec_subject};

/// The documents that are written at the same time.
const CONCURRENT_WRITES: usize = 32;

/// Each round of [`Operator::publish`] after the second needs another writer in between.
const MAX_ROUNDS: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Device,
    App,
}

#[derive(Clone)]
pub struct Operator {
    pub(crate) connection: Connection,
}

impl Kind {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Device => "device",
            Self::App => "app",
        }
    }

    fn key(self, name: &str) -> String {
        format!("{}.{name}", self.as_str())
    }
}

impl Operator {
    pub async fn open(server: &Server, login: &Login) -> Result<Self, Error> {
        Ok(Self {
            connection: Connection::open(server, login).await?,
        })
    }

    /// Reads all apps, and all devices or only one.
    pub async fn fleet(&self, device: Option<&str>) -> Result<Inventory, Error> {
        let (connection, device) = (&self.connection, device.unwrap_or("*"));
        // The documents come first. So the records are at least as new as those from which a document was made.
        let documents = connection.list(Bucket::Desired, device).await?;
        let (devices, apps) = (Kind::Device.key(device), Kind::App.key("*"));
        let (statuses, devices, apps) = try_join3(
            connection.list(Bucket::Status, device),
            connection.list(Bucket::Inventory, &devices),
            connection.list(Bucket::Inventory, &apps),
        )
        .await?;
        Ok(Inventory {
            devices,
            apps,
            documents,
            statuses,
        })
    }

    /// Like [`Operator::fleet`], but first deletes the destroyed records that a backup has brought back.
    pub async fn repaired_fleet(&self, device: Option<&str>) -> Result<Inventory, Error> {
        let fleet = self.fleet(device).await?;
        if fleet.revived().is_empty() {
            return Ok(fleet);
        }
        // Another device may know that an app was declared again.
        for (subject, sequence) in self.fleet(None).await?.revived() {
            let (kind, name) = match subject {
                Subject::App(name) => (Kind::App, name),
                Subject::Device(name) => (Kind::Device, name),
            };
            self.write::<()>(kind, name, None, sequence).await?;
        }
        self.publish(None).await?;
        self.fleet(device).await
    }

    /// Pings the devices of a fleet.
    pub async fn observe(&self, fleet: Inventory) -> Result<Snapshot, Error> {
        let online = self.online(fleet.devices.keys()).await?;
        Ok(Snapshot { fleet, online })
    }

    pub async fn snapshot(&self) -> Result<Snapshot, Error> {
        self.observe(self.fleet(None).await?).await
    }

    pub(crate) async fn online(
        &self,
        devices: impl Iterator<Item = &String>,
    ) -> Result<BTreeSet<String>, Error> {
        let mut pings = Vec::new();
        for name in devices {
            pings.push(async { Ok(self.connection.ping(name).await?.map(|_| name.clone())) });
        }
        Ok(try_join_all(pings).await?.into_iter().flatten().collect())
    }

    /// Stores a record, or deletes it if `record` is `None`. It must still have the sequence `expected`, which is 0 for a
    /// new one. Returns the new sequence.
    pub async fn write<T: Serialize>(
        &self,
        kind: Kind,
        name: &str,
        record: Option<&Record<T>>,
        expected: u64,
    ) -> Result<u64, Error> {
        // This also repairs a server that has lost a bucket.
        for bucket in [Bucket::Status, Bucket::Desired, Bucket::Inventory] {
            self.connection.create(bucket).await?;
        }
        self.connection
            .put(Bucket::Inventory, &kind.key(name), record, Some(expected))
            .await
    }

    /// Brings the documents of all devices, or of one, up to date with the records. Returns the fleet afterwards.
    ///
    /// A write succeeds only if the document is unchanged since the read, so older data never replaces newer data. The
    /// last round writes nothing, and so sees each record that has changed meanwhile.
    pub async fn publish(&self, device: Option<&str>) -> Result<Inventory, Error> {
        for _ in 0..MAX_ROUNDS {
            let fleet = self.fleet(device).await?;
            let mut writes = Vec::new();
            for document in fleet.outdated() {
                let expected = fleet
                    .documents
                    .get(&document.device)
                    .map_or(0, |stored| stored.revision.sequence);
                writes.push(async move {
                    match self
                        .connection
                        .put(
                            Bucket::Desired,
                            &document.device,
                            Some(&document),
                            Some(expected),
                        )
                        .await
                    {
                        Ok(_) | Err(Error::Conflict(_)) => Ok(()),
                        Err(error) => Err(error),
                    }
                });
            }
            if writes.is_empty() {
                return Ok(fleet);
            }
            stream::iter(writes)
                .buffer_unordered(CONCURRENT_WRITES)
                .try_collect::<()>()
                .await?;
        }
        Err(Error::Conflict("the documents of the devices".to_owned()))
    }

    /// Runs a command on a device. Returns `None` if the device is offline; the command then never runs.
    pub async fn exec(
        &self,
        device: &str,
        command: Vec<String>,
        timeout: Duration,
    ) -> Result<Option<Reply>, Error> {
        let Some(pong) = self.connection.ping(device).await? else {
            return Ok(None);
        };
        let request = exec::Request {
            command,
            timeout,
            expires: pong.now.plus(exec::DELIVERY),
        };
        let (subject, request) = (
            exec_subject(device),
            self.connection
                .request_for(device)
                .payload(json!(request).to_string().into()),
        );
        match self
            .connection
            .request(
                &subject,
                request,
                timeout + exec::DELIVERY + REQUEST_TIMEOUT,
            )
            .await
        {
            Ok(answer) => parse(&subject, &answer).map(Some),
            Err(Error::NoResponders(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}
