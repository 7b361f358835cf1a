//! A TLS connection to the NATS server, which reconnects by itself.

use core::time::Duration;

use async_nats::connection::State;
use async_nats::{
    Client, ConnectErrorKind, ConnectOptions, Event, Message, Request, RequestErrorKind,
    ServerError, Subscriber,
};
use domain_devices::config::{self, Login, Server};
use domain_devices::exec::Pong;
use serde::de::DeserializeOwned;
use tokio::sync::broadcast;

use crate::{Error, ping_subject, tls};

pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// A device that has lost its power stays subscribed for some minutes, and counts as offline after this time.
const PING_TIMEOUT: Duration = Duration::from_secs(5);

const LONGEST_RECONNECT_PAUSE: Duration = Duration::from_secs(15);

#[derive(Clone)]
pub(crate) struct Connection {
    pub(crate) client: Client,
    pub(crate) events: broadcast::Sender<Event>,
    user: String,
}

impl Connection {
    pub(crate) async fn open(server: &Server, login: &Login) -> Result<Self, Error> {
        config::check_url(&server.url).map_err(|error| {
            Error::Settings(format!("the URL of the NATS server is not valid. {error}"))
        })?;
        let (events, user) = (broadcast::Sender::new(64), login.user.clone());
        let sender = events.clone();
        let options = ConnectOptions::with_user_and_password(
            user.clone(),
            login.password.expose().to_owned(),
        )
        .require_tls(true)
        .tls_client_config(tls::client_config(server)?)
        // Each user may subscribe only to its own inboxes, so no device sees the answers to another one.
        .custom_inbox_prefix(format!("_INBOX.{user}"))
        // The server would name its address inside its own network.
        .ignore_discovered_servers()
        .connection_timeout(REQUEST_TIMEOUT)
        .reconnect_delay_callback(|attempt| {
            (Duration::from_millis(250)
                * u32::try_from(attempt).unwrap_or(u32::MAX).saturating_sub(1))
            .min(LONGEST_RECONNECT_PAUSE)
        })
        .event_callback(move |event| {
            // The send fails only if no request is waiting for an event.
            let _ = sender.send(event);
            async {}
        });
        match Box::pin(options.connect(&server.url)).await {
            Ok(client) => Ok(Self {
                client,
                events,
                user,
            }),
            Err(error) if error.kind() == ConnectErrorKind::AuthorizationViolation => {
                Err(Error::Login(user))
            }
            Err(error) => Err(Error::Connect {
                url: server.url.clone(),
                cause: error.to_string(),
            }),
        }
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.client.connection_state() == State::Connected
    }

    /// Sends a request. The server reports a missing right apart from the request, so this listens for both.
    pub(crate) async fn request(
        &self,
        subject: &str,
        request: Request,
        timeout: Duration,
    ) -> Result<Message, Error> {
        let mut events = self.events.subscribe();
        let refusal = format!("Permissions Violation for Publish to \"{subject}\"").to_lowercase();
        let is_refused = async {
            loop {
                if let Ok(Event::ServerError(ServerError::Other(text))) = events.recv().await
                    && text.to_lowercase().contains(&refusal)
                {
                    return;
                }
            }
        };
        let subject = subject.to_owned();
        tokio::select! {
            answer = self.client.send_request(subject.clone(), request.timeout(Some(timeout))) => answer.map_err(|error| match error.kind() {
                RequestErrorKind::NoResponders => Error::NoResponders(subject),
                RequestErrorKind::TimedOut => Error::TimedOut(subject),
                _ => Error::failed(&subject, error),
            }),
            () = is_refused => Err(Error::Forbidden { user: self.user.clone(), subject }),
        }
    }

    pub(crate) async fn subscribe(&self, subject: &str) -> Result<Subscriber, Error> {
        let subscribed = self.client.subscribe(subject.to_owned()).await;
        subscribed.map_err(|error| Error::failed(subject, error))
    }

    /// Returns a request with a reply subject to which this device may publish, and no other one.
    pub(crate) fn request_for(&self, device: &str) -> Request {
        Request::new().inbox(format!("{}.from.{device}", self.client.new_inbox()))
    }

    /// Returns the answer of a device, or `None` if it is offline.
    pub(crate) async fn ping(&self, device: &str) -> Result<Option<Pong>, Error> {
        self.ping_with(device, String::new()).await
    }

    pub(crate) async fn ping_with(
        &self,
        device: &str,
        payload: String,
    ) -> Result<Option<Pong>, Error> {
        let subject = ping_subject(device);
        match self
            .request(
                &subject,
                self.request_for(device).payload(payload.into()),
                PING_TIMEOUT,
            )
            .await
        {
            Ok(answer) => Ok(parse(&subject, &answer).ok()),
            Err(Error::NoResponders(_) | Error::TimedOut(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

pub(crate) fn parse<T: DeserializeOwned>(subject: &str, answer: &Message) -> Result<T, Error> {
    serde_json::from_slice(&answer.payload)
        .map_err(|_| Error::failed(subject, "the answer is malformed"))
}
