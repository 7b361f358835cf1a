//! Tests that apps of type `alloy` have their configuration and keys when they start, and can reach their member's
//! metrics. Instead of Alloy, the test image runs a server that shows which files existed at its start.

mod syslog;

use std::net::{Ipv4Addr, TcpStream};
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use super::secrets::machines;
use super::{provider, provider_for};
use crate::http;
use crate::lab::{COLLECTOR, NETWORK};
use crate::observer::Observer;
use crate::pair::ClientCertificate;
use crate::process::in_network;
use crate::proxy::{Trap, TrapTiming};
use crate::scenario::{Context, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_collector_runs_on_each_machine_and_reads_its_metrics",
        proves: "On each of three members, a collector starts with its configuration and its member's certificate in \
                 files that only root can read. The password is in no file. The certificate reads that member's \
                 metrics. Adding a service replaces nothing. Changing a destination creates a new generation, and one \
                 UDP socket on each member reaches that member's collector before and after.",
        group: "secrets",
        needs: &[],
        seconds: 55,
        tier: Tier::Test,
        run: reads_metrics,
    },
    Scenario {
        name: "a_collector_has_its_files_after_a_killed_create",
        proves: "The provider is killed after every third write while it creates a collector. The next apply finishes \
                 the create, and the collector starts with its complete configuration.",
        group: "secrets",
        needs: &[],
        seconds: 35,
        tier: Tier::Scenarios,
        run: killed,
    },
];

const PASSWORD: &str = "correct-horse-battery";
/// An upper bound on the number of write requests that the provider sends to create a collector app.
const MOST_WRITES: usize = 60;

/// Returns the HCL of an `alloy` app. `pairs` has one certificate per machine. `destinations` and `more` are additional HCL.
fn collector(
    name: &str,
    pairs: &[(String, ClientCertificate)],
    destinations: &str,
    more: &str,
) -> String {
    let pair = |(machine, pair): &(String, ClientCertificate)| {
        let (certificate, key) = (&pair.certificate, &pair.key);
        format!(
            "    {machine} = {{\n      metrics_crt = <<EOT\n{certificate}EOT\n      metrics_key = <<EOT\n{key}EOT\n    }}\n"
        )
    };
    let of_machines: String = pairs.iter().map(pair).collect();
    format!(
        r#"
resource "homelab_app" "{name}" {{
  name     = "{name}"
  type     = "alloy"
  replicas = "per-node"
  image    = {{ alias = "{COLLECTOR}" }}
  alloy = {{ destinations = {{
    local = {{ loki_url = "http://10.99.0.254:3100/push", prometheus_url = "http://10.99.0.254:9090/write" }}
    {destinations}
  }} }}
  secrets_wo              = {{ cloud = "{PASSWORD}" }}
  secrets_wo_version      = 1
  node_secrets_wo = {{
{of_machines}  }}
  node_secrets_wo_version = 1
  health = {{ check = {{ running = {{}} }}, min_healthy_time = "1s", healthy_deadline = "2m" }}
  {more}
}}
"#
    )
}

const CLOUD: &str = r#"cloud = { loki_url = "https://logs.example.net/push", username = "1\"2\n", password_secret = "cloud" }"#;

