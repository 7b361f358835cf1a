//! Follows "Getting started" and "Uninstall" as printed. It replaces only the LAN's addresses and the registry.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use serde_json::json;

use super::page::{blocks, exports};
use super::site::Site;
use crate::lab::{Incus, POOL};
use crate::observer::Observer;
use crate::scenario::Context;
use crate::scenarios::packaging::installed::Installed;

pub(super) const PAGE: &str = "docs/guides/getting-started.md";

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::up_with(&context.programs, "started", 1, Incus::V7)?;
    let (workspace, observer) = (&site.workspace, site.lab.observer());
    let installed = Installed::make_install(context, workspace)?;
    let steps = blocks(PAGE, "sh")?;
    let ([compose], [proxy], [init, self_test, convert, apply, request]) =
        (blocks(PAGE, "yaml")?, blocks(PAGE, "hcl")?, &steps);
    let shell = |script: &str| installed.shell(workspace, &(exports(&steps) + script));
    observer.post(
        &format!("/1.0/storage-pools/{POOL}/volumes/custom"),
        &json!({ "name": "homelab.photos" }),
    )?;
    observer.post(
        "/1.0/profiles",
        &json!({ "name": "app.other.r1", "config": { "user.homelab-ops.owner": "other" } }),
    )?;
    let before = objects(&observer)?;

    // The lab's pool is on this machine's disk, which `doctor` may find full.
    shell(init)?.says_all(&["password manager", "Checked versions"])?;
    shell(&format!("echo try | {self_test}"))?
        .succeeded()?
        .says("Tried the members: no problem")?;
    workspace.write("compose.yaml", &compose)?;
    shell(convert)?.succeeded()?;
    workspace.write("proxy.tf", &proxy)?;
    shell(apply)?.succeeded()?;
    shell(request)?
        .succeeded()?
        .says_all(&["OK", "Everything is as declared"])?;
    shell(
        "tofu fmt -check; tofu plan -detailed-exitcode; grep -q encrypted_data terraform.tfstate",
    )?
    .succeeded()?
    .says_not("other secrets")?;
    let console = format!("https://{}:9441", site.lab.first().address());
    shell("homelabctl console link phone")?.says(&format!("{console}/#invite="))?;
    let options = "--fail --cacert console-root.crt --oauth2-bearer $(homelabctl console link script --print-key)";
    shell(&format!("curl {options} {console}/status.json"))?.says("feeds-miniflux")?;
    shell("sed s/feeds/news/ compose.yaml >news.yaml; homelabctl convert news.yaml --out .; tofu validate; rm news.tf")?.succeeded()?;

    let commit = "git init -q; git add *.tf secrets.json modules; git -c user.name=a -c user.email=a@example.org commit -qm first";
    let sync = format!(
        "homelabctl sync $PWD --name home --once --dir clone --tofu {}",
        context.programs.tofu.display()
    );
    workspace.write("extra.tf", "variable \"extra\" {}\n")?;
    shell(&format!("{commit}; rm extra.tf; {sync}"))?.says("TF_VAR_NAME")?;
    shell(&format!("TF_VAR_extra=set {sync}"))?.says("commit a `backend` block")?;

    let [destroy, uninstall, delete_data, remove] =
        blocks("docs/guides/reference-uninstall.md", "sh")?;
    shell("homelabctl uninstall --delete-data --yes")?
        .failed()?
        .says("still has app agent")?;
    shell(&format!("{destroy}echo uninstall | {uninstall}"))?.succeeded()?;
    let left = &objects(&observer)? ^ &before;
    ensure!(
        left.iter()
            .filter_map(|url| url.rsplit('/').next())
            .eq(["feeds-db-data", "proxy-data"]),
        "left: {left:?}"
    );
    shell(&format!("echo uninstall | {delete_data}"))?.failed()?;
    shell(&format!(
        "echo delete-data | {delete_data}{remove}find ~ -type f"
    ))?
    .succeeded()?
    .says_not("/homelab")?;
    let left = &objects(&observer)? ^ &before;
    ensure!(left.is_empty(), "left: {left:?}");
    Ok(())
}

/// Returns the URLs of all objects in Incus.
pub(super) fn objects(observer: &Observer) -> Result<BTreeSet<String>> {
    let mut urls = BTreeSet::new();
    for kind in [
        "certificates",
        "images",
        "instances",
        "network-acls",
        "networks",
        "profiles",
        "projects",
        &format!("storage-pools/{POOL}/volumes/custom"),
    ] {
        for url in observer
            .list(&format!("/1.0/{kind}"))?
            .iter()
            .filter_map(|url| url.as_str())
        {
            urls.insert(url.to_owned());
            if kind == "networks" {
                urls.extend(
                    observer
                        .list(&format!("{url}/forwards"))
                        .iter()
                        .flatten()
                        .map(ToString::to_string),
                );
            }
        }
    }
    Ok(urls)
}
