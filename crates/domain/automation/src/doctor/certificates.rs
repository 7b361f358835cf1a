//! Checks for certificates that expire soon.

use domain_fleet::report::Finding;
use domain_fleet::report::object::Object;
use domain_spec::value::certificate::expiry;
use domain_spec::value::moment::Moment;

/// This stays below the 18 of 90 days that an ACME certificate has left, at least, when Incus renews it.
const SERVER_NOTICE_DAYS: u64 = 14;
const CLIENT_NOTICE_DAYS: u64 = 60;

#[derive(Debug, Clone)]
pub struct Certificate {
    pub kind: CertificateKind,
    pub pem: String,
}

#[derive(Debug, Clone)]
pub enum CertificateKind {
    Cluster,
    /// The certificate of a server without a cluster.
    Server,
    /// A client or a collector that Incus trusts.
    Trusted {
        name: String,
        fingerprint: String,
    },
}

impl Certificate {
    /// Returns a finding if the certificate expires soon.
    pub fn check(&self, now: Moment) -> Option<Finding> {
        let end = expiry(&self.pem)?;
        let days = end.since(now).as_secs().div_ceil(24 * 60 * 60);
        let pin = "Then put its fingerprint into `server_fingerprints`.";
        let (subject, notice, help) = match &self.kind {
            CertificateKind::Cluster => (
                "The certificate of the cluster".to_owned(),
                SERVER_NOTICE_DAYS,
                format!(
                    "Install a new one with `incus cluster update-certificate NEW.crt NEW.key`. {pin}"
                ),
            ),
            CertificateKind::Server => (
                "The certificate of the server".to_owned(),
                SERVER_NOTICE_DAYS,
                format!(
                    "Delete server.crt and server.key in /var/lib/incus, and restart Incus, which makes a new one. {pin}"
                ),
            ),
            CertificateKind::Trusted { name, fingerprint } => (
                format!("The trusted certificate {name:?}"),
                CLIENT_NOTICE_DAYS,
                format!(
                    "Replace it, as the guide \"Access and certificates\" says. If nobody uses it, remove it from your `homelab_trust`, or else run `incus config trust remove {fingerprint:.12}`."
                ),
            ),
        };
        let state = match days {
            0 => "has expired".to_owned(),
            1 => "expires within a day".to_owned(),
            _ => format!("expires within {days} days"),
        };
        let object = Object::Certificate(match &self.kind {
            CertificateKind::Trusted { fingerprint, .. } => format!("{fingerprint:.12}"),
            CertificateKind::Cluster | CertificateKind::Server => "of the server".to_owned(),
        });
        (days <= notice).then(|| Finding::new(format!("{subject} {state}"), help).about(object))
    }
}
