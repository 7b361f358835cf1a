//! Parses sizes such as `20GiB`.

const UNITS: [(&str, u64); 14] = [
    ("", 1),
    ("B", 1),
    ("kB", 1_000),
    ("MB", 1_000_000),
    ("GB", 1_000_000_000),
    ("TB", 1_000_000_000_000),
    ("PB", 1_000_000_000_000_000),
    ("EB", 1_000_000_000_000_000_000),
    ("KiB", 1 << 10),
    ("MiB", 1 << 20),
    ("GiB", 1 << 30),
    ("TiB", 1 << 40),
    ("PiB", 1 << 50),
    ("EiB", 1 << 60),
];

/// Parses a size as IncusOS does, as an integer and a unit. Returns bytes.
pub fn parse_size(text: &str) -> Option<u64> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let (number, unit) = text.split_at(digits);
    let (_, factor) = UNITS.iter().find(|(name, _)| *name == unit)?;
    number.parse::<u64>().ok()?.checked_mul(*factor)
}

/// What a message says about a size that [`parse_declared_size`] refuses.
pub const EXPECTED: &str =
    "Expected a whole number and a unit without a space, such as \"512MiB\" or \"50GiB\".";

/// Like [`parse_size`] for what a user writes. A number without a unit that is less than 1 MiB has lost its unit.
pub fn parse_declared_size(text: &str) -> Option<u64> {
    let has_unit = text.ends_with('B');
    parse_size(text).filter(|bytes| has_unit || *bytes == 0 || *bytes >= 1 << 20)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_number_needs_a_unit() {
        let sizes = ["50", "1048575", "1048576", "64KiB", "512B", "512m"].map(parse_declared_size);
        assert_eq!(
            sizes,
            [None, None, Some(1 << 20), Some(64 << 10), Some(512), None]
        );
    }

    #[test]
    fn sizes_are_read_as_incusos_reads_them() {
        for (text, size) in [
            ("0", Some(0)),
            ("50GiB", Some(50 << 30)),
            ("500GB", Some(500_000_000_000)),
            ("1kB", Some(1_000)),
            ("18446744073709551615", Some(u64::MAX)),
            ("18446744073709551616", None),
            ("99999EB", None),
            ("GB", None),
            ("-1GB", None),
            ("1.5GB", None),
            ("1 GB", None),
            ("1gb", None),
            ("", None),
        ] {
            assert_eq!(parse_size(text), size, "{text}");
        }
    }
}
