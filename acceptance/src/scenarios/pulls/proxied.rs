//! Tests image lookups through the HTTP proxy that the environment names.

use anyhow::{Result, ensure};

use super::site::{Site, app};
use super::web_proxy::WebProxy;
use crate::lab::Incus;
use crate::scenario::Context;

pub(super) fn lookups(context: &Context) -> Result<()> {
    let mut site = Site::up(context, "pulls-proxied", Incus::V7)?;
    let registry = site.lab.registry()?;
    let digest = registry.push("app", "stable", "v1", "app v1")?;
    let host = registry.host();
    let proxy = WebProxy::start(
        site.lab.first().namespace(),
        host.parse()?,
        "me:open sesame",
    )?;
    let with = |password: &str| format!("http://me:{password}@{}", proxy.address);
    let web = |scheme: &str| {
        let image = r#"protocol = "oci", alias = "app:stable", track = "follow""#;
        [app(
            "web",
            1,
            &format!(r#"server = "{scheme}://{host}", {image}"#),
        )]
    };
    site.workspace.write("proxy.pem", &proxy.certificate)?;
    site.workspace.set("SSL_CERT_FILE", "proxy.pem");

    // The registry has no TLS, so the provider's HTTPS lookup works only through the proxy. Incus falls back to HTTP.
    site.declare(&web("https"))?;
    site.workspace.set("HTTPS_PROXY", &with("not-sesame"));
    site.workspace
        .apply_fails_with("the proxy of HTTPS_PROXY answered with 407")?
        .says_not("sesame")?;

    site.workspace.set("HTTPS_PROXY", &with("open%20sesame"));
    site.workspace.apply()?.succeeded()?.says_not("sesame")?;
    site.expect("web", 1, "v1")?;
    site.expect_digest("web", &digest)?;
    let tunnels = proxy.take_requests();
    let is_tunnel = |request: &String| *request == format!("CONNECT {host}");
    ensure!(
        !tunnels.is_empty() && tunnels.iter().all(is_tunnel),
        "{tunnels:?}"
    );

    site.workspace.set("NO_PROXY", "example.org,10.99.0.0/24");
    let plan = site.workspace.expect_empty_plan()?;
    plan.says("the TLS handshake failed")?;
    let passed = proxy.take_requests();
    ensure!(passed.is_empty(), "{passed:?}");

    site.workspace.set("NO_PROXY", "");
    site.workspace.set("http_proxy", &with("open%20sesame"));
    site.deploy(&web("http"))?;
    let passed = proxy.take_requests();
    let lookup = format!("HEAD http://{host}/v2/app/manifests/stable");
    ensure!(passed.contains(&lookup), "{passed:?}");
    // Docker Hub counts each download of a manifest, so only the first plan may make one.
    site.workspace.forget("homelab_app.web")?.succeeded()?;
    site.workspace.expect_changes()?;
    let passed = proxy.take_requests();
    ensure!(passed == [lookup], "{passed:?}");
    drop((proxy, registry));
    site.lab.down()
}
