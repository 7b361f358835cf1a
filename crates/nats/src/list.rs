//! Reads many keys of a bucket with two requests, and one more for each further 16 MiB. Only operators may do that.

use std::collections::BTreeMap;

use async_nats::StatusCode;
use domain_devices::document::{Revision, Stored};
use domain_spec::value::moment::Moment;
use futures_util::StreamExt as _;
use serde::de::DeserializeOwned;
use serde_json::json;
use tokio::time::timeout;

use crate::bucket::{Bucket, content};
use crate::connection::REQUEST_TIMEOUT;
use crate::{Connection, Error};

/// The server drops a client that lags by 64 MiB.
const BATCH_BYTES: usize = 16 << 20;

impl Connection {
    /// Returns the keys that match `filter`, by their last part. A missing bucket is empty.
    pub(crate) async fn list<T: DeserializeOwned>(
        &self,
        bucket: Bucket,
        filter: &str,
    ) -> Result<BTreeMap<String, Stored<T>>, Error> {
        let mut all = BTreeMap::new();
        let Some(consumer) = self.create_consumer(bucket, filter).await? else {
            return Ok(all);
        };
        let subject = format!("$JS.API.CONSUMER.MSG.NEXT.{}.{consumer}", bucket.stream());
        let batch =
            json!({ "batch": 1_000_000, "max_bytes": BATCH_BYTES, "no_wait": true }).to_string();
        loop {
            let inbox = self.client.new_inbox();
            let mut messages = self.subscribe(&inbox).await?;
            let asked = self
                .client
                .publish_with_reply(subject.clone(), inbox, batch.clone().into())
                .await;
            asked.map_err(|error| Error::failed(&subject, error))?;
            loop {
                let message = timeout(REQUEST_TIMEOUT, messages.next())
                    .await
                    .ok()
                    .flatten();
                let message = message.ok_or_else(|| Error::TimedOut(subject.clone()))?;
                match (message.status, message.description.as_deref()) {
                    (None, _) => {}
                    (Some(StatusCode::NOT_FOUND | StatusCode::TIMEOUT), _) => return Ok(all),
                    (_, Some("Message Size Exceeds MaxBytes")) => break,
                    (Some(status), cause) => {
                        return Err(Error::failed(
                            &subject,
                            format!("{status} {}", cause.unwrap_or_default()),
                        ));
                    }
                }
                let position = message.reply.as_deref().and_then(position);
                let (revision, pending) =
                    position.ok_or_else(|| Error::failed(&subject, "a value has no revision"))?;
                let key = message.subject.rsplit('.').next().unwrap_or_default();
                all.insert(
                    key.to_owned(),
                    Stored {
                        revision,
                        content: content(&message),
                    },
                );
                if pending == 0 {
                    return Ok(all);
                }
            }
        }
    }
}

/// Reads the revision and the number of further messages from the subject for an acknowledgement:
/// `$JS.ACK.[DOMAIN.ACCOUNT.]STREAM.CONSUMER.DELIVERIES.SEQUENCE.COUNT.NANOSECONDS.PENDING`.
fn position(reply: &str) -> Option<(Revision, u64)> {
    let tokens = Vec::from_iter(reply.split('.'));
    let [sequence, _, nanoseconds, pending, ..] =
        tokens.get(if tokens.len() == 9 { 5 } else { 7 }..)?
    else {
        return None;
    };
    let stored_at = Moment(nanoseconds.parse::<i64>().ok()? / 1_000_000);
    Some((
        Revision {
            sequence: sequence.parse().ok()?,
            stored_at,
        },
        pending.parse().ok()?,
    ))
}
