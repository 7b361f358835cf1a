//! Tests each request with each role in a real browser, and the usual chores on a phone.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::client::{Console, agent_with_console, lan, url_of};
use crate::lab::{Incus, Lab, VERSION_1};
use crate::process::in_network;
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, web};
use crate::scenarios::exec_in;
use crate::scenarios::status_page::browser::Browser;
use crate::scenarios::status_page::prometheus::Prometheus;

const ROLES: [&str; 4] = ["view", "operate", "fence", "exec"];

const HOSTILE: &str = "<img src=x onerror=alert(1)></pre><script>alert(2)</script>";

const JOB: &str = r#"
resource "homelab_job" "report" {
  name     = "report"
  schedule = "30 2 * * *"
  exec     = { app = homelab_app.web.name, command = ["echo", "all is well"] }
}
"#;

/// Returns each request with the role that it needs. Changes name an app that doesn't exist.
fn requests() -> Vec<(&'static str, Value)> {
    let run = |action: Value| json!({ "run": { "action": action } });
    let (unit, command) = (
        json!({ "app": "none" }),
        json!({ "target": "web", "line": "true", "timeout_seconds": 30 }),
    );
    let views = [
        json!("overview"),
        json!("audit"),
        json!("tools"),
        json!({ "app": "web" }),
        json!({ "job": "report" }),
    ];
    let mut all = Vec::from_iter(views.map(|view| ("view", json!({ "view": view }))));
    all.extend([
        ("view", json!("json")),
        ("view", json!("metrics")),
        ("view", run(json!("space"))),
        ("view", run(json!("devices"))),
        ("operate", json!({ "log": "web" })),
        ("operate", run(json!("outdated"))),
        ("operate", run(json!("destroyed"))),
        ("operate", run(json!("move_home"))),
        ("operate", run(json!({ "crash": "none" }))),
        ("operate", run(json!({ "run_job": "none" }))),
        (
            "operate",
            run(json!({ "job_output": { "job": "report", "run": 1 } })),
        ),
        (
            "operate",
            run(json!({ "move": { "unit": unit, "member": "m2" } })),
        ),
        ("fence", run(json!({ "fence": "m2" }))),
        ("exec", run(json!({ "exec": command }))),
        ("exec", run(json!({ "device_exec": command }))),
    ]);
    all.extend(
        ["snapshots", "restart", "stop", "start", "backup"]
            .map(|verb| ("operate", run(json!({ verb: unit })))),
    );
    all
}

/// Sends each request from the open page. Returns the statuses, with 0 where the browser has refused.
fn statuses(browser: &Browser, url: &str, key: Option<&str>) -> Result<Vec<u64>> {
    let mut headers = json!({ "Content-Type": "application/json" });
    if let Some(key) = key {
        headers["Authorization"] = json!(format!("Bearer {key}"));
    }
    let send = |(_, request): &(&str, Value)| {
        let options = json!({ "method": "POST", "headers": headers, "body": request.to_string() });
        // A log never ends.
        let end = request.get("log").map_or("text", |_| "body.cancel");
        let fetch = format!(
            "fetch('{url}/api', {options}).then(async (one) => (await one.{end}(), one.status), (error) => error.name === 'TypeError' ? 0 : String(error))"
        );
        loop {
            // Unknown keys share a limit of requests in each second.
            let result = browser.evaluate(&fetch)?;
            match result
                .as_u64()
                .with_context(|| format!("{fetch}: {result}"))?
            {
                429 => std::thread::sleep(std::time::Duration::from_millis(300)),
                status => return Ok(status),
            }
        }
    };
    requests().iter().map(send).collect()
}

pub(super) fn run(context: &Context) -> Result<()> {
    let app = web(
        1,
        VERSION_1,
        "  service = { ports = [\"8080:80\"] }\n  placement = { member = \"m1\" }\n",
    );
    let app = app.replace("workload = {", "workload = { logs = \"kept\",");
    let hcl = agent_with_console("exec = true", "") + &app + JOB;
    let site = Site::new(context, Lab::up_with("console-roles", 3, Incus::V7)?, &hcl)?;
    let console = Console::new(context, &site.lab)?;
    in_network(&lan(&site.lab)?, || {
        let browser = Browser::start()?;
        do_the_chores(&site, &console, &browser)?;
        try_each_request(&site, &console, &browser)?;
        let files = [
            ("homelab.key", console.key("prometheus", "view")? + "\n"),
            ("console-root.crt", console.read("console-root.crt")),
        ];
        let targets = site
            .lab
            .members()
            .iter()
            .map(|member| format!("{}:9441", member.address()));
        let prometheus = Prometheus::start_with(&Vec::from_iter(targets), &files)?;
        prometheus.wait_for_data("sum(homelab_agent_up_to_date) == 3")
    })?;
    site.workspace.expect_empty_plan().map(drop)
}

