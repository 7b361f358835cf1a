//! Tests `homelab_trust` on three members like IncusOS. curl says which keys each member accepts.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use crate::lab::{Incus, Lab, VERSION_1};
use crate::pair::ClientCertificate;
use crate::proxy::{Fault, RequestFilter, Trap, TrapTiming};
use crate::scenario::Context;
use crate::scenarios::quick_app;
use crate::workspace::Workspace;

const FALLBACK: &str = "/os/1.0/system/fallback-listener";

const EVERYWHERE: [bool; 3] = [true; 3];
const NOWHERE: [bool; 3] = [false; 3];

struct Site {
    workspace: Workspace,
    lab: Lab,
}

impl Site {
    /// The members trust the break-glass certificate `key0`, and their fallback listeners also `joiner0`, as after a seed.
    fn up(context: &Context, name: &str) -> Result<Site> {
        let lab = Lab::up_with(name, 3, Incus::Os)?;
        let mut workspace = context.workspace(name)?;
        workspace.inside(lab.operator()?);
        workspace.set("CTL", &context.programs.homelabctl()?.to_string_lossy());
        let site = Site { workspace, lab };
        let (key, joiner) = (site.new_key("key0", 2100)?, site.new_key("joiner0", 2100)?);
        key.add_as(&site.lab.observer(), "client", "m1-break-glass")?;
        let config = json!({ "config": { "trusted_client_certificates": [key.certificate, joiner.certificate] } });
        for member in site.lab.members() {
            member.observer().request("PUT", FALLBACK, Some(&config))?;
        }
        Ok(site)
    }

    fn new_key(&self, name: &str, until: i32) -> Result<ClientCertificate> {
        let pair = ClientCertificate::new(until)?;
        self.workspace
            .write(&format!("{name}.crt"), &pair.certificate)?;
        self.workspace.write(&format!("{name}.key"), &pair.key)?;
        Ok(pair)
    }

    /// Returns the settings of a provider that connects with this key.
    fn connection(&self, key: &str) -> String {
        let endpoint = self.lab.first().https();
        format!(
            "endpoints = [{endpoint:?}]\nclient_certificate = file(\"{key}.crt\")\nclient_key = file(\"{key}.key\")"
        )
    }

    fn declare(&self, connection: &str, break_glass: &str, more: &str) -> Result<&Workspace> {
        self.workspace.main(&format!(
            "provider \"homelab\" {{\n{connection}\n}}\nresource \"homelab_trust\" \"this\" {{\n\
             break_glass_certificate = file(\"{break_glass}.crt\")\n{more}\n}}\n"
        ))?;
        Ok(&self.workspace)
    }

    /// Returns whether each member admits this key to `/1.0/metrics`, as it does every trusted certificate.
    fn accepted(&self, key: &str) -> Result<[bool; 3]> {
        let mut accepted = NOWHERE;
        for (member, accepted) in self.lab.members().iter().zip(&mut accepted) {
            let request = format!(
                "curl -sk --noproxy '*' --cert {key}.crt --key {key}.key -o /dev/null -w '%{{http_code}}' {}/1.0/metrics",
                member.https()
            );
            let answer = self.workspace.shell(&request)?.succeeded()?;
            *accepted = answer.output.trim() != "403";
        }
        Ok(accepted)
    }

    fn expect(&self, keys: &[&str], expected: [bool; 3]) -> Result<()> {
        for key in keys {
            let accepted = self.accepted(key)?;
            ensure!(
                accepted == expected,
                "the members accept {key}: {accepted:?}"
            );
        }
        Ok(())
    }

    /// Checks that each fallback listener trusts only this certificate.
    fn expect_fallback(&self, only: &ClientCertificate) -> Result<()> {
        for member in self.lab.members() {
            let trusted =
                &member.observer().get(FALLBACK)?["config"]["trusted_client_certificates"];
            ensure!(
                *trusted == json!([only.certificate]),
                "{} has {trusted}",
                member.name()
            );
        }
        Ok(())
    }
}

