//! Generates a machine's keys. Later applies reuse the keys in the state, until `rotate` or `rotate_metrics` changes.
//! The WireGuard private key is stored inside the rendered network file, and the metrics key in its own attribute.

use core::time::Duration;

use domain_machines::install::seed::{Keys, tunnel_key};
use incus::certificate::{CertificateSpec, self_signed};
use jiff::Timestamp;
use tfplugin::{Diagnostic, Path, Value};

use super::model::machine_name;
use crate::keys;

/// The metrics certificate is valid for ten years, like Incus's own, because nothing renews it. It only reads metrics.
const METRICS_VALIDITY: Duration = Duration::from_secs(10 * 365 * 24 * 3600);

/// A machine's keys. Doesn't implement `Debug`, because it holds private keys.
#[derive(Clone, Default)]
pub(super) struct MachineKeys {
    /// The keys that go into the seed files.
    pub(super) keys: Keys,
    /// The private key of the metrics certificate.
    pub(super) metrics_key: Option<String>,
}

impl MachineKeys {
    /// Returns the keys of `state` that stay with `config`.
    ///
    /// # Errors
    /// If the WireGuard keys in the state don't match each other. Silently generating new keys would disconnect an
    /// installed machine.
    pub(super) fn kept(state: &Value, config: &Value) -> Result<MachineKeys, Diagnostic> {
        let is_same = |name: &str| state.attr(name) == config.attr(name);
        if state.is_null() || !is_same("rotate") {
            return Ok(MachineKeys::default());
        }
        let text = |name: &str| state.attr(name).as_str().map(str::to_owned);
        let network = state.attr("files").attr("network.json");
        let wireguard = tunnel_key(network.as_str().unwrap_or_default());
        if wireguard.as_deref().and_then(public_key_of) != text("wireguard_public_key") {
            return Err(damaged(machine_name(state)));
        }
        let metrics = text("metrics_certificate").zip(text("metrics_key"));
        let (metrics_certificate, metrics_key) =
            metrics.filter(|_| is_same("rotate_metrics")).unzip();
        Ok(MachineKeys {
            keys: Keys {
                wireguard: wireguard.filter(|_| !config.attr("wireguard").is_null()),
                metrics_certificate,
            },
            metrics_key,
        })
    }

    /// Generates the keys that are missing.
    pub(super) fn complete(
        mut self,
        machine: &str,
        tunnel: bool,
    ) -> Result<MachineKeys, Diagnostic> {
        if self.metrics_key.is_none() {
            let wanted = CertificateSpec {
                common_name: format!("{machine}-metrics"),
                validity: METRICS_VALIDITY,
                now: Timestamp::now(),
            };
            let pair = self_signed(&wanted).map_err(|error| generation_failed(machine, &error))?;
            self.keys.metrics_certificate = Some(pair.certificate);
            self.metrics_key = Some(pair.private_key);
        }
        if tunnel && self.keys.wireguard.is_none() {
            let pair = keys::wireguard().map_err(|error| generation_failed(machine, &error))?;
            self.keys.wireguard = Some(pair.private_key);
        }
        Ok(self)
    }

    /// Returns the WireGuard public key.
    pub(super) fn public_key(&self) -> Option<String> {
        self.keys.wireguard.as_deref().and_then(public_key_of)
    }
}

fn public_key_of(private_key: &str) -> Option<String> {
    keys::wireguard_public_key(private_key).ok()
}

fn generation_failed(machine: &str, error: &dyn core::error::Error) -> Diagnostic {
    Diagnostic::error(format!("The keys of machine {machine} could not be made")).detail(format!(
        "{error}. Check the random number generator of the computer that runs OpenTofu, and try again."
    ))
}

fn damaged(machine: &str) -> Diagnostic {
    Diagnostic::error(format!("The state has lost the keys of machine {machine}"))
        .detail(
            "`wireguard_public_key` in the state doesn't belong to the private key in network.json. New keys would cut \
             off an installed machine from the WireGuard hub. Restore the state from a backup. To make new keys anyway, change \
             `rotate`.",
        )
        .at(Path::new("wireguard_public_key"))
}
