//! Generates WireGuard keys for `homelab_keypair` and for seeds. [`Pair`] doesn't implement `Debug` and errors never
//! include a key, so no log or panic can leak a private key.

use aws_lc_rs::agreement::{PrivateKey, X25519};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// An X25519 key pair in WireGuard's format: 32 bytes each, in base64.
pub(crate) struct Pair {
    pub(crate) private_key: String,
    pub(crate) public_key: String,
}

/// A failed key operation. The underlying error is dropped because it could include key material.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum KeyError {
    #[error("The operating system returned no random numbers")]
    Random,
    #[error("The key could not be generated")]
    Key,
    #[error("The private key is not 32 bytes in base64")]
    Unreadable,
}

/// Generates a new key pair, like `wg genkey | tee key | wg pubkey`.
pub(crate) fn wireguard() -> Result<Pair, KeyError> {
    let mut private_key = [0; 32];
    getrandom::fill(&mut private_key).map_err(|_| KeyError::Random)?;
    clamp(&mut private_key);
    Ok(Pair {
        public_key: public_key(&private_key)?,
        private_key: STANDARD.encode(private_key),
    })
}

/// Derives the public key from a private key, like `wg pubkey`. Both are in base64.
pub(crate) fn wireguard_public_key(private_key: &str) -> Result<String, KeyError> {
    let bytes = STANDARD
        .decode(private_key)
        .map_err(|_| KeyError::Unreadable)?;
    public_key(&bytes.try_into().map_err(|_| KeyError::Unreadable)?)
}

/// Clamps 32 random bytes into an X25519 private key (RFC 7748, section 5), like `wg genkey`. The crypto library leaves
/// its keys unclamped, and not every WireGuard implementation clamps on load.
fn clamp(key: &mut [u8; 32]) {
    key[0] &= 0b1111_1000;
    key[31] = key[31] & 0b0111_1111 | 0b0100_0000;
}

fn public_key(private_key: &[u8; 32]) -> Result<String, KeyError> {
    let key = PrivateKey::from_private_key(&X25519, private_key).map_err(|_| KeyError::Key)?;
    let public_key = key.compute_public_key().map_err(|_| KeyError::Key)?;
    Ok(STANDARD.encode(public_key.as_ref()))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Uses Bob's test vector from RFC 7748, section 6.1.
    #[test]
    fn public_key_matches_the_rfc_test_vector() {
        let private_key = "XasIfmJKikt54X+Lg4AO5m87sSkmGLb9HC+LJ/+I4Os=";
        let public_key = "3p7bfXt9wbTTW2HC7OQ1Nz+DQ8hbeGdNrfx+FG+IK08=";
        assert_eq!(wireguard_public_key(private_key).as_deref(), Ok(public_key));
    }

    #[test]
    fn generated_key_is_clamped_and_matches_its_public_key() {
        let pair = wireguard().expect("a pair");
        let private_key = STANDARD.decode(&pair.private_key).expect("base64");
        assert_eq!(private_key.len(), 32);
        let is_clamped = private_key[0] & 7 == 0 && private_key[31] & 0xc0 == 0x40;
        assert!(
            is_clamped,
            "the key should be clamped, like those of wg genkey"
        );
        let public_key = wireguard_public_key(&pair.private_key);
        assert_eq!(public_key, Ok(pair.public_key));
    }

    #[test]
    fn rejects_invalid_private_key_without_echoing_it() {
        let short = STANDARD.encode([7; 31]);
        for text in ["", "secret", &short] {
            let error = wireguard_public_key(text).expect_err(text);
            assert_eq!(error, KeyError::Unreadable);
            assert!(text.is_empty() || !error.to_string().contains(text));
        }
    }

    #[test]
    fn each_call_generates_new_keys() {
        let keys: BTreeSet<String> = (0..4)
            .filter_map(|_| wireguard().ok())
            .flat_map(|pair| [pair.private_key, pair.public_key])
            .collect();
        assert_eq!(keys.len(), 8);
    }
}
