//! Tests the console of a large fleet under load.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::client::{CURL, Console, agent_with_console, lan};
use crate::lab::{Lab, VERSION_1, give_images};
use crate::process::in_network;
use crate::scenario::Context;
use crate::scenarios::agent::site::Site;
use crate::scenarios::exec_in;
use crate::scenarios::service::client::{Client, expect_no_loss};
use crate::scenarios::status_page::browser::Browser;

const LOGS: usize = 20;

/// Four times as long as a network lease.
const FLOOD_SECONDS: u64 = 60;

const ADDRESS: &str = "10.99.0.220";

/// `web` runs under a network lease on the first member, whose console gets the load.
fn hcl() -> String {
    format!(
        r#"{agent}
resource "homelab_app" "web" {{
  name      = "web"
  type      = "generic-exclusive"
  replicas  = 1
  image     = {{ reference = "caddy:2" }}
  health    = {{ check = {{ http = {{ port = 80 }} }}, min_healthy_time = "2s" }}
  service   = {{ ports = ["80"], address = "{ADDRESS}" }}
  volumes   = {{ data = {{ path = "/data" }} }}
  placement = {{ member = "m1" }}
  standby   = {{ every = "1h", failover = "auto" }}
  files     = {{ "/etc/caddy/Caddyfile" = {{ content = ":80\nrespond v1\n" }} }}
}}

resource "homelab_app" "small" {{
  count      = 58
  name       = "app${{count.index}}"
  type       = "generic-stateless"
  replicas   = 1
  image      = {{ alias = "{VERSION_1}" }}
  health     = {{ min_healthy_time = "1s" }}
  workload   = {{ logs = "kept" }}
  depends_on = [homelab_app.web]
}}
"#,
        agent = agent_with_console("", "")
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let (lab, _disks) = Lab::up_on_btrfs("console-load")?;
    lab.set_offline_threshold(20)?;
    give_images(&lab.observer(), lab.directory())?;
    lab.connect_default_profile()?;
    let _mirror = lab.mirror()?;
    let mut site = Site::empty(context, lab)?;
    site.workspace.enter(&site.lab);
    site.workspace.set_timeout(Duration::from_secs(1500));
    site.deploy(&hcl())?;
    let console = Console::new(context, &site.lab)?;
    let key = console.key("phone", "operate")?;
    let status = || {
        Ok::<Value, anyhow::Error>(serde_json::from_str(
            &console.post(&key, &json!("json"))?.1,
        )?)
    };
    site.until("web has its lease", || {
        Ok(status()?["fleet"]["copies"][0]["failover"]["is_automatic"] == true)
    })?;
    in_network(&lan(&site.lab)?, || time_the_first_screen(&console, &key))?;

    let agent = || site.observer.pid("agent-m1-g0");
    let (pid, mut script) = (agent()?, String::new());
    for index in 0..LOGS {
        let chatter = "while sleep 1; do date; done >/dev/console 2>&1 &";
        exec_in(&site.observer, &format!("app{index}-g0"), chatter)?;
        script += &(console.follow(&key, &format!("app{index}"), &format!("log{index}"))? + " &\n");
    }
    let _following = console
        .workspace
        .start_program(Path::new("sh"), &["-c", &(script + "wait")])?;
    let logs = || (0..LOGS).map(|index| console.read(&format!("log{index}")));
    site.until("all logs are open", || {
        Ok(logs().all(|log| log.contains("stdout")))
    })
    .with_context(|| format!("{:?}", Vec::from_iter(logs())))?;

    let flood = format!(
        "timeout {FLOOD_SECONDS} {CURL} -Z --parallel-immediate --parallel-max 150 -H 'Connection: close' -H 'Content-Type: application/json' \
         -d '\"phone.0000\"' -w '\\n%{{http_code}}\\n' '{}/sign-in?[1-1000000]' 2>/dev/null | grep -x '[0-9][0-9]*' | sort | uniq -c",
        console.url
    );
    let client = Client::new(&site.lab, &format!("{ADDRESS}:80"))?;
    let attempts = client.load_during(|| {
        let answers = console.workspace.shell(&flood)?.says(" 429")?.output;
        eprintln!("the flood has got these statuses:\n{answers}");
        Ok(())
    })?;
    expect_no_loss("the flood", &attempts)?;
    ensure!(agent()? == pid, "the agent has restarted");
    let ended = logs().find(|log| log.contains("ended\n") || log.contains("curl:"));
    ensure!(ended.is_none(), "a log has ended: {ended:?}");
    ensure!(!status()?.to_string().contains("\"is_cut_off\":true"));
    Ok(())
}

/// Times a visit by a browser that has its key, from the first request until the page has its apps.
fn time_the_first_screen(console: &Console, key: &str) -> Result<()> {
    let browser = Browser::start()?;
    browser.use_phone()?;
    browser.visit(&console.url)?;
    browser.fill("Key", &format!("{key}\n"))?;
    browser.wait_for(&["60 of 60 apps healthy"])?;
    let watch = "new MutationObserver(() => window.shownAt ??= document.querySelector('.app') && performance.now())\
                 .observe(document, { childList: true, subtree: true })";
    browser.devtools(
        "Page.addScriptToEvaluateOnNewDocument",
        &json!({ "source": watch }),
    )?;
    for _ in 0..3 {
        browser.visit("about:blank")?;
        browser.visit(&console.url)?;
        browser.wait_for(&["60 of 60 apps healthy"])?;
        let milliseconds = browser
            .evaluate("window.shownAt")?
            .as_f64()
            .context("no time")?;
        eprintln!("the first screen is there after {milliseconds:.0} ms");
    }
    browser.check_screens("console-large")
}
