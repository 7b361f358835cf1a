//! `examples/reverse-proxy` with the Caddy of Debian's package.

use std::fs;

use anyhow::{Result, ensure};

use crate::lab::{Lab, VERSION_1, VERSION_2};
use crate::process::{self, tool, wait_until};
use crate::scenario::Context;
use crate::scenarios::endpoint;
use crate::tofu::repository;

/// Where Caddy keeps the certificate of its own authority.
const AUTHORITY: &str = "/var/lib/caddy/.local/share/caddy/pki/authorities/local/root.crt";

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = Lab::up("https", 1)?;
    let (observer, example) = (lab.observer(), repository().join("examples/reverse-proxy"));
    lab.connect_default_profile()?;
    lab.give_caddy(&example.join("Caddyfile"))?;
    let mut workspace = context.workspace("service-https")?;
    workspace.inside(lab.operator()?);
    workspace.set("HOMELAB_ENDPOINTS", &endpoint(&lab.first().socket()));
    workspace.write("main.tf", &fs::read_to_string(example.join("main.tf"))?)?;
    for (image, said) in [(VERSION_1, "2 added"), (VERSION_2, "0 added, 1 changed")] {
        workspace.set("TF_VAR_image", image);
        workspace.apply()?.succeeded()?.says(said)?;
        let mut answer = String::new();
        wait_until(
            "Caddy has its certificate",
            std::time::Duration::from_secs(60),
            || {
                let path = format!("/1.0/instances/caddy-g0/files?path={AUTHORITY}");
                let authority = workspace.folder().join("root.crt");
                fs::write(&authority, observer.exchange("GET", &path, &[], &[])?.1)?;
                let namespace = format!("--net=/run/netns/{}", lab.operator()?);
                let name = format!("web.home.arpa:443:{}", lab.first().address());
                let mut curl = tool(
                    "nsenter",
                    &[
                        &namespace,
                        "curl",
                        "-sS",
                        "-m",
                        "10",
                        "--noproxy",
                        "*",
                        "--resolve",
                        &name,
                    ],
                );
                curl.arg("--cacert")
                    .arg(authority)
                    .arg("https://web.home.arpa/version");
                Ok(process::run(&mut curl).map(|text| answer = text).is_ok())
            },
        )?;
        ensure!(
            image == format!("app/{}", answer.trim()),
            "Caddy answers {answer:?} for {image}"
        );
    }
    Ok(())
}
