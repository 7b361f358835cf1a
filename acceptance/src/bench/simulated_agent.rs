//! Runs the agent's program against a simulated Incus, which doesn't run the programs of its instances.

use std::process::Child;
use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;

use crate::lab::VERSION_1;
use crate::process::{self, tool, wait_until};
use crate::proxy::Proxy;
use crate::scenario::Context;
use crate::scenarios::agent::site::agent;
use crate::scenarios::{endpoint, provider};
use crate::simulator::Simulator;
use crate::workspace::Workspace;

const MINUTE: Duration = Duration::from_secs(60);

/// The agent of member m1, in a chroot. Dropping this kills it.
pub(super) struct SimulatedAgent {
    child: Child,
    pub(super) proxy: Proxy,
    _workspace: Workspace,
}

impl SimulatedAgent {
    /// `more` has further attributes of the agent app.
    pub(super) fn start(
        context: &Context,
        simulator: &Simulator,
        name: &str,
        more: &str,
    ) -> Result<Self> {
        context.programs.agent()?;
        let workspace = context.workspace(name)?;
        let agents = agent(&format!("  image = {{ alias = \"{VERSION_1}\" }}\n{more}"));
        workspace.main(&(provider(&[endpoint(&simulator.socket())], "bench-scale") + &agents))?;
        let apply = workspace.start_apply()?;
        wait_until("the agent is listed", MINUTE, || {
            let agent = simulator.observer().get("/1.0/instances/agent-m1-g0");
            Ok(agent.is_ok_and(|agent| agent["status"] == "Running"))
        })?;
        apply.kill()?;
        let image = context.file(&format!(
            "agent/homelab-agent_{}.tar.gz",
            std::env::consts::ARCH
        ));
        process::run(
            tool("tar", &["-xzf"])
                .arg(image)
                .current_dir(workspace.folder()),
        )?;
        let root = workspace.folder().join("rootfs");
        std::fs::create_dir(root.join("proc"))?;
        // Incus gives these devices to every container.
        std::fs::create_dir(root.join("dev"))?;
        process::run(tool("cp", &["-a", "/dev/random", "/dev/urandom"]).arg(root.join("dev")))?;
        let proxy = Proxy::start(&root.join("homelab/var.sock"), &simulator.socket())?;
        let variables = [
            ("AGENT_INSTANCE_NAME", "agent-m1-g0"),
            ("HOMELAB_FLEET_PROJECT", "bench-scale"),
            ("HOMELAB_LOG", "warn"),
        ];
        let child = tool("unshare", &["--net", "--mount-proc", "--root"])
            .arg(root)
            .arg("/sbin/init")
            .envs(variables)
            .spawn()?;
        Ok(Self {
            child,
            proxy,
            _workspace: workspace,
        })
    }

    pub(super) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Waits for the end of the next regular pass. The proxy then has the requests of that pass.
    pub(super) fn wait_for_pass(&self) -> Result<()> {
        self.proxy.clear();
        wait_until("a pass ends", MINUTE, || {
            Ok(self
                .proxy
                .mutations()
                .iter()
                .any(|one| one.target.contains("/lead.")))
        })?;
        sleep(Duration::from_secs(5));
        Ok(())
    }
}

impl Drop for SimulatedAgent {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
