//! Tests `homelabctl doctor` and `homelabctl recovery-keys`: first on a healthy server, and then with each fault.

mod self_test;

use std::fs;

use anyhow::{Result, ensure};
use serde_json::json;

use super::agent::site::{Site, web};
use super::endpoint;
use crate::lab::{Incus, Lab, VERSION_1};
use crate::pair::ClientCertificate;
use crate::process::{run, tool};
use crate::scenario::{Context, Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "doctor_finds_each_fault_and_none_on_a_healthy_server",
        proves: "`doctor` asks for the recovery keys until they are saved. It then finds a full pool, a firewall, a wrong \
                 clock, an expired certificate, data without a backup and a missing bridge. It sends only reads.",
        group: "doctor",
        needs: &[Need::Incus7],
        seconds: 30,
        tier: Tier::Test,
        run: faults,
    },
    Scenario {
        name: "doctor_tries_three_members_beside_the_apps_of_a_user",
        proves: "All checks of `doctor --try` pass on three members like IncusOS. It asks first, and leaves Incus as it was, with the user's app, images and forwards.",
        group: "doctor",
        needs: &[Need::Images],
        seconds: 200,
        tier: Tier::Scenarios,
        run: self_test::beside_apps,
    },
    Scenario {
        name: "doctor_tries_each_kind_of_server_and_lists_what_it_could_not_try",
        proves: "`doctor --try` passes on one Incus 7.0, and on three with btrfs. On Incus 6.0 it creates nothing. It names a missing image, and refuses an offline member and a project of the user.",
        group: "doctor",
        needs: &[Need::Images],
        seconds: 200,
        tier: Tier::Scenarios,
        run: self_test::kinds,
    },
    Scenario {
        name: "doctor_names_a_missing_nft_a_blocked_tunnel_and_a_full_pool",
        proves: "`doctor --try` names each of these causes with its member, goes on with the other members, and cleans up.",
        group: "doctor",
        needs: &[Need::Images],
        seconds: 400,
        tier: Tier::Scenarios,
        run: self_test::causes,
    },
    Scenario {
        name: "doctor_cleans_up_after_ctrl_c_and_after_a_kill",
        proves: "Ctrl-C leaves nothing. After a kill in several checks, `doctor` reports the rest, and `--clean-up` removes it.",
        group: "doctor",
        needs: &[Need::Images],
        seconds: 450,
        tier: Tier::Scenarios,
        run: self_test::interruptions,
    },
];

const FIREWALL: &str = "add table ip other; add chain ip other forward { type filter hook forward priority 0; policy drop; }";

fn faults(context: &Context) -> Result<()> {
    let lab = Lab::up_with("doctor", 1, Incus::Os)?;
    let proxy = context.proxy("doctor", &lab)?;
    let mut site = Site::empty(context, lab)?;
    site.workspace.enter(&site.lab);
    site.workspace
        .set("CTL", &context.programs.homelabctl()?.to_string_lossy());
    site.workspace.set("HOMELAB_ENDPOINTS", &proxy.endpoint());
    let shell = |script: &str| site.workspace.shell(script);
    shell("$CTL doctor")?.says_all(&[
        "no network card on a managed bridge",
        "are not saved",
        "homelabctl recovery-keys",
    ])?;
    site.lab.connect_default_profile()?;
    shell("$CTL doctor")?.says("has no NAT")?;
    site.lab.enable_nat()?;

    shell("mkdir keys; age-keygen -o key; age-keygen -y key >keys/recipient.txt; $CTL recovery-keys --output key")?.failed()?;
    shell("$CTL doctor")?.says("are not saved")?;
    shell("$CTL recovery-keys; $CTL recovery-keys; ! grep -r key-of recovery-keys")?
        .succeeded()?
        .says_not("key-of")?;
    shell("set recovery-keys/*; age -d -i key $2")?.says_all(&["disk-key-of", "pool-key-of"])?;
    let app = web(1, VERSION_1, "service = { ports = [\"8080:80\"] }\n");
    site.deploy(&app)?;
    let healthy = site.ctl_json("doctor")?;
    // The lab's pool is on this machine's disk, which may really be full.
    let mut findings = ["problems", "notes"]
        .into_iter()
        .filter_map(|kind| healthy[kind].as_array())
        .flatten();
    ensure!(
        healthy["problems"].is_array()
            && findings.all(|one| one.to_string().contains("The pool local on")),
        "{healthy:#}"
    );

    site.deploy(&format!(
        "{app}resource \"homelab_app\" \"db\" {{\nname = \"db\"\nreplicas = 1\nimage = {{ alias = {VERSION_1:?} }}\n\
         volumes = {{ data = {{ path = \"/data\" }} }}\nhealth = {{ min_healthy_time = \"0s\" }}\n}}\n"
    ))?;
    add_full_pool(&site)?;
    run(&mut site.lab.first().tool("nft", &[FIREWALL])?)?;
    ClientCertificate::new(2100)?.add_to(&site.observer)?;
    proxy.clear();
    let found = shell("FAKETIME_DONT_FAKE_MONOTONIC=1 faketime -m '2099-12-02 12:00' $CTL doctor")?
        .says_all(&[
            "The pool small on",
            "App web doesn't answer at",
            "A firewall on the member probably drops",
            "behind this computer",
            "The trusted certificate \"operator\" expires within",
            "The certificate of the server has expired",
            "The data of app db has no backup",
            "`backup_secrets`",
        ])?;
    ensure!(
        found.code == Some(2) && proxy.mutations().is_empty(),
        "{}",
        found.describe()
    );
    shell("HOMELAB_STORAGE_POOL=fast $CTL doctor")?.says("The storage pool fast does not exist")?;
    shell(&format!(
        "$CTL doctor --endpoint {}",
        endpoint(&context.single()?.gateway().socket())
    ))?
    .says("lacks what OCI images")
    .map(drop)
}

/// Adds a pool on a small file system that only the daemon sees, and fills it.
fn add_full_pool(site: &Site) -> Result<()> {
    let pid = site.observer.get("/1.0")?["environment"]["server_pid"].to_string();
    run(&mut tool(
        "nsenter",
        &[
            "-m", "-t", &pid, "mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", "/mnt",
        ],
    ))?;
    site.observer.post(
        "/1.0/storage-pools",
        &json!({ "name": "small", "driver": "dir", "config": { "source": "/mnt" } }),
    )?;
    Ok(fs::write(
        format!("/proc/{pid}/root/mnt/filler"),
        vec![1; 950_000],
    )?)
}
