//! Tests shared volumes and names with OCI containers on a standalone server.

use anyhow::Result;

use super::super::{exec_in, provider_for};
use super::{app, stack};
use crate::lab::{Incus, Lab};
use crate::scenario::Context;

/// A container script that writes a file named `$0` into `/shared` and `/own`, if mounted, and serves `/shared`.
const SCRIPT: &str = "trap 'exit 0' TERM; for d in /shared /own; do test ! -d $d || echo $0 >$d/$0 || exit 1; done; httpd -f -p 8080 -h /shared & wait";

pub(super) fn writers(context: &Context) -> Result<()> {
    let lab = Lab::up_with("stack-shared", 1, Incus::V7)?;
    lab.connect_default_profile()?;
    let registry = lab.registry()?;
    registry.push("app", "1", "v1", "app v1")?;
    let observer = lab.observer();
    let mut workspace = context.workspace("stack-shared")?;
    workspace.inside(lab.first().namespace());
    let writer = |name: &str, user: &str, more: &str| {
        let server = registry.server();
        let attributes = format!(
            r#"stack    = homelab_stack.pair.name
  image    = {{ server = "{server}", protocol = "oci", alias = "app:1" }}
  workload = {{ user = "{user}", entrypoint = ["/bin/sh", "-c", "{SCRIPT}", "{name}"] }}
  volumes  = {{ shared = {{ from_stack = "files", path = "/shared" }}{more} }}"#
        );
        app(name, "exclusive", &attributes)
    };
    let declare = |files: &str, more: &str| {
        let all = [
            provider_for(&lab, "validate-stack-shared"),
            stack(
                "pair",
                &format!("volumes = {{ files = {{ {files} }}, own = {{}} }}"),
            ),
            writer(
                "left",
                "1000:100",
                ", own = { from_stack = \"own\", path = \"/own\" }",
            ),
            writer("right", "1001:100", ""),
        ];
        workspace.main(&(all.concat() + more))
    };
    let check =
        |app: &str, command: &str| exec_in(&observer, &observer.only_workload(app)?.name, command);
    let expect_owner = |app: &str, path: &str, expected: &str| {
        check(
            app,
            &format!("test \"$(busybox stat -c '%u:%g %a' {path})\" = '{expected}'"),
        )
    };
    declare("", "")?;
    workspace.plan_fails_with("The writers of volume files run as different users")?;

    declare("owner = \"1000:100\", mode = \"2775\"", "")?;
    workspace.apply()?.succeeded()?;
    for (app, other) in [("left", "right"), ("right", "left")] {
        expect_owner(app, "/shared", "1000:100 2775")?;
        expect_owner(app, "/shared/left", "1000:100 644")?;
        expect_owner(app, "/shared/right", "1001:100 644")?;
        check(
            app,
            &format!("test $(timeout 5 wget -qO- http://{other}:8080/{app}) = {app}"),
        )?;
    }
    expect_owner("left", "/own", "1000:100 755")?;
    workspace.expect_empty_plan()?;

    declare(
        "owner = \"1001:100\", mode = \"2775\"",
        &writer("late", "1002:100", ""),
    )?;
    workspace.apply_succeeds_with("set the owner of volume files")?;
    expect_owner("left", "/shared", "1001:100 2775")?;
    expect_owner("left", "/shared/left", "1000:100 644")?;
    check(
        "left",
        "test $(timeout 5 wget -qO- http://late:8080/late) = late",
    )?;
    workspace.destroy()?.succeeded()?;
    drop(registry);
    lab.down()
}
