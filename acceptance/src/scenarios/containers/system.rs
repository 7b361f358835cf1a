//! Tests files, mounts and placement of a system container on a cluster with Incus 6.0.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};

use super::{expect_output, only_workload};
use crate::lab::VERSION_1;
use crate::scenario::Context;
use crate::scenarios::App;

fn app(source: &Path, member: &str, owner: &str) -> String {
    let mut app = App::new("gallery", 1, VERSION_1);
    app.min_healthy_time = "1s";
    app.more = format!(
        r#"
  placement = {{ member = {member:?} }}
  volumes   = {{ data = {{ path = "/www/data", owner = {owner:?}, size = "64MiB" }} }}
  mounts    = {{ photos = {{ source = {source:?}, path = "/photos", read_only = true }} }}
  files     = {{
    "/www/version"     = {{ content = "from files" }}
    "/www/data/banner" = {{ content = "in a volume" }}
  }}
"#
    );
    app.exclusive_hcl()
}

/// Two sets of invalid settings, each with its expected errors. Validation rejects the first set without a server. The
/// provider has to ask Incus to find the errors in the second set.
const BAD_APPS: [(&str, &[&str]); 2] = [
    (
        r#"workload = { command = ["it's \"x\" y"] }
           files    = { "/etc/hosts" = { content = "" }, "etc/a" = { content = "" }, "/a" = { content = "", mdoe = "0600" } }
           mounts   = { a = { source = "/srv", path = "/a" } }
        "#,
        &[
            "can't pass an argument",
            "needs an OCI image",
            "can't be at /etc/hosts",
            "It is relative",
            "A path is used twice",
            "Error: Unknown setting `mdoe`",
        ],
    ),
    (
        r#"workload = { shm_size = "1GiB" }
           mounts   = { a = { source = "/srv", path = "/a" } }
        "#,
        &[
            "Incus 6.0",
            "doesn't support `workload.shm_size`",
            "An app with a mount needs a member",
        ],
    ),
];

pub(super) fn settings(context: &Context) -> Result<()> {
    let lab = context.cluster()?;
    let (observer, photos) = (lab.observer(), lab.directory().join("photos"));
    fs::create_dir(&photos)?;
    fs::write(photos.join("cat"), "a cat")?;
    let workspace = context.workspace_on(&lab, "system-container", "validate-containers")?;
    for (settings, messages) in BAD_APPS {
        let mut bad = App::new("bad", 1, VERSION_1);
        bad.more = settings.to_owned();
        workspace.main(&bad.hcl())?;
        workspace.plan()?.failed()?.says_all(messages)?;
    }

    workspace.deploy(&app(&photos, "m3", "472:473"))?;
    let first = only_workload(&observer, "gallery")?;
    ensure!(observer.workloads("gallery")?[0].location == "m3");
    let show = "cat /www/version /www/data/banner /photos/cat; touch /photos/cat 2>/dev/null || stat -c ' %u:%g' /www/data";
    expect_output(
        &observer,
        &first,
        show,
        "from filesin a volumea cat 472:473",
    )?;

    workspace.main(&app(&photos, "m2", "472:473"))?;
    workspace.plan_fails_with("The move would stop app gallery briefly")?;
    workspace.main(&app(&photos.join("missing"), "m3", "472:473"))?;
    workspace.apply_fails_with("missing does not exist on m3")?;
    ensure!(
        only_workload(&observer, "gallery")? == first,
        "a refused apply replaced the workload"
    );
    let names = observer.list("/1.0/instances")?;
    ensure!(
        !names.iter().any(|name| name.to_string().contains("probe")),
        "a probe is left: {names:?}"
    );

    workspace.deploy(&app(&photos, "m3", "33:34"))?;
    let second = only_workload(&observer, "gallery")?;
    expect_output(&observer, &second, show, "from filesin a volumea cat 33:34")?;

    let process = || observer.get(&format!("/1.0/instances/{second}/state"));
    let before = process()?["pid"].clone();
    workspace.deploy(&app(&photos, "m3", "33:34").replace("64MiB", "96MiB"))?;
    ensure!(
        process()?["pid"] == before,
        "a larger volume restarted the app"
    );
    let volume = "/1.0/storage-pools/local/volumes/custom/gallery-data?target=m3";
    let size = &observer.get(volume)?["config"]["size"];
    ensure!(
        size == "100663296",
        "the volume has {size} bytes, not 96 MiB"
    );
    workspace.destroy_after_empty_plan()?;
    Ok(())
}
