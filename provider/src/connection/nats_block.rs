//! The `nats` attribute of the provider block: its schema, validation and settings.

use domain_devices::config::{self, ADMIN, Login, Server};
use domain_spec::value::given::Given;
use tfplugin::{Attribute, Diagnostic, Diagnostics, Path, Value};

use super::{EnvLookup, from_environment};
use crate::given::text;

pub(crate) fn attribute() -> Attribute {
    let text = |name| Attribute::string(name).optional();
    Attribute::single("nats", [
        text("url").describe("The server, such as `tls://nats.example.net:4222`. The connection always uses TLS."),
        text("ca_certificate").describe(
            "The certificate that has signed the server's, or the server's own, in PEM form. If unset, this machine's trust \
             store applies.",
        ),
        text("user").describe("A user with all rights; `admin` if unset."),
        text("password").sensitive().describe("The password of that user. It may be ephemeral."),
    ])
    .optional()
    .describe(
        "The NATS server with JetStream from which devices read their apps. Only `homelab_device` and `homelab_device_app` use \
         it. An unset value comes from a variable such as `HOMELAB_NATS_URL`.",
    )
}

/// Validates the known values.
pub(crate) fn check(nats: &Value) -> Diagnostics {
    let url = nats
        .attr("url")
        .as_str()
        .and_then(|url| config::check_url(url).err())
        .map(str::to_owned);
    let authority = nats
        .attr("ca_certificate")
        .as_str()
        .and_then(|pem| config::parse_authorities(pem).err());
    let errors = [("url", url), ("ca_certificate", authority)]
        .into_iter()
        .filter_map(|(name, error)| {
            let diagnostic = Diagnostic::error(format!("`nats.{name}` is not valid"))
                .detail(format!("{}.", error?));
            Some(diagnostic.at(Path::new("nats").attr(name)))
        });
    errors.collect()
}

/// Returns the settings, or why the provider can't connect.
pub(crate) fn read(nats: &Value, variable: EnvLookup<'_>) -> Result<(Server, Login), Diagnostic> {
    if !nats.is_wholly_known() {
        return Err(
            Diagnostic::error("The provider's `nats` is not known yet").detail(
                "First apply the resources that provide its values, with `-target` or `-exclude`.",
            ),
        );
    }
    let read = |name: &str| match text(nats.attr(name))
        .or(|| from_environment(&format!("nats_{name}"), variable))
    {
        Given::Known(value) => Some(value),
        Given::Absent | Given::Unknown => None,
    };
    let (Some(url), Some(password)) = (read("url"), read("password")) else {
        return Err(Diagnostic::error("The provider has no NATS server")
            .detail("Devices need one. Set `nats = { url = \"tls://…\", password = … }` in the provider block."));
    };
    let login = Login::new(read("user").as_deref().unwrap_or(ADMIN), &password);
    Ok((
        Server {
            url,
            ca_certificate: read("ca_certificate"),
        },
        login,
    ))
}
