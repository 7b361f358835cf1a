//! Runs converted projects that share a folder or the network of an app, and so a stack.

use std::fs;
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::scenario::Context;
use crate::scenarios::exec_in;
use crate::scenarios::real::site::Site;

const SERVER: &str = "image: caddy:2, init: true, command: httpd -f -h /etc";
const CLIENT: &str =
    "image: caddy:2, init: true, command: sleep 3600, network_mode: 'container:gate'";

pub(super) fn run(context: &Context) -> Result<()> {
    let mut site = Site::up(&context.programs, "compose-joint", 1)?;
    site.workspace.set_timeout(Duration::from_secs(600));
    let (workspace, observer) = (&site.workspace, site.lab.observer());
    let project = |name: &str, volumes: &str, more: &str| {
        fs::create_dir_all(workspace.folder().join(format!("old/{name}/config")))?;
        let text = format!(
            "services:\n  app: {{ {SERVER}, volumes: [{volumes}], environment: [RELEASE=first] }}\n  {more}\n"
        );
        workspace.write(&format!("old/{name}/compose.yaml"), &text)
    };
    let command = format!(
        "{} convert old --out . --details && tofu fmt -check -diff",
        context.programs.homelabctl()?.display()
    );
    let convert = || {
        workspace
            .shell(&command)?
            .succeeded()?
            .says_not("no longer shares")
    };
    let exec = |app, script| exec_in(&observer, &observer.only_workload(app)?.name, script);

    let db = format!("db: {{ {SERVER} }}");
    project("a", "/srv/pool:/pool, ./config:/config", &db)?;
    project("b", "/srv/pool/inbox:/inbox", &db)?;
    workspace.write("old/a/config/app.conf", "original\n")?;
    convert()?;
    workspace.apply_to_empty_plan()?;
    exec(
        "b-app",
        "wget -Y off -qO- db/hostname | grep -q b-db && echo >/inbox/new",
    )?;
    exec(
        "a-app",
        "wget -Y off -qO- db/hostname | grep -q a-db && ls /pool/inbox/new",
    )?;
    exec(
        "a-app",
        "grep -qx original /config/app.conf && echo edited >/config/app.conf",
    )?;

    let names = || -> Result<_> {
        Ok((
            observer.only_workload("a-app")?.name,
            observer.only_workload("b-app")?.name,
        ))
    };
    let before = names()?;
    project("c", "/srv/pool/inbox:/inbox:ro", "")?;
    convert()?;
    workspace
        .shell("sed -i 's/\"first\"/\"second\"/' a.tf")?
        .succeeded()?;
    workspace.apply_to_empty_plan()?;
    let after = names()?;
    ensure!(
        before.0 != after.0 && before.1 == after.1,
        "expected an upgrade of only a-app: {before:?}, then {after:?}"
    );
    exec("c-app", "ls /inbox/new")?;
    exec("a-app", "grep -qx edited /config/app.conf")?;
    Ok(())
}

pub(super) fn shared_network(context: &Context) -> Result<()> {
    let site = Site::up(&context.programs, "compose-loan", 1)?;
    let (workspace, observer) = (&site.workspace, site.lab.observer());
    for (project, settings) in [
        ("vpn", format!("{SERVER}, container_name: gate")),
        ("downloads", CLIENT.to_owned()),
    ] {
        fs::create_dir_all(workspace.folder().join("old").join(project))?;
        let text = format!("services:\n  app: {{ {settings} }}\n");
        workspace.write(&format!("old/{project}/compose.yaml"), &text)?;
    }
    let homelabctl = context.programs.homelabctl()?;
    let command = format!("{} convert old --out .", homelabctl.display());
    workspace.shell(&command)?.succeeded()?;
    workspace.apply_to_empty_plan()?;
    exec_in(
        &observer,
        &observer.only_workload("downloads-app")?.name,
        "wget -Y off -qO- 127.0.0.1/hostname | grep -q vpn-app",
    )
}
