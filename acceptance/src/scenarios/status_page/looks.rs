//! Tests what Chromium shows for each state of a fleet, and how the page refreshes itself.

use anyhow::{Result, ensure};
use serde_json::json;

use super::browser::Browser;
use super::fleets;
use super::page_process::PageProcess;
use crate::scenario::Context;

pub(super) fn run(context: &Context) -> Result<()> {
    let server = PageProcess::start(context)?;
    let address = server.publish()?;
    let browser = Browser::start()?;
    browser.open(&address)?;
    browser.wait_for(&["The agent is starting."])?;
    shows_each_state(&browser, &server, &address)?;
    keeps_the_visitors_place(&browser, &server, &address)?;
    browser.expect("performance.getEntriesByType('resource').every((one) => one.name.startsWith(`${origin}/`))")?;
    browser.expect_empty_log()?;

    let mut status = fleets::healthy();
    status["read_error"] = json!("the cluster has no leader");
    server.feed(&status)?;
    browser.wait_for(&[
        "Member m1 can't read the cluster.",
        "the cluster has no leader",
        "This page is outdated.",
        "miniflux healthy",
    ])?;
    browser.check_screens("no-quorum")?;

    let offline = |is_offline: bool| {
        let conditions = json!({ "offline": is_offline, "latency": 0, "downloadThroughput": -1, "uploadThroughput": -1 });
        browser.devtools("Network.enable", &json!({}))?;
        browser.devtools("Network.emulateNetworkConditions", &conditions)
    };
    offline(true)?;
    server.feed(&fleets::healthy())?;
    browser.wait_for(&[
        "Member m1 doesn't answer.",
        "This page is outdated. The last read was ",
    ])?;
    browser.expect("document.title === `Member m1 doesn't answer · homelab`")?;
    browser.check_screens("no-answer")?;
    offline(false)?;
    browser.wait_for(&["The acting agent is"])?;
    browser.expect("document.title === 'Everything is as declared · homelab' && !$('.outdated') && !$('[style]')")
}

fn shows_each_state(browser: &Browser, server: &PageProcess, address: &str) -> Result<()> {
    let healthy = [
        "Everything is as declared.",
        "3 of 3 members online",
        "Backup of app db on time Made 7 h ago",
        "192.168.1.220:80",
    ];
    let rollout = [
        "The fleet has 1 problem.",
        "miniflux changing",
        "miniflux:2.2.10 for app miniflux",
        "1 of 3 replicas",
    ];
    let failed = [
        "Member m3 is not online",
        "homelabctl fence-confirm m3",
        "m3 offline",
        "db down",
    ];
    let hostile = [
        "<script>alert(1)</script>",
        "not joined suspect",
        "Copy of app db overdue",
        "1 note",
    ];
    for (name, status, icon, texts) in [
        ("healthy", fleets::healthy as fn() -> _, "good", healthy),
        ("rollout", fleets::rollout, "busy", rollout),
        ("hostile", fleets::hostile, "bad", hostile),
        ("failed-member", fleets::failed_member, "bad", failed),
    ] {
        let mut status = status();
        status["agent"] = json!(format!("agent-of-{name}"));
        server.feed(&status)?;
        server.wait_for(&format!("agent-of-{name}"))?;
        browser.open(address)?;
        browser.wait_for(&texts)?;
        browser.expect(&format!(
            "$('link[rel=icon]').href.endsWith('/{icon}.svg') && !$('img, body script')"
        ))?;
        browser.check_screens(name)?;
    }
    browser.expect("$('#problems code').textContent === 'homelabctl fence-confirm m3'")?;
    browser.expect(
        "$('[data-key=proxy] a').href === 'http://192.168.1.220/' && !$('[data-key=dns] a')",
    )?;
    browser.expect("[...document.querySelectorAll('[aria-live]')].map((one) => one.innerText).join() === $('h1').innerText")
}

/// Lets 300 apps change under a visitor who has filtered them, opened one, selected its name and scrolled down.
fn keeps_the_visitors_place(browser: &Browser, server: &PageProcess, address: &str) -> Result<()> {
    server.feed(&fleets::large())?;
    server.wait_for("app-299")?;
    browser.open(address)?;
    browser.wait_for(&["app-150 degraded", "299 healthy apps"])?;
    ensure!(
        !browser.text()?.contains("app-299"),
        "the healthy apps are not folded away"
    );
    browser.check_screens("300-apps")?;

    browser.evaluate("$('#filter').focus()")?;
    browser.devtools("Input.insertText", &json!({ "text": "app-2" }))?;
    browser.evaluate(
        "window.app = $('[data-key=app-250]'), app.querySelector('summary').click(), app.querySelector('summary').focus(), \
         getSelection().selectAllChildren(app.querySelector('.name')), app.scrollIntoView(), \
         window.position = app.getBoundingClientRect().top",
    )?;
    let mut status = fleets::large();
    status["fleet"]["apps"][210]["state"] = json!("down");
    status["fleet"]["problems"] = fleets::failed_member()["fleet"]["problems"].take();
    server.feed(&status)?;
    browser.wait_for(&["app-210 down", "Member m3 is not online"])?;
    for kept in [
        "app.isConnected && app.querySelector('details').open",
        "app.contains(document.activeElement)",
        "getSelection().toString() === 'app-250'",
        "scrollY > 0 && Math.abs(app.getBoundingClientRect().top - position) < 2",
        "$('#filter').value === 'app-2' && document.querySelectorAll('.app:not([hidden])').length === 100",
    ] {
        browser.expect(kept)?;
    }
    Ok(())
}
