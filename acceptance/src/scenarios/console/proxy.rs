//! Tests the console as a site of the module `proxy`, with the block of the guide.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::client::{Console, agent_with_console};
use crate::scenario::Context;
use crate::scenarios::devices::guide::block;
use crate::scenarios::protection::site::one_server;
use crate::tofu::repository;

const HOST: &str = "console.home.arpa";

pub(super) fn run(context: &Context) -> Result<()> {
    let (site, _mirror) = one_server(context, "console-proxy")?;
    let agent = agent_with_console(&format!("hosts = [{HOST:?}]"), "");
    site.deploy(&agent)?;
    let mut console = Console::new(context, &site.lab)?;
    let link = console.link(&format!("phone --role operate --url https://{HOST}/"))?;
    site.workspace
        .write("console-root.crt", &console.read("console-root.crt"))?;

    let (page, address) = (
        fs::read_to_string(repository().join("docs/guides/console.md"))?,
        site.lab.first().address(),
    );
    let module = block(&page, "module \"proxy\"")?
        .replace(
            "./modules/proxy",
            &repository().join("modules/proxy").to_string_lossy(),
        )
        .replace("console.example.org", HOST)
        .replace("192.168.1.210", address)
        .replace("192.168.1.211", address);
    site.declare(&(agent + &module))?
        .run(&["get", "-no-color"])?
        .succeeded()?;
    site.workspace.apply()?.succeeded()?;
    console
        .ctl("exec proxy -- cat /data/caddy/pki/authorities/local/root.crt >console-root.crt")?;

    let (url, code) = link.split_once("/#invite=").context(link.clone())?;
    console.url = format!("--resolve {HOST}:443:{address} {url}");
    let command = console.command(&format!("{}/sign-in", console.url), "", &json!(code))?;
    let (status, key) = console.send(&command)?;
    ensure!(status == 200, "{status}: {key}");
    site.until("the console has the proxy", || {
        Ok(console
            .post(&key, &json!({ "view": "overview" }))?
            .1
            .contains("#app/proxy"))
    })?;
    let follow = console.follow(&key, "proxy", "log")?;
    let _following = console
        .workspace
        .start_program(Path::new("sh"), &["-c", &follow])?;
    site.until("the open log has a line", || {
        Ok(console.read("log").contains("stdout"))
    })?;
    ensure!(
        !console.read("log").ends_with("ended\n"),
        "the proxy holds a stream back"
    );
    Ok(())
}
