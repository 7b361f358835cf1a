//! Tests virtual machines without incus-agent as their publishers ship them: from a disk image, and on the LAN.

mod lan;

use anyhow::{Context as _, Result, ensure};

use crate::lab::{Disks, Lab, NETWORK};
use crate::process::{run, tool};
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::scenarios::provider_for;
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "an_appliance_boots_from_a_disk_image",
        proves: "A virtual machine boots from a compressed qcow2 disk behind a redirect, and from a compressed raw file. \
                 The provider reads each image once, and deletes it when it is unused.",
        group: "vms",
        needs: &[Need::Incus7, Need::X86],
        seconds: 150,
        tier: Tier::Scenarios,
        run: boots,
    },
    Scenario {
        name: "a_bad_disk_image_changes_nothing",
        proves: "An apply refuses a wrong checksum, a missing file, another format, and a qcow2 disk that needs another \
                 file. A good disk always gets the same fingerprint.",
        group: "vms",
        needs: &[Need::Incus7, Need::X86],
        seconds: 40,
        tier: Tier::Scenarios,
        run: refuses,
    },
    lan::SCENARIO,
];

const APP: &str = "homelab_app.box";

/// The fingerprint of a fixed raw disk. If it changes, a backup no longer finds its image on a new cluster.
const FINGERPRINT: &str = "8a9b0e5edaaf10920f72c3ab8ebf87e2dd106a951bb60f79fd73a3a8e9da2970";

/// Returns a workspace on the operator's computer, which reaches [`Disks::URL`].
pub(crate) fn workspace(context: &Context, lab: &Lab) -> Result<Workspace> {
    let mut workspace = context
        .workspace(lab.id())?
        .with_provider_block(provider_for(lab, "homelab"));
    workspace.inside(lab.operator()?);
    Ok(workspace)
}

/// Returns the HCL of a virtual machine. `source` is its `file` or its `url`.
pub(crate) fn appliance(source: &str, checksum: &str, more: &str) -> String {
    format!(
        r#"resource "homelab_app" "box" {{
  name     = "box"
  replicas = 1
  image    = {{ {source}, checksum = "{checksum}" }}
  workload = {{
    kind    = "vm"
    config  = {{ "limits.memory" = "384MiB" }}
    devices = {{ eth0 = {{ type = "nic", network = "{NETWORK}" }} }}
  }}
  {more}
}}
"#
    )
}

/// Makes the apply end right after the import, for a disk that can't boot.
pub(crate) const NOWHERE: &str = r#"placement = { group = "nowhere" }"#;

const WEB_SERVER: &str = r#"service = { ports = ["8080:80"], drain = "1s" }
  health  = { check = { http = { port = 80 } }, min_healthy_time = "2s", healthy_deadline = "6m" }"#;

/// Returns the fingerprints of the images without an alias. The lab's own have one.
pub(crate) fn imported(lab: &Lab) -> Result<Vec<String>> {
    let images = lab.observer().list("/1.0/images?recursion=1")?;
    let unnamed = images.iter().filter(|image| image["aliases"][0].is_null());
    Ok(unnamed
        .filter_map(|image| Some(image["fingerprint"].as_str()?.to_owned()))
        .collect())
}

/// Asks a guest's web server from the operator's computer.
fn get(lab: &Lab, endpoint: &str, path: &str) -> Result<String> {
    let mut command = tool(
        "ip",
        &["netns", "exec", lab.operator()?, "busybox", "timeout", "10"],
    );
    let url = format!("http://{endpoint}{path}");
    Ok(
        run(command.args(["busybox", "wget", "-Y", "off", "-qO-", &url]))?
            .trim()
            .to_owned(),
    )
}

