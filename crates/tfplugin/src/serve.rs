//! Runs a provider process: reads the environment, sets up TLS and the socket, prints the handshake, and serves RPCs
//! until Shutdown, SIGTERM or OpenTofu's death. OpenTofu starts a provider several times per command, so startup does
//! only the work that the handshake needs.

use std::error::Error as StdError;
use std::io::{self, Write};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tonic::transport::server::Router;

use crate::calls::Calls;
use crate::handshake::{self, HostEnvironment};
use crate::host::Host;
use crate::reattach;
use crate::server::{Controller, Server};
use crate::socket::{Socket, Stream};
use crate::{Provider, log, panics, socket, tls};

/// How long shutdown waits for connections to close. OpenTofu kills a provider that takes two seconds to exit.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// An error that ends the provider process.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("starting the runtime")]
    Runtime(#[source] io::Error),
    #[error("setting up the connection's encryption")]
    Tls(#[from] tls::Error),
    #[error("setting up the socket")]
    Socket(#[from] socket::Error),
    #[error("listening for signals")]
    Signals(#[source] io::Error),
    #[error("printing the plugin handshake")]
    Print(#[source] io::Error),
    #[error("serving gRPC requests")]
    Serve(#[source] tonic::transport::Error),
}

/// Serves a provider until OpenTofu shuts it down, and returns the exit code.
///
/// `main` needs nothing else. If a user runs the program directly, it prints an explanation and fails.
///
/// ```no_run
/// # use std::sync::Arc;
/// # struct Toy;
/// # #[async_trait::async_trait]
/// # impl tfplugin::Provider for Toy {
/// #     fn schema(&self) -> tfplugin::Schema { tfplugin::Schema::new(0, "A toy.") }
/// #     async fn configure(&self, _: tfplugin::Value, _: &tfplugin::Call) -> tfplugin::Diagnostics { Default::default() }
/// #     fn resources(&self) -> Vec<(&'static str, Arc<dyn tfplugin::Resource>)> { vec![] }
/// # }
/// fn main() -> std::process::ExitCode {
///     tfplugin::serve(Toy)
/// }
/// ```
pub fn serve(provider: impl Provider) -> ExitCode {
    serve_provider(Arc::new(provider))
}

/// Options for [`serve_with`].
#[derive(Clone, Copy, Debug)]
pub struct ServeOptions {
    /// The provider's address, such as `registry.opentofu.org/example/toy`, as configurations name it in `source`.
    pub address: &'static str,
}

/// Like [`serve`], but also supports running the provider directly with `--debug`, for example under a debugger.
///
/// In that mode it prints a line that sets `TF_REATTACH_PROVIDERS`, which makes OpenTofu use the running process. It
/// serves without TLS, on a socket that only the same user can access, until Ctrl-C.
pub fn serve_with(provider: impl Provider, options: ServeOptions) -> ExitCode {
    if !std::env::args()
        .skip(1)
        .any(|argument| argument == "--debug")
    {
        return serve_provider(Arc::new(provider));
    }
    panics::install_hook();
    exit_code(run(serve_debug(Arc::new(provider), options)))
}

fn serve_provider(provider: Arc<dyn Provider>) -> ExitCode {
    let greeting = match HostEnvironment::read(|name| std::env::var_os(name)) {
        Ok(greeting) => greeting,
        Err(error) => return fail(&error),
    };
    panics::install_hook();
    exit_code(run(handshake_and_serve(provider, greeting)))
}

fn exit_code(served: Result<(), Error>) -> ExitCode {
    match served {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => fail(&error),
    }
}

/// Prints the error and its causes to standard error, and returns the failure exit code.
fn fail(error: &(dyn StdError + 'static)) -> ExitCode {
    let causes = std::iter::successors(Some(error), |&error| error.source());
    let text: Vec<String> = causes.map(ToString::to_string).collect();
    // Ignore a write error, because there is nowhere else to report it.
    let _ = writeln!(io::stderr(), "{}", text.join(": "));
    ExitCode::FAILURE
}

fn run(serving: impl Future<Output = Result<(), Error>>) -> Result<(), Error> {
    // Handlers mostly wait for I/O, so two threads suffice: while one is busy, the other can handle a stop request.
    let runtime = tokio::runtime::Builder::new_multi_thread()
        // A move nests a rollout in an apply, which fills the default of 2 MiB in a debug build.
        .thread_stack_size(8 << 20)
        .worker_threads(2)
        .thread_name("provider")
        .enable_all()
        .build()
        .map_err(Error::Runtime)?;
    let served = runtime.block_on(serving);
    // Don't let leftover blocking tasks delay the exit.
    runtime.shutdown_background();
    served
}

async fn handshake_and_serve(
    provider: Arc<dyn Provider>,
    greeting: HostEnvironment,
) -> Result<(), Error> {
    let signals = Signals::listen().map_err(Error::Signals)?;
    // `Host::new` records the parent's PID. Call it now, because OpenTofu may exit right after the handshake.
    let host = Host::new(Calls::default());
    let identity = greeting
        .client_certificate
        .as_deref()
        .map(tls::server_identity)
        .transpose()?;
    let socket = Socket::bind(greeting.socket_folder.as_deref())?;
    let certificate = identity
        .as_ref()
        .map(|identity| identity.certificate.as_ref());
    let line = handshake::line(&socket.path, certificate, greeting.asks_for_multiplexing);
    let acceptor = identity.map(|identity| TlsAcceptor::from(identity.config));
    handshake::print(&line).map_err(Error::Print)?;
    serve_host(provider, socket, acceptor, signals, host, StartedBy::Host).await
}

/// Serves in `--debug` mode, where several OpenTofu runs may connect and none of them ends the process.
async fn serve_debug(provider: Arc<dyn Provider>, options: ServeOptions) -> Result<(), Error> {
    let signals = Signals::listen().map_err(Error::Signals)?;
    let host = Host::new(Calls::default());
    let socket = Socket::bind(None)?;
    let line = reattach::line(options.address, std::process::id(), &socket.path);
    handshake::print(&line).map_err(Error::Print)?;
    serve_host(provider, socket, None, signals, host, StartedBy::User).await
}

/// Who started the provider. If OpenTofu (`Host`) did, the Shutdown RPC ends it. If a user did, Ctrl-C ends it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum StartedBy {
    Host,
    User,
}

async fn serve_host(
    provider: Arc<dyn Provider>,
    socket: Socket,
    acceptor: Option<TlsAcceptor>,
    mut signals: Signals,
    host: Host,
    started_by: StartedBy,
) -> Result<(), Error> {
    let calls = host.calls().clone();
    let (shutdown, closing) = (CancellationToken::new(), CancellationToken::new());
    let (mut streams, folder) = socket.accept(acceptor, host.clone());
    let incoming = futures_util::stream::poll_fn(move |context| {
        streams
            .poll_recv(context)
            .map(|stream| stream.map(Ok::<Stream, io::Error>))
    });
    let router = router(provider, calls.clone(), shutdown.clone());
    let serving = tokio::spawn(
        router.serve_with_incoming_shutdown(incoming, closing.clone().cancelled_owned()),
    );

    let by_host = started_by == StartedBy::Host;
    let reason = tokio::select! {
        () = shutdown.cancelled(), if by_host => "the host called Shutdown",
        () = host.wait_until_gone(), if by_host => "the host is gone",
        reason = signals.ended(by_host) => reason,
    };
    log::debug("the provider is shutting down", &[("reason", &reason)]);
    // Remove the socket directory first, because OpenTofu kills the process if shutdown takes too long.
    drop(folder);
    calls.close();
    calls.finished().await;
    closing.cancel();
    // Give up on connections that OpenTofu doesn't close in time.
    match tokio::time::timeout(CLOSE_TIMEOUT, serving).await {
        Ok(Ok(served)) => served.map_err(Error::Serve),
        Ok(Err(_)) | Err(_) => Ok(()),
    }
}

fn router(provider: Arc<dyn Provider>, calls: Calls, shutdown: CancellationToken) -> Router {
    tonic::transport::Server::builder()
        .add_service(Server::new(provider, calls).into_service())
        .add_service(Controller::new(shutdown).into_service())
}

struct Signals {
    terminate: Signal,
    /// Catches SIGINT, which would otherwise kill the provider. Ctrl-C signals both OpenTofu and the provider, and the
    /// provider must keep running so that OpenTofu can stop it gracefully.
    interrupt: Signal,
}

impl Signals {
    fn listen() -> io::Result<Signals> {
        Ok(Signals {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    /// Waits for SIGTERM, or also for SIGINT in `--debug` mode. Returns the reason for the log.
    async fn ended(&mut self, by_host: bool) -> &'static str {
        tokio::select! {
            _ = self.interrupt.recv(), if !by_host => "received SIGINT",
            _ = self.terminate.recv() => "received SIGTERM",
        }
    }
}
