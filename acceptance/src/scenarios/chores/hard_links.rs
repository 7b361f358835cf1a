//! Tests `cp` with hard links. `stat` in the app counts the names of each file.

use anyhow::Result;

use super::Shell;
use crate::lab::VERSION_1;
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::protection::site::one_server;

const VOLUMES: &str = r#"volumes = {
  data  = { path = "/srv/data", pool = "data", size = "64MiB" }
  other = { path = "/srv/other", pool = "data", size = "64MiB" }
}
"#;

/// As separate files, the 101 names of `film` wouldn't fit. Only the inode tells `twin` from `film`.
const TREE: &str = "mkdir -p tree/seeds; head -c 1048576 /dev/urandom >tree/film; chown 33:44 tree/film; chmod 400 tree/film
for n in $(seq 100); do ln tree/film tree/seeds/$n; done
cp -p tree/film tree/twin; ln tree/twin outside";

fn in_app(script: &str) -> String {
    format!("homelabctl exec kv -- sh -ec 'cd /srv/data; {script}'")
}

pub(super) fn run(context: &Context) -> Result<()> {
    let (site, _mirror) = one_server(context, "links")?;
    let app = App {
        more: VOLUMES.to_owned(),
        ..App::new("kv", 1, VERSION_1)
    };
    site.deploy(&app.exclusive_hcl())?;
    let shell = Shell::new(context, &site);
    shell.run(TREE)?;
    for (copy, owner) in [
        // The empty volume leaves no rescue volume.
        (
            "homelabctl cp --replace --yes tree kv:/srv/data; homelabctl status",
            "33:44",
        ),
        ("homelabctl cp tree/. kv:/srv/data", "33:44"),
        ("homelabctl cp --chown 5 tree/. kv:/srv/data", "5:5"),
        (
            "homelabctl stop kv; homelabctl cp --chown 6 tree/. kv:/srv/data; homelabctl start kv",
            "6:6",
        ),
    ] {
        shell
            .run(copy)?
            .says("Copied 102 files (2")?
            .says_not("separate")?;
        shell.expect(
            &in_app(r#"busybox cmp twin seeds/100; busybox stat -c "%h %u:%g %a" seeds/100 twin"#),
            &format!("101 {owner} 400\n1 {owner} 400"),
        )?;
    }

    // The other names of an overwritten file keep their content.
    shell.run("echo new >new; homelabctl cp new kv:/srv/data/film")?;
    shell.expect(
        &in_app("busybox cmp twin seeds/1; cat film; busybox stat -c %h film seeds/1"),
        "new\n1\n100",
    )?;

    // Each volume gets one copy.
    shell.run("mkdir -p both/data both/other; for name in data/a data/b other/a other/b other/c; do ln new both/$name; done")?;
    shell
        .run("homelabctl cp both/. kv:/srv")?
        .says("separate file for 1 hard link,")?;
    shell.expect(
        &in_app("cat b ../other/c; busybox stat -c %h b ../other/c"),
        "new\nnew\n2\n3",
    )?;

    shell
        .run("homelabctl cp kv:/srv/other down; diff -r both/other down")?
        .says("separate file for up to 2 hard links")?;
    shell.expect(
        "homelabctl exec kv -- busybox tar -C /srv -c other | tar -x; stat -c %h other/a",
        "3",
    )?;

    // A folder is in the way of a link.
    shell.run(&in_app("rm seeds/7; mkdir seeds/7"))?;
    shell
        .run("! homelabctl cp tree/. kv:/srv/data")?
        .says("/seeds/7")?;

    // No name links to the old file if the new one doesn't fit.
    shell.run(
        "mkdir -p large/sub; head -c 80000000 /dev/urandom >large/a; ln large/a large/sub/a",
    )?;
    shell
        .run("! homelabctl cp large/. kv:/srv/data")?
        .says("quota")?;
    shell.expect(
        &in_app(r#"cat a; ls -A sub; busybox find /srv -name ".homelabctl-*""#),
        "new",
    )
}
