//! Connects to the NATS server that the environment names.

use domain_devices::config::{ADMIN, Login, Server};
use domain_devices::report::DeviceView;
use nats::Operator;

use super::Result;
use super::connection::variable;

pub(super) fn is_configured() -> bool {
    variable("nats_url").is_some()
}

pub(super) async fn devices() -> Result<Vec<DeviceView>> {
    Ok(connect().await?.snapshot().await?.devices().collect())
}

pub(super) async fn connect() -> Result<Operator> {
    let (Some(url), Some(password)) = (variable("nats_url"), variable("nats_password")) else {
        return Err(
            "the NATS server is unknown. Set HOMELAB_NATS_URL and HOMELAB_NATS_PASSWORD".into(),
        );
    };
    let login = Login::new(variable("nats_user").as_deref().unwrap_or(ADMIN), &password);
    Ok(Operator::open(
        &Server {
            url,
            ca_certificate: variable("nats_ca_certificate"),
        },
        &login,
    )
    .await?)
}
