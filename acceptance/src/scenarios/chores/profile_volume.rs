//! Tests `cp` with a volume that no declaration names.

use anyhow::Result;

use super::Shell;
use crate::lab::VERSION_1;
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::protection::site::one_server;

pub(super) fn run(context: &Context) -> Result<()> {
    let (site, _mirror) = one_server(context, "cp-profile")?;
    let shell = Shell::new(context, &site);
    shell.run(
        "incus storage volume create data media
         incus profile device add default media disk pool=data source=media path=/srv/media",
    )?;
    site.deploy(&App::new("kv", 1, VERSION_1).exclusive_hcl())?;
    shell.run("echo film >film; homelabctl stop kv; homelabctl cp film kv:/srv/media/; homelabctl start kv")?;
    shell.expect("homelabctl exec kv -- cat /srv/media/film", "film")
}