fn do_the_chores(site: &Site, console: &Console, browser: &Browser) -> Result<()> {
    let key = console.key("laptop", "view")?;
    let check = |name: &str| {
        browser.check_screens(&format!("console-{name}"))?;
        browser.use_phone()
    };
    browser.visit(&console.link("phone --role operate,exec")?)?;
    check("sign-in")?;
    browser.click("Sign in on this device")?;
    browser.wait_for(&["This browser has its key"])?;
    browser.click("Sign in")?;
    browser.wait_for(&["Everything is as declared.", "3 of 3 members online"])?;
    browser.expect("!location.href.includes('invite') && document.cookie === ''")?;
    check("overview")?;

    browser.click("web")?;
    let workload = site.observer.only_workload("web")?.name;
    exec_in(
        &site.observer,
        &workload,
        &format!(r"printf '\033[2J{HOSTILE}\007\n' >/dev/console"),
    )?;
    browser.wait_for(&["web is healthy", HOSTILE])?;
    browser.expect("!$('#log img, #log script') && !$('#log').textContent.includes('[2J')")?;
    check("app")?;
    browser.fill("Command", "echo '<b>bold</b>'\n")?;
    browser.wait_for(&["The exit code is 0."])?;
    browser.expect("$('#dialog-output').textContent === '<b>bold</b>'")?;
    browser.click("Close")?;
    browser.click("Restart")?;
    browser.wait_for(&["Restart app web"])?;
    browser.click("Restart")?;
    browser.wait_for(&["The app web runs.", "Done."])?;
    check("restart")?;
    browser.click("Close")?;

    browser.click("Overview")?;
    browser.click("report")?;
    browser.click("Run now")?;
    browser.click("Run now")?;
    browser.wait_for(&["all is well", "Done."])?;
    browser.click("Close")?;
    browser.wait_for(&["Job report: succeeded"])?;
    check("job")?;
    browser.click("Output")?;
    browser.wait_for(&["all is well"])?;
    browser.click("Close")?;
    browser.click("Tools")?;
    browser.wait_for(&["Sign out"])?;
    check("tools")?;
    browser.click("What uses the space")?;
    browser.wait_for(&["MEMBER POOL"])?;
    check("space")?;
    browser.click("Close")?;
    browser.click("Audit")?;
    browser.wait_for(&[
        "restart web succeeded",
        "run report succeeded",
        "phone · console of m1",
    ])?;
    check("audit")?;
    browser.expect_empty_log()?;

    // Each member is another origin, and asks for the key. A key without `operate` gets no button.
    browser.visit(&format!("{}/#app/web", url_of(&site.lab.members()[1])))?;
    browser.fill("Key", &format!(" {key} \n"))?;
    browser.wait_for(&["web is healthy"])?;
    browser.expect("!$('#view button, #log')")?;
    console.ctl("console revoke laptop")?;
    browser.wait_for(&["This key is unknown, revoked or expired."])
}

fn try_each_request(site: &Site, console: &Console, browser: &Browser) -> Result<()> {
    let (url, all) = (&console.url, requests());
    let expect = |who: &str, found: Vec<u64>, wanted: &dyn Fn(&str) -> u64| {
        let wrong = Vec::from_iter(
            all.iter()
                .zip(found)
                .filter(|((role, _), status)| *status != wanted(role)),
        );
        ensure!(
            wrong.is_empty(),
            "{who}: {wrong:?}, {:?}",
            browser.expect_empty_log()
        );
        Ok(())
    };
    // The page of the console would send requests of its own.
    browser.visit(url)?;
    browser.evaluate("showSignIn('')")?;
    for role in ROLES {
        let found = statuses(browser, url, Some(&console.key(role, role)?))?;
        expect(role, found, &|needed| {
            if [role, "view"].contains(&needed) {
                200
            } else {
                403
            }
        })?;
    }
    expect("no key", statuses(browser, url, None)?, &|_| 401)?;
    let (all_roles, revoked) = (
        console.key("all", "operate,fence,exec")?,
        console.key("old", "operate,fence,exec")?,
    );
    console.ctl("console revoke old")?;
    site.until("the revocation has arrived", || {
        Ok(console.post(&revoked, &json!("json"))?.0 == 401)
    })?;
    expect(
        "a revoked key",
        statuses(browser, url, Some(&revoked))?,
        &|_| 401,
    )?;

    // Even with a key, the page of an app on the same address gets nothing done.
    let entries = console.audit()?.len();
    browser.open(&format!("{}:8080", site.lab.first().address()))?;
    expect(
        "another origin",
        statuses(browser, url, Some(&all_roles))?,
        &|_| 0,
    )?;
    for (_, request) in &all {
        let command = console.command(&format!("{url}/api"), &all_roles, request)?;
        for (header, wanted) in [
            ("Host: rebound.example.org", 421),
            ("Sec-Fetch-Site: same-site", 403),
        ] {
            let (status, _) = console.send(&format!("{command} -H '{header}'"))?;
            ensure!(status == wanted, "{request} with {header} gets {status}");
        }
    }
    ensure!(
        console.audit()?.len() == entries,
        "a refused request has run"
    );
    Ok(())
}
