//! The parts of the console that speak to a browser.
//!
//! ```text
//! browser ── TLS ──> front (console/front.rs) ── Call ──> gate (agent/src/console/gate.rs) ──> homelabctl
//! ```
//!
//! The front has no rights and knows nothing of the fleet. The gate checks each key, and renders the pages.

#[cfg(target_os = "linux")]
mod front;
pub(crate) mod viewer;

use std::net::IpAddr;

use domain_automation::console::View;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::server::routes::{Document, TEXT};
use crate::{AgentStatus, page};
#[cfg(target_os = "linux")]
pub use front::Front;
pub use viewer::Viewer;

/// The size limit of a request's body.
pub const MAX_BODY_BYTES: usize = 16 << 10;

/// The one line that the front sends on each connection to the gate. It has no `Debug`, because it has secrets.
#[derive(Serialize, Deserialize)]
pub enum Call {
    /// Asks for the certificate of this address of the member. The answer is a JSON list of it and its private key.
    Certificate(IpAddr),
    SignIn {
        code: String,
    },
    /// The front doesn't parse `body`.
    Request {
        key: String,
        body: String,
    },
}

/// The gate's answer: a line with the status and the type, and the body until the end of the connection.
pub struct Answer {
    pub status: u16,
    pub content_type: &'static str,
    pub body: String,
}

impl Answer {
    pub fn text(status: u16, body: impl Into<String>) -> Self {
        Self {
            status,
            content_type: TEXT,
            body: body.into(),
        }
    }

    /// The beginning of an answer whose body follows as lines of JSON.
    pub fn stream() -> Self {
        Self {
            content_type: "application/x-ndjson",
            ..Self::text(200, "")
        }
    }

    pub fn view(status: &AgentStatus, viewer: &Viewer, view: &View) -> Self {
        let html = page::render_view(status, viewer, view, Timestamp::now());
        Self::of(Document::Page, html.ok())
    }

    pub fn json(status: &AgentStatus) -> Self {
        Self::of(
            Document::Json,
            Document::Json.render(status, Timestamp::now()),
        )
    }

    pub fn metrics(status: &AgentStatus) -> Self {
        Self::of(
            Document::Metrics,
            Document::Metrics.render(status, Timestamp::now()),
        )
    }

    fn of(document: Document, body: Option<String>) -> Self {
        match body {
            Some(body) => Self {
                content_type: document.content_type(),
                ..Self::text(200, body)
            },
            None => Self::text(500, "Rendering the status has failed."),
        }
    }

    pub fn into_bytes(self) -> Vec<u8> {
        format!("{} {}\n{}", self.status, self.content_type, self.body).into_bytes()
    }
}
