//! The go-plugin controller service, through which OpenTofu asks the process to shut down.

use async_trait::async_trait;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response};

use super::RpcResult;
use crate::wire::go_plugin::Empty;
use crate::wire::go_plugin::grpc_controller_server::{GrpcController, GrpcControllerServer};

/// Cancels the shutdown token when OpenTofu calls `Shutdown`.
pub(crate) struct Controller {
    shutdown: CancellationToken,
}

impl Controller {
    pub(crate) fn new(shutdown: CancellationToken) -> Controller {
        Controller { shutdown }
    }

    pub(crate) fn into_service(self) -> GrpcControllerServer<Controller> {
        GrpcControllerServer::new(self)
    }
}

#[async_trait]
impl GrpcController for Controller {
    async fn shutdown(&self, _: Request<Empty>) -> RpcResult<Empty> {
        // OpenTofu still gets the response to this RPC, because the server finishes running calls before it stops.
        self.shutdown.cancel();
        Ok(Response::new(Empty {}))
    }
}