fn boots(context: &Context) -> Result<()> {
    let lab = Lab::up_with_guests("disk", 1, &["box1", "box2"])?;
    let (disks, workspace) = (Disks::new(&lab)?, workspace(context, &lab)?);
    // The server redirects from `latest` to `latest/`.
    disks.sh("mkdir latest; tar xOf /guests/box1.tar rootfs.img >box1; xz -0 -T2 <box1 >latest/index.html
        tar xf /guests/box2.tar rootfs.img; qemu-img convert -O raw rootfs.img box2; gzip -1 -k box2")?;
    let expect_running = |version: &str, name: &str| {
        let app = workspace.attributes(APP)?;
        let answer = get(
            &lab,
            app["endpoints"][0].as_str().context("no endpoint")?,
            "/version",
        )?;
        let (workload, images) = (lab.observer().only_workload("box")?.name, imported(&lab)?);
        ensure!(
            answer == version && workload == name,
            "{workload} runs {answer}"
        );
        ensure!(
            images.len() == 1 && app["image_digest"] == images[0],
            "the cluster has {images:?}"
        );
        disks.expect_stored(&lab, &images[0], version)
    };

    let (url, checksum) = (
        format!("url = \"{}/latest\"", Disks::URL),
        disks.checksum("sha256", "latest/index.html")?,
    );
    workspace
        .deploy(&appliance(&url, &checksum, WEB_SERVER))?
        .says_not("is not available")?;
    expect_running("box1", "box-g0")?;

    workspace.main(&appliance(&url, &"0".repeat(64), WEB_SERVER))?;
    workspace.apply_fails_with(&checksum)?;
    disks.sh("mv latest/index.html box1.xz")?;
    workspace.main(&appliance(&url, &checksum, WEB_SERVER))?;
    workspace.expect_empty_plan()?;
    // Another drain needs a revision, but no generation.
    let draining = |time| WEB_SERVER.replace("1s", time);
    workspace
        .deploy(&appliance("file = \"gone\"", &checksum, &draining("2s")))?
        .says_not("disk image")?;
    expect_running("box1", "box-g0")?;

    // A running machine doesn't need its image, and the next import gives the same one.
    let file = |name| format!("file = {:?}", disks.path(name));
    lab.observer()
        .remove(&format!("/1.0/images/{}", imported(&lab)?.concat()))?;
    workspace
        .deploy(&appliance(&url, &checksum, &draining("3s")))?
        .says("Warning: Importing the disk image")?;
    workspace.deploy(&appliance(&file("box1.xz"), &checksum, WEB_SERVER))?;
    expect_running("box1", "box-g0")?;

    workspace.deploy(&appliance(
        &file("box2.gz"),
        &disks.checksum("sha512", "box2.gz")?,
        WEB_SERVER,
    ))?;
    expect_running("box2", "box-g1")?;
    workspace.destroy_after_empty_plan()?;
    ensure!(imported(&lab)?.is_empty(), "the destroy has left the image");
    lab.down()
}

fn refuses(context: &Context) -> Result<()> {
    let lab = Lab::up_with_guests("baddisk", 2, &[])?;
    let (disks, workspace) = (Disks::new(&lab)?, workspace(context, &lab)?);
    disks.sh(r"truncate -s 510 raw; printf '\125\252' >>raw; truncate -s 1M raw; seq 30000 >>raw
        qemu-img create -f qcow2 -b raw -F raw overlay; qemu-img create -f qcow2 -o data_file=data split 1M
        qemu-img convert -O vmdk raw vmware")?;
    let url = |name| format!("url = \"{}/{name}?token=hunter2\"", Disks::URL);
    for (source, checksum_of, words) in [
        (url("raw"), "overlay", "but `image.checksum` is"),
        (url("vmware"), "raw", "but `image.checksum` is"),
        (url("overlay"), "overlay", "has a backing file"),
        (url("split"), "split", "has an external data file"),
        (url("vmware"), "vmware", "qemu-img convert"),
        (url("gone"), "raw", "status 404"),
        (
            "file = \"gone\"".to_owned(),
            "raw",
            "The disk image gone doesn't exist",
        ),
    ] {
        workspace.main(&appliance(
            &source,
            &disks.checksum("sha256", checksum_of)?,
            WEB_SERVER,
        ))?;
        let apply = workspace.apply_fails_with(words)?;
        ensure!(!apply.error().contains("hunter2"), "{}", apply.error());
        ensure!(
            imported(&lab)?.is_empty() && !lab.observer().exists("/1.0/projects/homelab")?,
            "{source} has changed the cluster"
        );
    }

    let limit = r#"timeouts = { create = "2s" }"#;
    workspace.main(&appliance("file = \"/dev/zero\"", &"0".repeat(64), limit))?;
    workspace.apply_fails_with("Importing the disk image of app box took too long")?;

    workspace.main(&appliance(
        &url("raw"),
        &disks.checksum("sha256", "raw")?,
        NOWHERE,
    ))?;
    workspace.apply()?.failed()?.says_not("disk image")?;
    let fingerprint = imported(&lab)?.concat();
    disks.expect_stored(&lab, &fingerprint, "raw")?;
    ensure!(
        fingerprint == FINGERPRINT,
        "the fingerprint is {fingerprint}"
    );
    lab.down()
}
