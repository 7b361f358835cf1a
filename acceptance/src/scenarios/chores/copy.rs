//! Tests `cp` with a tree that has several owners, odd names, links and a large file. `tar` compares the trees.

use anyhow::{Result, ensure};

use super::Shell;
use crate::lab::VERSION_1;
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::operation::notifications::{expect_message, notifying_agent};
use crate::scenarios::protection::site::one_server;

const TREE: &str = r#"mkdir -p tree/empty 'tree/a b/ü'; head -c 3000001 /dev/urandom >'tree/a b/ü/$large'; : >tree/.zero
ln -s /missing tree/link; chown -R 33:44 'tree/a b'; chmod 2750 'tree/a b'; chown 7:8 tree"#;

fn same_as_tree(folder: &str) -> String {
    format!(
        "tar -C tree --numeric-owner -c . | tar -C {folder} -d; diff -r --no-dereference tree {folder}; stat -c '%u:%g %a' {folder} {folder}/a*"
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let (site, _mirror) = one_server(context, "cp")?;
    let app = App {
        more: "volumes = { data = { path = \"/data\", pool = \"data\", size = \"64MiB\" } }\n"
            .to_owned(),
        check: r#"exec = { command = ["sh", "-c", "! ls /data/broken"] }"#,
        ..App::new("kv", 1, VERSION_1)
    };
    let app = app.exclusive_hcl().replace("\"30s\"", "\"10s\"");
    site.deploy(&app)?;
    let (shell, owners) = (Shell::new(context, &site), "7:8 755\n33:44 2750");
    shell.run(TREE)?;
    shell.run("homelabctl cp tree kv:/data; homelabctl stop kv; homelabctl cp kv:/data/tree one; homelabctl cp one/. kv:/data/two")?;
    shell.run("homelabctl start kv; homelabctl cp kv:/data/two .")?;
    shell.expect(&same_as_tree("two"), owners)?;
    shell
        .run("homelabctl cp tree/.zero kv:/tmp")?
        .says("is in no volume")?;

    shell
        .run("mkdir -p bad/broken; ! homelabctl cp --replace --yes bad kv:/data")?
        .says("has failed")?;
    shell.expect("homelabctl exec kv -- ls /data", "tree\ntwo")?;
    shell
        .run("head -c 80000000 /dev/urandom >bad/large; ! homelabctl cp --replace --yes bad kv:/data")?
        .says("`size` allows only 64 MiB")?;
    shell.run("homelabctl cp --replace --yes tree kv:/data; homelabctl cp kv:/data three")?;
    shell.expect(&same_as_tree("three"), owners)?;
    shell
        .run("incus storage volume list data")?
        .says_not("scratch")?;
    site.workspace.expect_empty_plan()?;

    // A copy that doesn't fit leaves the old file, and nothing else.
    shell
        .run("! homelabctl cp bad/large kv:/data/.zero")?
        .says("quota")?;
    shell.run("homelabctl cp kv:/data four; diff -r --no-dereference tree four")?;
    shell.wait_for("sync; head -c 56000000 /dev/urandom >filler; homelabctl cp filler kv:/data")?;
    shell.wait_for("sync; homelabctl status | grep 'Note: The volume kv-data is .. % full'")?;
    shell.run(
        "homelabctl status | grep -o 'homelabctl delete-rescue [^`]*' | sed 's/$/ --yes/' | sh -e; homelabctl status",
    )?;
    let ntfy = site.lab.ntfy()?;
    site.deploy(&(notifying_agent(&site.lab, "")? + &app))?;
    let title = expect_message(&site, &ntfy, 1)?;
    ensure!(title.starts_with("The volume kv-data is"), "{title}");
    Ok(())
}

/// The new data fails its check until the apply has taken the switch over, so both processes roll the app out.
pub(super) fn during_apply(context: &Context) -> Result<()> {
    let (site, _mirror) = one_server(context, "cpapply")?;
    let declared = |size: &str| {
        let app = App {
            more: format!(
                "volumes = {{ data = {{ path = \"/data\", pool = \"data\", size = {size:?} }} }}\n"
            ),
            check: r#"exec = { command = ["sh", "-c", "! ls /data/wait"] }"#,
            ..App::new("kv", 1, VERSION_1)
        };
        app.exclusive_hcl().replace("\"30s\"", "\"3m\"")
    };
    site.deploy(&declared("64MiB"))?;
    site.declare(&declared("128MiB"))?;
    let shell = Shell::new(context, &site);
    shell
        .run(
            r#"mkdir new; touch new/wait new/kept
        record() { incus profile list --project homelab -f csv -c n | grep '^move'; }
        homelabctl cp --replace --yes new kv:/data & copy=$!
        until incus exec kv-g1 -- ls /data/wait 2>/dev/null; do kill -0 $copy; sleep 1; done
        before=$(record); tofu apply & apply=$!
        while [ "$(record)" = "$before" ]; do kill -0 $apply; sleep 1; done
        incus exec kv-g1 -- busybox rm /data/wait; wait $apply; wait $copy"#,
        )?
        .says_all(&["has taken the switch over", "has the new data"])?;
    shell.expect("homelabctl exec kv -- ls /data", "kept")?;
    shell.run("homelabctl status").map(drop)
}
