//! Tests files, mounts and placement of a system container on a cluster with Incus 6.0.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};

use super::{expect_output, only_workload};
use crate::lab::VERSION_1;
use crate::scenario::Context;
use crate::scenarios::{App, endpoint, provider};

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
    app.hcl().replace("generic-stateless", "generic-exclusive")
}

/// Invalid settings with their expected errors. Validation finds the first set, and only the server can reveal the
/// second.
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
    let workspace = context.workspace("system-container")?;
    let block = provider(&[endpoint(&lab.first().socket())], "validate-containers");
    let declare = |app: String| workspace.main(&format!("{block}{app}"));
    for (settings, messages) in BAD_APPS {
        let mut bad = App::new("bad", 1, VERSION_1);
        bad.more = settings.to_owned();
        declare(bad.hcl())?;
        messages
            .iter()
            .try_fold(workspace.plan()?.failed()?, |run, message| {
                run.says(message)
            })?;
    }

    declare(app(&photos, "m3", "472:473"))?;
    workspace.apply()?.succeeded()?;
    let first = only_workload(&observer, "gallery")?;
    ensure!(observer.workloads("gallery")?[0].location == "m3");
    let show = "cat /www/version /www/data/banner /photos/cat; touch /photos/cat 2>/dev/null || stat -c ' %u:%g' /www/data";
    expect_output(
        &observer,
        &first,
        show,
        "from filesin a volumea cat 472:473",
    )?;

    declare(app(&photos, "m2", "472:473"))?;
    workspace
        .plan()?
        .failed()?
        .says("An app with volumes can't change its member")?;
    declare(app(&photos.join("missing"), "m3", "472:473"))?;
    workspace
        .apply()?
        .failed()?
        .says("missing does not exist on m3")?;
    ensure!(
        only_workload(&observer, "gallery")? == first,
        "a refused apply replaced the workload"
    );
    let names = observer.list("/1.0/instances")?;
    ensure!(
        !names.iter().any(|name| name.to_string().contains("probe")),
        "a probe is left: {names:?}"
    );

    declare(app(&photos, "m3", "33:34"))?;
    workspace.apply()?.succeeded()?;
    let second = only_workload(&observer, "gallery")?;
    expect_output(&observer, &second, show, "from filesin a volumea cat 33:34")?;

    let process = || observer.get(&format!("/1.0/instances/{second}/state"));
    let before = process()?["pid"].clone();
    declare(app(&photos, "m3", "33:34").replace("64MiB", "96MiB"))?;
    workspace.apply()?.succeeded()?;
    ensure!(
        process()?["pid"] == before,
        "a larger volume restarted the app"
    );
    let volume = "/1.0/storage-pools/local/volumes/custom/gallery-data?target=m3";
    let size = &observer.get(volume)?["config"]["size"];
    ensure!(
        *size == (96 << 20).to_string(),
        "the volume has size {size}"
    );
    workspace.expect_empty_plan()?;
    workspace.destroy()?.succeeded()?;
    Ok(())
}
