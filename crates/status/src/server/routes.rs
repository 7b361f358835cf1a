//! Answers one request.

use bytes::Bytes;
use http::{Method, Response};
use http_body_util::Full;

use crate::AgentStatus;

#[derive(Default)]
pub(super) struct Routes {
    status: Option<AgentStatus>,
}

impl Routes {
    pub(super) fn update(&mut self, status: AgentStatus) {
        self.status = Some(status);
    }

    pub(super) fn respond(&mut self, _method: &Method, _path: &str) -> Response<Full<Bytes>> {
        Response::new(serde_json::to_vec(&self.status).unwrap_or_default().into())
    }
}
