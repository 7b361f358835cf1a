//! Keeps keys that were pasted into the wrong attribute out of error messages, because plans are logged and shared.
//! Also validates WireGuard keys.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use domain_spec::value::certificate::is_private_key;
use domain_spec::value::issue::Issue;

/// The maximum number of characters that a message quotes.
const MAX_QUOTE_LENGTH: usize = 60;

/// This many base64 characters in a row count as a secret key. Ordinary words are shorter.
const MIN_KEY_LENGTH: usize = 40;

/// Quotes a value for a message and shortens it if needed. Returns a placeholder if the value looks like a key.
pub(super) fn quoted(text: &str) -> String {
    if looks_secret(text) {
        return "not repeated here, because it looks like a key".to_owned();
    }
    let beginning: String = text.chars().take(MAX_QUOTE_LENGTH).collect();
    if beginning.len() < text.len() {
        format!("{beginning:?} and more")
    } else {
        format!("{text:?}")
    }
}

/// Whether a text may contain a PEM private key, a Tailscale auth key or a base64 key.
pub(super) fn looks_secret(text: &str) -> bool {
    let is_of_a_key =
        |character: char| character.is_ascii_alphanumeric() || "+/=".contains(character);
    let is_key = |run: &str| {
        run.len() >= MIN_KEY_LENGTH
            && [
                u8::is_ascii_uppercase,
                u8::is_ascii_lowercase,
                u8::is_ascii_digit,
            ]
            .iter()
            .all(|class| run.bytes().any(|byte| class(&byte)))
    };
    is_private_key(text)
        || text.contains("tskey-")
        || text.split(|character| !is_of_a_key(character)).any(is_key)
}

/// Replaces `issue.detail` with a text that quotes no value. Used when the invalid value looks like a secret key.
pub(super) fn redacted(mut issue: Issue) -> Issue {
    issue.detail = "The value looks like a key, so it is not repeated here. Expected no secret in this attribute. \
        Remove the key, and rotate it if others have seen this configuration."
        .to_owned();
    issue
}

/// The reason why a WireGuard key is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum KeyError {
    #[error("is not base64")]
    Base64,
    #[error("does not have the 32 bytes of a WireGuard key")]
    Length,
    #[error("is all zeros")]
    Zero,
}

/// Checks that a text is a private or public WireGuard key in canonical base64.
pub(super) fn check_wireguard_key(text: &str) -> Result<(), KeyError> {
    // The `STANDARD` engine refuses missing padding and non-zero trailing bits.
    let bytes = STANDARD.decode(text).map_err(|_| KeyError::Base64)?;
    let bytes = <[u8; 32]>::try_from(bytes).map_err(|_| KeyError::Length)?;
    if bytes == [0; 32] {
        return Err(KeyError::Zero);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_not_quoted() {
        for text in [
            "-----BEGIN PRIVATE KEY-----\nMC4",
            "-----BEGIN EC PRIVATE KEY-----",
            "tskey-auth-x",
            "key: yAnz5TF+lXXJte14tji3zlMNq+hd2rYUIgJBgB3fBmk=",
        ] {
            let quote = quoted(text);
            assert!(quote.starts_with("not repeated"), "{quote}");
        }
        assert_eq!(quoted("hub.example.net:51820"), "\"hub.example.net:51820\"");
        let long = "a".repeat(100);
        assert_eq!(quoted(&long), format!("{:?} and more", "a".repeat(60)));
    }

    #[test]
    fn a_wireguard_key_must_be_canonical_base64() {
        let key = "pRZ2cZ2LkG8cT8b7S9P7m0Z1mN4Q1o3y0l0r1s2t3U4=";
        for (text, expected) in [
            (key.to_owned(), Ok(())),
            (key.replace("U4=", "U5="), Err(KeyError::Base64)),
            (key.replace('=', ""), Err(KeyError::Base64)),
            (format!("{key}\n"), Err(KeyError::Base64)),
            (format!(" {key}"), Err(KeyError::Base64)),
            (key.replace("Z2", "-_"), Err(KeyError::Base64)),
            (String::new(), Err(KeyError::Length)),
            ("c2hvcnQ=".to_owned(), Err(KeyError::Length)),
            (format!("{}=", "A".repeat(43)), Err(KeyError::Zero)),
        ] {
            assert_eq!(check_wireguard_key(&text), expected, "{text}");
        }
    }
}
