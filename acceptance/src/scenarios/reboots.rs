//! Tests rolling reboots, the settings of IncusOS, and a power cut of the whole site.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::agent::site::{Site, agent, quick_agent};
use super::service::address::{DB, WEB, app, client};
use super::service::client::expect_no_loss;
use crate::lab::{Incus, Lab, VERSION_1};
use crate::scenario::{Context, Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "members_like_incusos_reboot_in_turns_and_keep_their_settings",
        proves: "`homelabctl reboot --all` never has two members off, and an app with two replicas loses no connection. \
                 The plan shows the drift of `os`, and an apply ends it.",
        group: "reboots",
        needs: &[Need::Incus7],
        seconds: 170,
        tier: Tier::Scenarios,
        run: by_command,
    },
    Scenario {
        name: "the_agent_reboots_updated_members_in_its_window",
        proves: "Only during `maintenance` the agent reboots the members that need it, its own too, without a lost connection.",
        group: "reboots",
        needs: &[Need::Incus7],
        seconds: 300,
        tier: Tier::Soak,
        run: by_agent,
    },
    Scenario {
        name: "a_site_returns_from_a_power_cut",
        proves: "All members lose power and return two minutes apart. Everything runs again, in the same instances.",
        group: "reboots",
        needs: &[Need::Incus7],
        seconds: 360,
        tier: Tier::Soak,
        run: power_cut,
    },
    Scenario {
        name: "a_rolling_reboot_stops_at_an_update_that_does_not_boot",
        proves: "A member falls back to its old image. No further member reboots, and `doctor` names the member.",
        group: "reboots",
        needs: &[Need::Incus7],
        seconds: 80,
        tier: Tier::Test,
        run: failed_update,
    },
];

/// Runs `change` under load, and reboots each member that asks for it. Returns the rebooted members in their order.
fn rebooting(
    site: &Site,
    time_off: Duration,
    change: impl FnOnce() -> Result<()>,
) -> Result<Vec<String>> {
    let (is_over, members) = (AtomicBool::new(false), site.lab.members());
    let firmware = || -> Result<Vec<String>> {
        let mut rebooted = Vec::new();
        while !is_over.load(Ordering::Relaxed) {
            if let Some(member) = members.iter().find(|member| member.wants_reboot()) {
                member.reboot(time_off)?;
                ensure!(
                    !members.iter().any(|other| other.wants_reboot()),
                    "another member was to reboot while {} was off",
                    member.name()
                );
                rebooted.push(member.name().to_owned());
            }
            thread::sleep(Duration::from_millis(200));
        }
        Ok(rebooted)
    };
    let web = client(site, WEB)?;
    thread::scope(|scope| {
        let firmware = scope.spawn(firmware);
        let attempts = web.load_during(change);
        is_over.store(true, Ordering::Relaxed);
        let rebooted = firmware.join().ok().context("the reboots panicked")??;
        attempts
            .and_then(|attempts| expect_no_loss("reboots", &attempts))
            .with_context(|| site.logs())?;
        Ok(rebooted)
    })
}

fn by_command(context: &Context) -> Result<()> {
    let lab = Lab::up_with("reboots", 3, Incus::Os)?.through_first();
    let member = format!(
        r#"
resource "homelab_cluster_member" "m2" {{
  name    = "m2"
  address = "{}"
  storage = {{ pool = "local", driver = "dir" }}
  os = {{
    syslog = {{ address = "10.99.0.9:514" }}
    time   = {{ timezone = "Europe/Vienna" }}
    proxy  = {{ host = "proxy.example.net:3128", username = "me", password_wo = "hunter2" }}
    update = {{ auto_reboot = false, maintenance_windows = [{{ start_hour = 2, end_hour = 4 }}] }}
  }}
}}
"#,
        lab.member("m2")?.address()
    );
    let site = Site::empty(context, lab)?;
    let apply = site.declare(&member)?.start_apply()?;
    site.lab.member("m2")?.serve_restart()?;
    apply.wait()?.succeeded()?.says_not("not complete")?;
    settings(&site)?;
    site.deploy(&(quick_agent() + &app("web", 2, VERSION_1, WEB) + &member))?;
    site.wait_until_settled()?;
    let planned = site.ctl_json("reboot m2 --dry-run")?;
    ensure!(planned["members"][0]["name"] == "m2", "{planned}");
    let rebooted = rebooting(&site, Duration::from_secs(3), || {
        site.ctl("reboot --all --yes").map(drop)
    })?;
    ensure!(rebooted == ["m1", "m2", "m3"], "rebooted: {rebooted:?}");
    let history = site.ctl("history")?;
    ensure!(history.matches("has rebooted").count() == 3, "{history}");
    site.workspace.expect_empty_plan()?;
    site.workspace
        .run(&["plan", "-no-color", "-destroy"])?
        .says("The removal of member m2 locks you out")
        .map(drop)
}

