//! What a device does on the server: it reads its document, writes its status, and answers requests.

use async_nats::{Client, Event, Message};
use domain_devices::config::{Login, Server};
use domain_devices::document::{Document, Stored};
use domain_devices::election::Bid;
use domain_devices::status::Status;
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt as _};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::broadcast::error::RecvError;

use crate::bucket::Bucket;
use crate::{Connection, Error, changed_subject, exec_subject, ping_subject};

/// A key that no device has, because names have no underscore.
const FOREIGN_KEY: &str = "_other";

#[derive(Clone)]
pub struct DeviceLink {
    connection: Connection,
    name: String,
}

/// A request that waits for the device's answer.
pub struct Incoming {
    client: Client,
    message: Message,
}

impl DeviceLink {
    pub async fn open(server: &Server, name: &str, password: &str) -> Result<Self, Error> {
        let connection = Connection::open(server, &Login::of_device(name, password)).await?;
        Ok(Self {
            connection,
            name: name.to_owned(),
        })
    }

    /// Fails unless the login may read the device's own document, and no other document or record.
    pub async fn check_rights(&self) -> Result<(), Error> {
        match self.read().await {
            // Before the first apply, the bucket doesn't exist.
            Ok(_) | Err(Error::NoResponders(_)) => {}
            Err(error) => return Err(error),
        }
        for bucket in [Bucket::Desired, Bucket::Inventory] {
            match self.connection.get::<()>(bucket, FOREIGN_KEY).await {
                Err(Error::Forbidden { .. }) => {}
                Ok(_) | Err(Error::NoResponders(_)) => {
                    return Err(Error::Settings(format!(
                        "the NATS server lets device {} read the secrets of other devices. Give it only the rights that the module `nats` gives",
                        self.name
                    )));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Sends a bid to all agents with this device's name. Returns whether one of them keeps acting.
    pub async fn is_outbid(&self, bid: Bid) -> Result<bool, Error> {
        Ok(self
            .connection
            .ping_with(&self.name, serde_json::json!(bid).to_string())
            .await?
            .is_some())
    }

    /// Without a connection, the client would keep each request and send it later.
    pub fn is_connected(&self) -> bool {
        self.connection.is_connected()
    }

    pub async fn read(&self) -> Result<Option<Stored<Document>>, Error> {
        self.connection.get(Bucket::Desired, &self.name).await
    }

    pub async fn write(&self, status: &Status) -> Result<(), Error> {
        self.connection
            .put(Bucket::Status, &self.name, Some(status), None)
            .await
            .map(drop)
    }

    pub fn reconnections(&self) -> impl Stream<Item = ()> + use<> {
        stream::unfold(self.connection.events.subscribe(), |mut events| async {
            loop {
                match events.recv().await {
                    Ok(Event::Connected) | Err(RecvError::Lagged(_)) => {
                        return Some(((), events));
                    }
                    Err(RecvError::Closed) => return None,
                    Ok(_) => {}
                }
            }
        })
    }

    /// Yields whenever the document may have changed: after the server's announcement, and after a reconnection.
    pub async fn changes(&self) -> Result<BoxStream<'static, ()>, Error> {
        let reconnections = self.reconnections();
        let announcements = self
            .connection
            .subscribe(&changed_subject(&self.name))
            .await?;
        Ok(stream::select(announcements.map(drop), reconnections).boxed())
    }

    pub async fn pings(&self) -> Result<impl Stream<Item = Incoming> + use<>, Error> {
        self.requests(ping_subject(&self.name)).await
    }

    pub async fn commands(&self) -> Result<impl Stream<Item = Incoming> + use<>, Error> {
        self.requests(exec_subject(&self.name)).await
    }

    async fn requests(
        &self,
        subject: String,
    ) -> Result<impl Stream<Item = Incoming> + use<>, Error> {
        let (client, messages) = (
            self.connection.client.clone(),
            self.connection.subscribe(&subject).await?,
        );
        Ok(messages.map(move |message| Incoming {
            client: client.clone(),
            message,
        }))
    }
}

impl Incoming {
    pub fn parse<T: DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_slice(&self.message.payload).ok()
    }

    /// The sender notices a lost answer by its own timeout.
    pub async fn answer(self, answer: &impl Serialize) {
        if let (Some(reply), Ok(json)) = (self.message.reply, serde_json::to_vec(answer)) {
            let _ = self.client.publish(reply, json.into()).await;
        }
    }
}