pub(super) fn rotation(context: &Context) -> Result<()> {
    let site = Site::up(context, "trust")?;
    let new = site.new_key("key1", 2100)?;
    for name in ["joiner1", "metrics0", "metrics1", "laptop"] {
        site.new_key(name, 2100)?;
    }
    site.new_key("foreign", 2100)?
        .add_to(&site.lab.observer())?;
    let others = |number| {
        format!(
            "joiner_certificate = file(\"joiner{number}.crt\")\nclient_certificates = {{ laptop = file(\"laptop.crt\") }}\n\
             metrics_certificates = {{ prometheus = file(\"metrics{number}.crt\") }}"
        )
    };
    site.declare(&site.connection("key0"), "key0", &others(0))?
        .apply_to_empty_plan()?;
    site.expect(&["key0", "laptop", "metrics0"], EVERYWHERE)?;

    site.declare(&site.connection("key0"), "key1", &others(1))?
        .apply_to_empty_plan()?
        .says("The provider connects with it")?;
    site.expect(&["key0", "key1", "metrics1"], EVERYWHERE)?;
    site.expect(&["metrics0", "joiner0", "joiner1"], NOWHERE)?;
    site.declare(&site.connection("laptop"), "key1", &others(1))?
        .expect_empty_plan()?
        .says("set `break_glass_key_wo`")?;

    site.new_key("expired", 2021)?;
    site.declare(&site.connection("key1"), "expired", &others(1))?
        .plan_fails_with("The break-glass certificate has expired")?;
    let m3 = site.lab.member("m3")?.address();
    site.workspace
        .shell(&format!("ip route add unreachable {m3}"))?
        .succeeded()?;
    site.declare(&site.connection("key1"), "key1", &others(1))?
        .apply_fails_with("has not worked on m3,")?;
    site.workspace
        .shell(&format!("ip route del {m3}"))?
        .succeeded()?;
    site.expect(&["key0", "key1"], EVERYWHERE)?;

    site.declare(&site.connection("key1"), "key1", &others(1))?
        .apply_to_empty_plan()?;
    site.expect(&["key0"], NOWHERE)?;
    site.expect(&["key1", "foreign"], EVERYWHERE)?;
    site.expect_fallback(&new)?;

    site.workspace
        .write("app.tf", &quick_app("web", 1, VERSION_1))?;
    site.workspace.apply()?.succeeded()?;
    let status = format!(
        "FAKETIME_DONT_FAKE_MONOTONIC=1 faketime -m '2099-11-10 12:00' $CTL status --endpoint unix://{}",
        site.lab.first().socket().display()
    );
    site.workspace
        .shell(&status)?
        .says("The trusted certificate \"break-glass\" expires within 52 days")?;

    site.workspace.forget("homelab_trust.this")?.succeeded()?;
    site.workspace
        .apply_fails_with("tofu import ADDRESS trust")?;
    site.workspace
        .import("homelab_trust.this", "trust")?
        .succeeded()?;
    site.declare(&site.connection("laptop"), "key1", &others(1))?
        .destroy_after_empty_plan()?;
    site.expect(&["key1", "laptop", "foreign"], EVERYWHERE)?;
    site.expect(&["metrics1"], NOWHERE)
}

pub(super) fn offline_member(context: &Context) -> Result<()> {
    let site = Site::up(context, "trust-offline")?;
    let declare = |key: &str| {
        site.new_key(key, 2100)?;
        let laptop = format!("client_certificates = {{ laptop = file(\"{key}.crt\") }}");
        site.declare(&site.connection("key0"), "key0", &laptop)
    };
    declare("old")?.apply()?.succeeded()?;
    site.expect(&["old"], EVERYWHERE)?;

    let (m3, observer) = (site.lab.member("m3")?, site.lab.observer());
    site.lab.cut(m3)?;
    m3.wait_listed(&observer, "Offline")?;
    let warning = "Member m3 may keep trusting the earlier certificates";
    declare("new")?.apply()?.succeeded()?.says(warning)?;
    site.workspace.expect_empty_plan()?.says(warning)?;

    site.lab.reconnect(m3)?;
    m3.wait_listed(&observer, "Online")?;
    site.workspace
        .apply_changes()?
        .says("send the trusted certificates to the members that were offline")?;
    site.workspace.expect_empty_plan()?.says_not(warning)?;
    site.expect(&["old"], NOWHERE)?;
    site.expect(&["new"], EVERYWHERE)
}

pub(super) fn killed(context: &Context) -> Result<()> {
    let site = Site::up(context, "trust-kills")?;
    let proxy = context.proxy("trust-kills", &site.lab)?;
    let connection = format!("endpoints = [{:?}]", proxy.endpoint());
    let declare = |key: &str| {
        let more = format!(
            "break_glass_key_wo = file(\"{key}.key\")\njoiner_certificate = file(\"joiner1.crt\")"
        );
        site.declare(&connection, key, &more)
    };
    site.new_key("joiner1", 2100)?;
    site.declare(
        &connection,
        "key0",
        "joiner_certificate = file(\"joiner0.crt\")",
    )?
    .apply()?
    .succeeded()?;
    for round in 0.. {
        let (old, new) = (format!("key{round}"), format!("key{}", round + 1));
        let pair = site.new_key(&new, 2100)?;
        let timing = [TrapTiming::Before, TrapTiming::After][round % 2];
        declare(&new)?;
        proxy.arm(Trap::new(
            RequestFilter::All,
            round / 2 + 1,
            timing,
            Fault::KillClient,
        ));
        site.workspace.apply()?;
        let fired = proxy.disarm();
        let check = || {
            let works = |key| Ok::<_, anyhow::Error>(site.accepted(key)? == EVERYWHERE);
            ensure!(works(&old)? || works(&new)?, "no key works on every member");
            site.workspace.apply()?.succeeded()?;
            site.expect(&[&old], NOWHERE)?;
            site.expect(&[&new], EVERYWHERE)?;
            site.expect_fallback(&pair)
        };
        check().with_context(|| format!("{timing:?} {fired:?}"))?;
        if fired.is_none() {
            ensure!(
                round > 30,
                "the rotation has had only {} requests",
                round / 2
            );
            break;
        }
    }
    Ok(())
}
