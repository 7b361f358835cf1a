//! Creates, reads and writes the key-value buckets.
//!
//! This uses the API of JetStream directly. The stock client for buckets needs rights that would let one device read
//! the keys of another. It also allows rollups, with which one device could erase the status of all others.

use async_nats::{HeaderMap, Message, Request, StatusCode};
use bytes::Bytes;
use domain_devices::document::{Content, Revision, Stored};
use domain_spec::value::moment::Moment;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};

use crate::connection::{REQUEST_TIMEOUT, parse};
use crate::{Connection, Error, changed_subject};

const STREAM_EXISTS: u64 = 10058;
const STREAM_NOT_FOUND: u64 = 10059;
const WRONG_LAST_SEQUENCE: u64 = 10071;

/// The header that marks a deleted key.
const OPERATION: &str = "KV-Operation";
/// The header that marks the `stamps` of a document as valid. A document without it may have outdated stamps.
const STAMPED: &str = "Homelab-Stamped";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bucket {
    /// The records `device.NAME` and `app.NAME`. Only operators can use it.
    Inventory,
    /// The document of each device, under its name.
    Desired,
    /// The status of each device, under its name.
    Status,
}

impl Bucket {
    fn name(self) -> &'static str {
        match self {
            Self::Inventory => "homelab_fleet",
            Self::Desired => "homelab_desired",
            Self::Status => "homelab_status",
        }
    }

    pub(crate) fn stream(self) -> String {
        format!("KV_{}", self.name())
    }

    pub(crate) fn subject(self, key: &str) -> String {
        format!("$KV.{}.{key}", self.name())
    }
}

impl Connection {
    /// Creates a bucket. An existing one keeps its settings.
    pub(crate) async fn create(&self, bucket: Bucket) -> Result<(), Error> {
        let mut config = json!({
            "name": bucket.stream(), "subjects": [bucket.subject(">")], "storage": "file", "discard": "new",
            "max_msgs_per_subject": 1, "allow_direct": true, "deny_delete": true,
        });
        if bucket == Bucket::Desired {
            config["republish"] = json!({ "src": bucket.subject(">"), "dest": changed_subject(">"), "headers_only": true });
        }
        self.api(
            &format!("STREAM.CREATE.{}", bucket.stream()),
            &config,
            STREAM_EXISTS,
        )
        .await
        .map(drop)
    }

    /// Creates a consumer for the keys that match `filter`, and returns its name. Returns `None` if there are no such keys.
    pub(crate) async fn create_consumer(
        &self,
        bucket: Bucket,
        filter: &str,
    ) -> Result<Option<String>, Error> {
        let request = json!({
            "stream_name": bucket.stream(),
            "config": {
                "deliver_policy": "all", "ack_policy": "none", "filter_subject": bucket.subject(filter),
                "mem_storage": true, "inactive_threshold": REQUEST_TIMEOUT.as_secs() * 1_000_000_000,
            },
        });
        let created = self
            .api(
                &format!("CONSUMER.CREATE.{}", bucket.stream()),
                &request,
                STREAM_NOT_FOUND,
            )
            .await?;
        Ok(created["name"]
            .as_str()
            .filter(|_| created["num_pending"] != 0)
            .map(str::to_owned))
    }

    /// Calls JetStream. The error with the code `harmless` counts as an answer.
    async fn api(&self, call: &str, body: &Json, harmless: u64) -> Result<Json, Error> {
        let subject = format!("$JS.API.{call}");
        let request = Request::new().payload(body.to_string().into());
        let answer: Json = parse(
            &subject,
            &self.request(&subject, request, REQUEST_TIMEOUT).await?,
        )?;
        match answer["error"]["description"].as_str() {
            Some(cause) if answer["error"]["err_code"] != harmless => {
                Err(Error::failed(&subject, cause))
            }
            _ => Ok(answer),
        }
    }

    /// Reads one key. The key is part of the subject, so the server can check the right to it.
    pub(crate) async fn get<T: DeserializeOwned>(
        &self,
        bucket: Bucket,
        key: &str,
    ) -> Result<Option<Stored<T>>, Error> {
        let subject = format!(
            "$JS.API.DIRECT.GET.{}.{}",
            bucket.stream(),
            bucket.subject(key)
        );
        let answer = self
            .request(&subject, Request::new(), REQUEST_TIMEOUT)
            .await?;
        if answer.status == Some(StatusCode::NOT_FOUND) {
            return Ok(None);
        }
        let header = |name| Some(answer.headers.as_ref()?.get(name)?.as_str());
        let revision = || {
            let stored_at = header("Nats-Time-Stamp")?.parse::<jiff::Timestamp>().ok()?;
            Some(Revision {
                sequence: header("Nats-Sequence")?.parse().ok()?,
                stored_at: Moment(stored_at.as_millisecond()),
            })
        };
        let revision =
            revision().ok_or_else(|| Error::failed(&subject, "the answer has no revision"))?;
        Ok(Some(Stored {
            revision,
            content: content(&answer),
        }))
    }

    /// Writes a key, or deletes it if `value` is `None`. With `expected`, the key must still have that sequence, which
    /// is 0 for a new key. Returns the new sequence.
    pub(crate) async fn put(
        &self,
        bucket: Bucket,
        key: &str,
        value: Option<&impl Serialize>,
        expected: Option<u64>,
    ) -> Result<u64, Error> {
        let (subject, mut headers) = (bucket.subject(key), HeaderMap::new());
        if let Some(sequence) = expected {
            headers.insert("Nats-Expected-Last-Subject-Sequence", sequence.to_string());
        }
        if bucket == Bucket::Desired {
            headers.insert(STAMPED, "true");
        }
        let payload = match value {
            Some(value) => serde_json::to_vec(value)
                .map_err(|error| Error::failed(&subject, error))?
                .into(),
            None => {
                headers.insert(OPERATION, "DEL");
                Bytes::new()
            }
        };
        let request = Request::new().payload(payload).headers(headers);
        let answer: Json = parse(
            &subject,
            &self.request(&subject, request, REQUEST_TIMEOUT).await?,
        )?;
        match (&answer["error"], answer["seq"].as_u64()) {
            (Json::Null, Some(sequence)) => Ok(sequence),
            (error, _) if error["err_code"] == WRONG_LAST_SEQUENCE => Err(Error::Conflict(subject)),
            (error, _) => Err(Error::failed(
                &subject,
                error["description"]
                    .as_str()
                    .unwrap_or("the answer is malformed"),
            )),
        }
    }
}

pub(crate) fn content<T: DeserializeOwned>(message: &Message) -> Content<T> {
    let has = |name| {
        message
            .headers
            .as_ref()
            .is_some_and(|headers| headers.get(name).is_some())
    };
    if has(OPERATION) {
        return Content::Deleted;
    }
    let value = serde_json::from_slice::<Json>(&message.payload).and_then(|mut json| {
        if let Some(fields) = json.as_object_mut().filter(|_| !has(STAMPED)) {
            fields.remove("stamps");
        }
        serde_json::from_value(json)
    });
    value.map_or(Content::Unreadable, Content::Value)
}
