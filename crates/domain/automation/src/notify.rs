//! Decides which notifications the agent sends, and writes their text.

mod backoff;
mod events;
mod message;
mod news;
#[cfg(test)]
mod tests;
mod tracker;

pub use backoff::Backoff;
pub use message::{Message, MessageKind, Payload};
pub use news::News;
pub use tracker::Tracker;

/// The program in the agent's container that sends a test message.
pub const NOTIFY_TEST: &str = "/sbin/notify-test";
