//! Stops a workload after `homelabctl exec` has chosen it.

use std::thread;

use anyhow::{Result, anyhow};

use super::Shell;
use crate::lab::{Lab, VERSION_1};
use crate::proxy::{Fault, Trap, TrapTiming};
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::agent::site::Site;

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::empty(context, Lab::up("exec-race", 1)?)?;
    site.deploy(&App::new("one", 1, VERSION_1).hcl())?;
    let (shell, proxy) = (
        Shell::new(context, &site),
        context.proxy("exec-race", &site.lab)?,
    );
    let exec = format!(
        "! homelabctl --endpoint {} exec one true </dev/null",
        proxy.endpoint()
    );
    // Incus refuses the request in the first case, and fails its operation in the second.
    for timing in [TrapTiming::Before, TrapTiming::After] {
        proxy.arm(Trap::first_write("/1.0/instances", timing, Fault::Hold));
        let run = thread::scope(|scope| {
            let exec = scope.spawn(|| shell.run(&exec));
            let stopped = site
                .until("exec sends its request", || Ok(proxy.fired().is_some()))
                .and_then(|()| shell.run("incus stop --force one-g0"));
            proxy.clear();
            stopped?;
            exec.join()
                .map_err(|_| anyhow!("the thread has panicked"))?
        })?;
        run.says("workload one-g0 has just stopped")?;
        shell.run("incus start one-g0")?;
    }
    Ok(())
}
