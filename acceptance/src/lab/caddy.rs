//! An image with the Caddy of Debian's package, which `acceptance/prerequisites` unpacks below `target/`.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result};

use super::{Lab, image};
use crate::process::{run, tool};
use crate::tofu::repository;

/// Starts Caddy as Debian's systemd unit does.
const INIT: &str = "#!/bin/sh
trap 'exit 0' PWR TERM
ip link set lo up
echo '127.0.0.1 localhost' >/etc/hosts
udhcpc -q -t 10 -i eth0 -s /etc/udhcpc
HOME=/var/lib/caddy /usr/bin/caddy run --config /etc/caddy/Caddyfile &
wait $!
";

impl Lab {
    /// Imports the image under the alias `caddy`.
    pub fn give_caddy(&self, caddyfile: &Path) -> Result<()> {
        let tree = self.directory().join("images/caddy");
        let copy = |from: &Path, to: &str| {
            let to = tree.join("rootfs").join(to.trim_start_matches('/'));
            fs::create_dir_all(to.parent().context("a folder")?)?;
            fs::copy(from, to).with_context(|| format!("copying {}", from.display()))
        };
        let program = repository().join("target/caddy/usr/bin/caddy");
        copy(&program, "/usr/bin/caddy").context("run acceptance/prerequisites")?;
        copy(caddyfile, "/etc/caddy/Caddyfile")?;
        let libraries = run(tool("ldd", &[]).arg(&program))?;
        for library in libraries
            .split_whitespace()
            .filter(|word| word.starts_with('/'))
        {
            copy(Path::new(library), library)?;
        }
        image::import(
            &self.observer(),
            &[("caddy", image::build_one(&tree, "caddy", INIT)?)],
        )
    }
}