fn reads_metrics(context: &Context) -> Result<()> {
    let lab = context.cluster()?;
    let observer = lab.observer();
    let workspace = context.workspace("collector")?;
    let block = provider_for(&lab, "validate-collector");
    let mut pairs = Vec::new();
    for machine in machines(&observer)? {
        let pair = ClientCertificate::new(2200)?;
        pair.add_as(&observer, "metrics", &format!("{machine}-metrics"))?;
        pairs.push((machine, pair));
    }
    let nic = format!(
        "workload = {{ devices = {{ eth0 = {{ type = \"nic\", network = \"{NETWORK}\" }} }} }}"
    );
    let deploy = |destinations, more: &str| {
        workspace.deploy(&(block.clone() + &collector("collector", &pairs, destinations, more)))
    };
    deploy(CLOUD, &nic)?;
    for (machine, pair) in &pairs {
        let workload = format!("collector-{machine}-g0");
        let config = observer.http_get(&workload, "/config")?;
        for expected in [
            "prometheus.scrape \"incus\"",
            "username = \"1\\\"2\\u000A\"",
            "password = sys.env(\"cloud\")",
            &format!("external_labels = {{ machine = \"{machine}\" }}"),
        ] {
            ensure!(config.contains(expected), "{expected} is not in {config}");
        }
        ensure!(!config.contains(PASSWORD), "the password is in {config}");
        let files = observer.http_get(&workload, "/files")?;
        let found: Vec<&str> = files
            .lines()
            .filter_map(|line| line.strip_prefix("-rw-------")?.split_whitespace().last())
            .collect();
        let expected = ["config.alloy", "incus.crt", "metrics.crt", "metrics.key"];
        ensure!(found == expected, "{workload} has {files}");
        ensure!(
            files
                .lines()
                .all(|line| !line.starts_with('-') || line.contains(" 0        0 ")),
            "{files}"
        );
        let keys = observer.instance(&workload)?["config"].take();
        ensure!(keys["environment.cloud"] == PASSWORD, "{keys}");
        ensure!(
            !keys.to_string().contains("PRIVATE KEY"),
            "a private key is in the instance's config"
        );
        let metrics = metrics(&observer, &workload)?;
        ensure!(metrics.contains("incus_"), "{metrics}");
        ensure!(
            metrics.contains(&workload),
            "the metrics are not those of {machine}"
        );
        let key = observer.read_file(&workload, "/etc/alloy/metrics.key")?;
        ensure!(key == pair.key, "{workload} has the key of another machine");
    }
    workspace.expect_empty_plan()?;

    let with_service = format!("{nic}\n  service = {{ ports = [\"514/udp\", \"514\"] }}");
    deploy(CLOUD, &with_service)?;
    syslog::arrives_through(&lab, || deploy("", &with_service).map(drop))?;
    for (machine, _) in &pairs {
        let config = observer.http_get(&format!("collector-{machine}-g1"), "/config")?;
        ensure!(!config.contains("cloud"), "{config}");
    }
    workspace.destroy_after_empty_plan()
}

/// Reads the metrics as Alloy would: from inside the workload, with the certificate files in `/etc/alloy`.
fn metrics(observer: &Observer, workload: &str) -> Result<String> {
    let state = observer.instance_state(workload)?;
    let network = PathBuf::from(format!("/proc/{}/ns/net", state["pid"]));
    let read = |name: &str| observer.read_file(workload, &format!("/etc/alloy/{name}"));
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(
        read("incus.crt")?.as_bytes(),
    )?)?;
    let certificate = CertificateDer::from_pem_slice(read("metrics.crt")?.as_bytes())?;
    let key = PrivateKeyDer::from_pem_slice(read("metrics.key")?.as_bytes())?;
    let backend = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(backend)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_client_auth_cert(vec![certificate], key)?;
    let name = ServerName::IpAddress(Ipv4Addr::LOCALHOST.into());
    let connection = ClientConnection::new(Arc::new(config), name)?;
    in_network(&network, || {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, 8443)).context("connecting")?;
        let stream = StreamOwned::new(connection, stream);
        let (head, content) = http::ask(stream, ("GET", "/1.0/metrics"), &[], &[])?;
        let content = String::from_utf8_lossy(&content).into_owned();
        ensure!(head.status() == 200, "{}: {content}", head.status());
        Ok(content)
    })
    .with_context(|| format!("reading metrics from {workload}"))
}

fn killed(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let proxy = context.proxy("collector-kills", &lab)?;
    let workspace = context.workspace("collector-kills")?;
    let machine = machines(&observer)?.remove(0);
    let pairs = [(machine, ClientCertificate::new(2200)?)];
    let text = provider(&[proxy.endpoint()], "validate-collector-kills")
        + &collector("ck", &pairs, CLOUD, "");
    workspace.main(&text)?;
    for nth in (1..=MOST_WRITES).step_by(context.kill_every) {
        proxy.arm(Trap::kill_at_write(nth, TrapTiming::After));
        let killed = workspace.apply()?;
        let Some(at) = proxy.disarm() else {
            killed.succeeded()?;
            ensure!(nth > 5, "the create sent too few writes through the proxy");
            return workspace.destroy()?.succeeded().map(drop);
        };
        let again = workspace.apply()?;
        // If the provider was killed after its last write, the app exists but is not in the state, so import it.
        if again.code == Some(1) && again.output.contains("import") {
            workspace.import("homelab_app.ck", "ck")?.succeeded()?;
        } else {
            again
                .succeeded()
                .with_context(|| format!("killed after {at}"))?;
        }
        let workloads = observer.workloads("ck")?;
        ensure!(workloads.len() == 1, "killed after {at}: {workloads:#?}");
        let config = observer.http_get(&workloads[0].name, "/config");
        let config = config.with_context(|| format!("killed after {at}"))?;
        ensure!(config.ends_with('}'), "killed after {at}: {config}");
        workspace.destroy()?.succeeded()?;
    }
    bail!("a create does not end within {MOST_WRITES} writes")
}
