//! Checks the certificate of the NATS server.

use std::sync::Arc;

use domain_devices::config::{self, Server};
use domain_spec::value::certificate;
use rustls::pki_types::UnixTime;
use rustls::time_provider::TimeProvider;
use rustls::{ClientConfig, RootCertStore};

use crate::Error;

/// A device without a battery boots in the past. The real time is never before the start of the trusted certificate.
#[derive(Debug)]
struct Clock {
    not_before: UnixTime,
}

impl TimeProvider for Clock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::now().max(self.not_before))
    }
}

pub(crate) fn client_config(server: &Server) -> Result<ClientConfig, Error> {
    let invalid = |error: String| {
        Error::Settings(format!(
            "the CA certificate of the NATS server is not valid. {error}"
        ))
    };
    let mut roots = RootCertStore::empty();
    match &server.ca_certificate {
        Some(pem) => {
            for der in config::parse_authorities(pem).map_err(invalid)? {
                roots
                    .add(der.into())
                    .map_err(|error| invalid(error.to_string()))?;
            }
        }
        None => {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
    }
    let not_before = server
        .ca_certificate
        .as_deref()
        .and_then(certificate::not_before);
    let clock = Clock {
        not_before: UnixTime::since_unix_epoch(not_before.unwrap_or_default()),
    };
    let builder = ClientConfig::builder_with_details(
        Arc::new(rustls::crypto::aws_lc_rs::default_provider()),
        Arc::new(clock),
    );
    let builder = builder
        .with_safe_default_protocol_versions()
        .map_err(|error| Error::Settings(error.to_string()))?;
    Ok(builder.with_root_certificates(roots).with_no_client_auth())
}
