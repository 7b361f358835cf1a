//! `homelabctl port-forward`: carries TCP connections from this computer's loopback address into an app.

use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::num::NonZeroU16;
use std::process::ExitCode;
use std::sync::Arc;

use clap::Args;
use futures_util::future::try_join_all;
use incus::{UpgradedStream, port_forward};
use reconcile::cluster::Cluster;
use reconcile::snapshot;
use tokio::net::TcpListener;
use tokio::sync::Mutex;

use super::Result;
use super::connection::Connection;
use super::replica::{self, Selection};
use crate::output::plain;

#[derive(Args)]
pub(crate) struct PortForward {
    #[command(flatten)]
    selection: Selection,
    /// A port of the app, such as 5432, or 15432:5432 for another local port. With :5432 the local port is a free one
    #[arg(required = true, value_name = "[LOCAL:]PORT", value_parser = parse_ports)]
    ports: Vec<(u16, u16)>,
    #[command(flatten)]
    connection: Connection,
}

fn parse_ports(text: &str) -> Result<(u16, u16), &'static str> {
    let (local, remote) = text.split_once(':').unwrap_or((text, text));
    let local = if local.is_empty() {
        Some(0)
    } else {
        local.parse().ok()
    };
    local
        .zip(remote.parse().ok().map(NonZeroU16::get))
        .ok_or("expected a TCP port such as 5432, or LOCAL:PORT such as 15432:5432")
}

struct Forwarder {
    cluster: Cluster,
    selection: Selection,
    /// The workload that has last answered.
    workload: Mutex<String>,
}

pub(super) async fn run(
    PortForward {
        selection,
        ports,
        connection,
    }: PortForward,
) -> Result<ExitCode> {
    let cluster = connection.cluster()?;
    let snapshot = snapshot::read_basic(&cluster).await?;
    let workload = selection.running(&cluster, &snapshot)?.name;
    if !snapshot
        .server
        .api_extensions
        .iter()
        .any(|name| name == port_forward::EXTENSION)
    {
        return Err("this Incus can't forward ports. Upgrade to Incus 7.0.2, or to 7.3 or later. Until then, use `homelabctl exec`".into());
    }
    let mut listeners = Vec::new();
    for (local, remote) in ports {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, local)).await.map_err(|error| format!("can't listen on port {local}: {}. Choose another one with LOCAL:{remote}, or a free one with :{remote}", error.kind()))?;
        listeners.push((listener, remote));
    }
    for (listener, remote) in &listeners {
        writeln!(
            io::stdout(),
            "{} leads to port {remote} of app {}.",
            listener.local_addr()?,
            selection.app
        )?;
    }
    let forwarder = Arc::new(Forwarder {
        cluster,
        selection,
        workload: Mutex::new(workload),
    });
    tokio::select! {
        served = try_join_all(listeners.iter().map(|(listener, remote)| forwarder.serve(listener, *remote))) => drop(served?),
        interrupted = tokio::signal::ctrl_c() => interrupted?,
    }
    Ok(ExitCode::SUCCESS)
}

impl Forwarder {
    async fn serve(self: &Arc<Self>, listener: &TcpListener, port: u16) -> io::Result<()> {
        loop {
            let ((mut client, _), this) = (listener.accept().await?, Arc::clone(self));
            let _ = client.set_nodelay(true);
            tokio::spawn(async move {
                let connected = this.connect(port).await.map_err(|error| error.to_string());
                match connected {
                    // Either side may end a connection abruptly.
                    Ok(mut app) => drop(tokio::io::copy_bidirectional(&mut client, &mut app).await),
                    Err(error) => drop(writeln!(io::stderr(), "homelabctl: {}", plain(&error))),
                }
            });
        }
    }

    /// Looks the workload up again after a failure, because a rollout may have replaced it.
    async fn connect(&self, port: u16) -> Result<UpgradedStream> {
        let cluster = &self.cluster;
        let open = |workload: &str| {
            cluster
                .client
                .open_stream(port_forward::connect(&cluster.project, workload, port))
        };
        let known = self.workload.lock().await.clone();
        if let Ok(stream) = open(&known).await {
            return Ok(stream);
        }
        let snapshot = snapshot::read_basic(cluster).await?;
        let workload = self.selection.running(cluster, &snapshot)?.name;
        replica::thawed(cluster, &workload).await?;
        self.workload.lock().await.clone_from(&workload);
        open(&workload).await.map_err(|error| {
            if error.to_string().contains("connection refused") {
                format!("nothing listens on port {port} of 127.0.0.1 in {workload}").into()
            } else {
                replica::explain(error, &workload)
            }
        })
    }
}
