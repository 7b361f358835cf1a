//! Tests that a client stops before its database, and starts once that is ready.

use anyhow::{Context as _, Result};

use super::expect_output;
use super::process::{app, site};
use crate::lab::Incus;
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;

/// Is ready after three seconds. `/dev` is empty again after each start.
const DATABASE: &str = "trap 'echo -db >>/data/log; exit' TERM
sleep 3; echo +db >>/data/log; : >/dev/ready
while :; do sleep 1 & wait; done";

/// Needs two seconds to stop.
const CLIENT: &str = "trap 'sleep 2; echo -web >>/data/log; exit' TERM
echo +web >>/data/log
while :; do sleep 1 & wait; done";

/// Declares a stack whose apps write to one log. `web` and `db` are further attributes of those apps.
fn declared(web: &str, db: &str) -> String {
    let member = |name, script, check: &str, more: &str| {
        let more = format!(
            "stack = homelab_stack.shop.name\nhealth = {{ min_healthy_time = \"1s\", {check} }}\n{more}"
        );
        app(name, script, "", &more).replace("path =", "from_stack = \"log\", path =")
    };
    let check = r#"check = { exec = { command = ["sh", "-c", "test -e /dev/ready"] } }"#;
    quick_agent()
        + "resource \"homelab_stack\" \"shop\" {\n name = \"shop\"\n volumes = { log = {} }\n}\n"
        + &member("web", CLIENT, "", web)
        + &member("db", DATABASE, check, db)
}

pub(super) fn run(context: &Context) -> Result<()> {
    let (_registry, site) = site(context, "needs", 1, Incus::Os)?;
    let expect_log = |after: &str, expected| {
        site.wait_until_settled()?;
        let command = "echo $(cat /data/log); : >/data/log";
        expect_output(&site.observer, "db-g0", command, expected)
            .with_context(|| format!("after {after}"))
    };
    // The client is the older app, so only `needs` can put it second.
    site.deploy(&declared("", "depends_on = [homelab_app.web]"))?;
    site.deploy(&declared("needs = [homelab_app.db.name]", ""))?;
    expect_log("a change of needs", "+web +db")?;

    let cycle = "-web -db +db +web";
    site.ctl("stop --stack shop")?;
    site.ctl("start --stack shop")?;
    expect_log("a stop and a start", cycle)?;
    site.ctl("restart --stack shop")?;
    expect_log("a restart", cycle)?;

    let members = Vec::from_iter(site.lab.members());
    site.ctl("shutdown --yes --no-power-off")?;
    site.lab.cut_power(&members)?;
    site.lab.restore_power(&members)?;
    expect_log("a shutdown and a boot", cycle)?;
    site.workspace.expect_empty_plan().map(drop)
}
