//! The schema of `homelab_trust`.

use tfplugin::{Attribute, Schema, Type};

use super::model::KEY;
use crate::given::validate_no_nulls;

pub(super) fn schema() -> Schema {
    let certificates = |name| {
        Attribute::map(name, Type::String)
            .optional()
            .validate(validate_no_nulls)
    };
    Schema::new(
        0,
        "Manages the client certificates that the cluster trusts. A fleet has one such resource. It adopts the declared \
         certificates that are trusted already, and revokes only certificates that it has had. It never revokes the one \
         with which the provider connects.\n\n\
         A destroy revokes the client and metrics certificates, and keeps the break-glass certificate. \
         [Access and certificates](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/certificates.md) has the steps of a rotation.",
    )
    .attributes([
        Attribute::string("break_glass_certificate").required().describe(
            "The certificate, in PEM form, that is your access to every machine. If you change it, the old one goes \
             only after a request with the new key has worked on every member.",
        ),
        Attribute::string(KEY).optional().write_only().describe(
            "The private key of `break_glass_certificate`. A rotation needs it only if the provider connects with \
             another certificate, or through a Unix socket. The provider doesn't store it.",
        ),
        Attribute::string("joiner_certificate").optional().describe(
            "The joiner certificate of your seeds, in PEM form. The cluster doesn't get it. If you change it, the members \
             stop trusting the old one, also in the fallback listener of IncusOS.",
        ),
        certificates("client_certificates").describe(
            "Further certificates with full access, in PEM form, by name. The limit is 100.",
        ),
        certificates("metrics_certificates").describe(
            "Certificates that may read only the metrics, in PEM form, by name. The limit is 100.",
        ),
        Attribute::string("owner").computed().keep_prior().describe(
            "A random ID that marks this configuration as the owner of the certificates.",
        ),
        Attribute::list("steps", Type::String).computed().keep_prior().transient().describe(
            "What the apply will trust and revoke. The next plan empties the list.",
        ),
    ])
}
