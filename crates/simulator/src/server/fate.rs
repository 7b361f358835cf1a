//! Fault injection: a test decides for each request whether it is answered, delayed, refused or lost.

use std::time::Duration;

use super::call::Call;

/// The outcome that a test chooses for one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// The server handles the request normally.
    Answered,
    /// The server handles the request at once and delays the response.
    Late(Duration),
    /// The server returns this error and changes nothing.
    Refused(&'static str),
    /// The connection breaks before the server handles the request.
    RequestLost,
    /// The server handles the request, but the connection breaks before the response.
    ResponseLost,
    /// The connection breaks, and the server handles the request after this delay. A real cluster does this with
    /// requests for a member that was cut off the network.
    Held(Duration),
}

/// Injects faults into the requests of one socket.
pub trait FaultInjector: Send + Sync {
    /// Chooses the outcome of a request before the server handles it.
    fn fate(&self, asked: &RequestView<'_>) -> Fate;

    /// Runs after the server has handled a request, before the response is sent or lost.
    fn done(&self, _asked: &RequestView<'_>, _status: u16) {}
}

impl<F: Fn(&RequestView<'_>) -> Fate + Send + Sync> FaultInjector for F {
    fn fate(&self, asked: &RequestView<'_>) -> Fate {
        self(asked)
    }
}

pub struct RequestView<'a>(pub(super) &'a Call);

impl RequestView<'_> {
    /// Returns the request line, such as `PUT /1.0/instances/web-g0/state?project=apps`.
    pub fn line(&self) -> String {
        self.0.to_string()
    }

    pub fn body(&self) -> &[u8] {
        &self.0.body
    }
}
