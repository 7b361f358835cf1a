//! Fates: what becomes of a request, where a test decides that.
//!
//! `http.rs` asks for the fate of each request that comes in by a door with fates (`Server::open_door`), and says what came
//! of it. `tests/executor` judges the executor by that.

use std::time::Duration;

use super::call::Call;

/// What becomes of one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// It is answered.
    Answered,
    /// It is done at once, and answered after so long.
    Late(Duration),
    /// Nothing is done, and Incus answers with this error.
    Refused(&'static str),
    /// The connection breaks, and nothing is done.
    Unheard,
    /// It is done, and the connection breaks before the answer has come.
    Unanswered,
    /// The connection breaks, and it is done so much later: it was on its way to a member that was cut off.
    Held(Duration),
}

/// Decides about the requests that come in by one door.
pub trait Fates: Send + Sync {
    /// What becomes of a request.
    fn fate(&self, asked: &Asked<'_>) -> Fate;

    /// The request is done, with this HTTP status; its answer is about to be sent, or lost.
    fn done(&self, asked: &Asked<'_>, status: u16);
}

/// A request.
pub struct Asked<'a>(pub(super) &'a Call);

impl Asked<'_> {
    /// The request, as `PUT /1.0/instances/web-g0/state?project=apps`.
    pub fn line(&self) -> String {
        self.0.to_string()
    }

    /// What it carries.
    pub fn body(&self) -> &[u8] {
        &self.0.body
    }
}
