//! Hexadecimal encoding for digests and ids.

pub use base16ct::lower::encode_string as hex;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_has_two_digits() {
        assert_eq!(hex(&[0, 0x0a, 0xff]), "000aff");
    }
}
