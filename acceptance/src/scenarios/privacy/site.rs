//! The fixture: members like IncusOS with the image mirror, and clients on the LAN.

use std::fs;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use crate::lab::{Disk, Incus, Lab, Mirror};
use crate::observer::Observer;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::endpoint;
use crate::tofu::repository;
use crate::workspace::{Run, Workspace};

/// The service addresses of the proxy and of the web app.
pub(super) const PROXY: &str = "10.99.0.220";
pub(super) const WEB: &str = "10.99.0.221";

/// The address of a client on the internet. The operator's namespace has it too.
pub(super) const PUBLIC_CLIENT: &str = "203.0.113.7";

pub(super) const QUICK: &str = r#"min_healthy_time = "1s""#;

pub(super) struct Site {
    pub(super) workspace: Workspace,
    _mirror: Mirror,
    pub(super) lab: Lab,
    _disks: Option<[Disk; 3]>,
}

impl Site {
    pub(super) fn one_server(context: &Context, name: &str) -> Result<Site> {
        Site::on(context, name, Lab::up_with(name, 1, Incus::Os)?, None)
    }

    pub(super) fn three_members(context: &Context, name: &str) -> Result<Site> {
        let (lab, disks) = Lab::up_on_btrfs(name)?;
        Site::on(context, name, lab, Some(disks))
    }

    fn on(context: &Context, name: &str, lab: Lab, disks: Option<[Disk; 3]>) -> Result<Site> {
        context.programs.agent()?;
        lab.connect_default_profile()?;
        lab.enable_nat()?;
        let mut workspace = context.workspace(name)?;
        workspace.enter(&lab);
        workspace.set("HOMELAB_ENDPOINTS", &endpoint(&lab.gateway().socket()));
        workspace.set("CTL", &context.programs.homelabctl()?.to_string_lossy());
        workspace.set("PROXY", PROXY);
        workspace.set_timeout(Duration::from_secs(900));
        let site = Site {
            workspace,
            _mirror: lab.mirror()?,
            lab,
            _disks: disks,
        };
        site.sh(&format!("ip address add {PUBLIC_CLIENT}/32 dev eth0"))?;
        site.route_to_public_client()?;
        Ok(site)
    }

    /// Lets the members answer [`PUBLIC_CLIENT`]. A reboot may remove the route.
    pub(super) fn route_to_public_client(&self) -> Result<()> {
        let own =
            self.sh("ip -4 -o address show eth0 | grep -o '10[.]99[.]0[.][0-9]*/' | tr -d /")?;
        for member in self.lab.members() {
            // A member without power can't take it.
            let _ = member.run(&["ip", "route", "replace", PUBLIC_CLIENT, "via", &own], "");
        }
        Ok(())
    }

    pub(super) fn observer(&self) -> Observer {
        self.lab.gateway().observer()
    }

    /// Runs commands on the LAN, and returns their output.
    pub(super) fn sh(&self, script: &str) -> Result<String> {
        Ok(self
            .workspace
            .shell(script)?
            .succeeded()?
            .output
            .trim()
            .to_owned())
    }

    /// Writes the configuration, in which `MODULE` stands for the folder of the module `proxy`.
    pub(super) fn declare(&self, text: &str) -> Result<&Workspace> {
        let module = repository().join("modules/proxy");
        self.workspace
            .main(&text.replace("MODULE", &module.to_string_lossy()))?;
        self.sh("tofu init")?;
        Ok(&self.workspace)
    }

    pub(super) fn deploy(&self, text: &str) -> Result<Run> {
        self.declare(text)?.apply()?.succeeded()
    }

    /// Requests a site through the proxy, and returns the status. `options` are those of curl.
    pub(super) fn status(&self, host: &str, options: &str) -> Result<String> {
        self.sh(&format!(
            "{} -k -o /dev/null -w '%{{http_code}}' {options} || true",
            curl(host, "")
        ))
    }

    /// Waits until a site has its certificate, and returns its status.
    fn wait_for(&self, host: &str, options: &str) -> Result<String> {
        let mut status = String::new();
        wait_until(&format!("{host} answers"), Duration::from_secs(60), || {
            status = self.status(host, options)?;
            Ok(!status.ends_with("000"))
        })?;
        Ok(status)
    }

    pub(super) fn expect_status(&self, host: &str, options: &str, expected: &str) -> Result<()> {
        let status = self.wait_for(host, options)?;
        ensure!(
            status == expected,
            "{host} {options} answers {status}, not {expected}"
        );
        Ok(())
    }

    /// Returns the certificates of a site, which must be valid under the root certificate in the file `root`.
    pub(super) fn certificates(&self, host: &str, root: &str) -> Result<String> {
        self.wait_for(host, "")?;
        let request = curl(host, "");
        self.sh(&format!(
            "{request} --cacert {root} -o /dev/null -w '%{{certs}}'"
        ))
    }

    /// Saves the root certificate of Caddy's own authority as `root.crt`, and returns it.
    pub(super) fn save_root(&self) -> Result<String> {
        self.sh("$CTL exec proxy -- cat /data/caddy/pki/authorities/local/root.crt >root.crt")?;
        Ok(fs::read_to_string(
            self.workspace.folder().join("root.crt"),
        )?)
    }

    pub(super) fn restart_by_force(&self, workload: &str) -> Result<()> {
        let change = json!({ "action": "restart", "force": true });
        self.observer().change_state(workload, &change)
    }

    pub(super) fn wait_for_status(&self, text: &str) -> Result<()> {
        let mut status = String::new();
        let waited = wait_until(text, Duration::from_secs(400), || {
            std::thread::sleep(Duration::from_secs(1));
            status = self.workspace.shell("$CTL status")?.output;
            Ok(status.contains(text))
        });
        waited.context(status)
    }

    /// Returns the name and the start time of an app's running workload.
    pub(super) fn run_of(&self, app: &str) -> Result<(String, String)> {
        let observer = self.observer();
        let mut all = observer.workloads(app)?.into_iter();
        let name = all
            .find(|one| one.is_running())
            .with_context(|| format!("{app} is down"))?
            .name;
        let started_at = observer.instance(&name)?["last_used_at"].to_string();
        Ok((name, started_at))
    }
}

/// Returns the command that requests `path` of a site through the proxy.
pub(super) fn curl(host: &str, path: &str) -> String {
    format!("curl -s -m 90 --noproxy '*' --resolve {host}:443:$PROXY https://{host}/{path}")
}

/// Returns the `image` and the `workload` of an app whose web server answers on the ports 80 and 81.
pub(super) fn web_server(first: &str) -> String {
    format!(
        r#"image    = {{ reference = "caddy:2" }}
  workload = {{
    entrypoint  = ["sh", "-c", "cd /usr/share/caddy; {first} httpd -p 81; exec httpd -f -p 80"]
    stop_signal = "SIGKILL"
  }}"#
    )
}
