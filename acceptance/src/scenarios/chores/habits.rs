//! Types commands as users of Docker and Incus do.

use anyhow::{Result, ensure};

use super::Shell;
use crate::lab::{Lab, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::agent::site::Site;

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::empty(context, Lab::up("habits", 1)?)?;
    let names = ["one", "two"];
    site.deploy(&String::from_iter(
        names.map(|name| App::new(name, 1, VERSION_1).hcl()),
    ))?;
    let shell = Shell::new(context, &site);
    shell.expect(
        "homelabctl exec -it one sh -c 'echo $0' --user </dev/null",
        "--user",
    )?;
    shell.expect(
        "url=$HOMELAB_ENDPOINTS; unset HOMELAB_ENDPOINTS; homelabctl --endpoint $url exec two echo first </dev/null
         printf '{\"endpoints\": [\"%s\"]}' $url >homelab.json; mkdir -p a/b; cd a/b
         homelabctl exec two echo second </dev/null",
        "first\nsecond",
    )?;
    shell.expect("(sleep 1; homelabctl ps) | true", "")?;

    shell
        .run("! homelabctl restart one missing")?
        .says("has no app \"missing\"")?;
    shell.run("homelabctl restart one two")?.says_all(&[
        "stop_grace_period",
        "min_healthy_time",
        "The app one runs",
        "The app two runs",
    ])?;
    for name in names {
        let generations = Vec::from_iter(
            site.observer
                .workloads(name)?
                .into_iter()
                .map(|one| one.name),
        );
        ensure!(generations == [format!("{name}-g1")], "{generations:?}");
    }
    Ok(())
}