fn failed_update(context: &Context) -> Result<()> {
    let lab = Lab::up_with("failed-update", 3, Incus::Os)?.through_first();
    let site = Site::new(
        context,
        lab,
        &(quick_agent() + &app("web", 2, VERSION_1, WEB)),
    )?;
    site.lab
        .members()
        .iter()
        .try_for_each(|member| member.stage_failing_update())?;
    let rebooted = rebooting(&site, Duration::from_secs(3), || {
        for command in ["reboot m2 m3 --yes", "doctor"] {
            let (has_succeeded, printed) = site.try_ctl(command)?;
            ensure!(
                !has_succeeded
                    && printed.contains("m2 could not boot IncusOS")
                    && !printed.contains("m3 could not"),
                "{printed}"
            );
        }
        Ok(())
    })?;
    ensure!(rebooted == ["m2"], "rebooted: {rebooted:?}");
    Ok(())
}

fn settings(site: &Site) -> Result<()> {
    let (workspace, m2) = (&site.workspace, site.lab.member("m2")?.observer());
    let network = m2.get("/os/1.0/system/network")?["config"].take();
    ensure!(
        network["time"]["timezone"] == "Europe/Vienna"
            && network["interfaces"][0]["name"] == "uplink",
        "{network}"
    );
    ensure!(
        network["proxy"]["servers"]["proxy"]["password"] == "hunter2",
        "{network}"
    );
    ensure!(
        !workspace.state()?.to_string().contains("hunter2"),
        "the state has the password"
    );
    workspace.expect_empty_plan()?;
    let by_hand =
        json!({ "config": { "auto_reboot": true, "channel": "testing", "check_frequency": "6h" } });
    m2.request("PUT", "/os/1.0/system/update", Some(&by_hand))?;
    workspace.expect_changes()?.says_all(&[
        "os.update.auto_reboot = false",
        "os.update.maintenance_windows",
        "m2 reboots by itself",
    ])?;
    workspace.apply_to_empty_plan()?;
    let update = m2.get("/os/1.0/system/update")?["config"].take();
    ensure!(
        update["auto_reboot"] == false && update["channel"] == "testing",
        "{update}"
    );
    Ok(())
}

fn by_agent(context: &Context) -> Result<()> {
    let hour = std::time::UNIX_EPOCH.elapsed()?.as_secs() / 3600;
    let fleet = |opens: u64| {
        let window = format!(
            "from = \"{:02}:00\", to = \"{:02}:00\"",
            opens % 24,
            (opens + 2) % 24
        );
        agent(&format!(
            "health = {{ min_healthy_time = \"2s\" }}\nreboot_members = true\nmaintenance = {{ {window} }}\n"
        )) + &app("web", 2, VERSION_1, WEB)
    };
    let lab = Lab::up_with("reboots-agent", 3, Incus::Os)?.through_first();
    let site = Site::new(context, lab, &fleet(hour + 6))?;
    let acting = site.acting()?;
    let spared = site
        .lab
        .members()
        .iter()
        .rfind(|member| !acting.contains(member.name()))
        .context("no other member")?
        .name();
    let updated = Vec::from_iter(
        site.lab
            .members()
            .iter()
            .filter(|member| member.name() != spared),
    );
    updated
        .iter()
        .try_for_each(|member| member.stage_update())?;
    thread::sleep(Duration::from_secs(35));
    ensure!(
        !updated.iter().any(|member| member.wants_reboot()),
        "the agent reboots outside its window"
    );
    // The members stay off until Incus lists them as offline, and the agent replaces their replicas.
    let rebooted = rebooting(&site, Duration::from_secs(60), || {
        site.deploy(&fleet(hour))?;
        site.until("a member has rebooted", || {
            Ok(site.ctl("history")?.contains("has rebooted"))
        })?;
        site.until("the round has ended", || {
            Ok(!site.ctl("status")?.contains("reboot"))
        })
    })?;
    ensure!(
        rebooted
            .iter()
            .map(String::as_str)
            .eq(updated.iter().map(|member| member.name())),
        "rebooted: {rebooted:?}"
    );
    Ok(())
}

fn power_cut(context: &Context) -> Result<()> {
    let db = app("db", 1, VERSION_1, DB).replace("generic-stateless", "generic-exclusive");
    let lab = Lab::up_with("power-cut", 3, Incus::Os)?.through_first();
    let site = Site::new(
        context,
        lab,
        &(quick_agent() + &app("web", 3, VERSION_1, WEB) + &db),
    )?;
    let instances = || -> Result<Vec<String>> {
        let all = site.observer.instances("default")?;
        let mut all = Vec::from_iter(all.iter().map(|one| {
            format!(
                "{} {} {}",
                one["name"], one["status"], one["config"]["volatile.uuid"]
            )
        }));
        all.sort();
        Ok(all)
    };
    let before = instances()?;
    site.lab
        .members()
        .iter()
        .try_for_each(|member| member.power_off())?;
    // A daemon is ready only once the cluster has its quorum.
    thread::scope(|scope| {
        for (minutes, member) in [0, 2, 4].into_iter().zip(site.lab.members()) {
            scope.spawn(move || {
                thread::sleep(Duration::from_secs(60 * minutes));
                member.start()
            });
        }
    });
    site.wait_until_settled()?;
    ensure!(
        instances()? == before,
        "{:#?} were {before:#?}\n{}",
        instances()?,
        site.logs()
    );
    [WEB, DB]
        .iter()
        .try_for_each(|address| client(&site, address)?.expect(VERSION_1))
}
