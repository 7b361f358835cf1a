//! Removes the codes with which a firmware or a boot loader clears the screen and moves the cursor.

const ESCAPE: u8 = 0x1b;

/// Returns a line of a console without escape sequences. A line that only sets colours keeps them.
pub fn without_screen_codes(line: &[u8]) -> Vec<u8> {
    let (mut text, mut draws) = (Vec::new(), false);
    let mut bytes = line.iter().copied().peekable();
    while let Some(byte) = bytes.next() {
        if byte != ESCAPE {
            text.push(byte);
            continue;
        }
        let has_parameters = bytes.next_if_eq(&b'[').is_some();
        let inner = if has_parameters {
            b' '..=b'?'
        } else {
            b' '..=b'/'
        };
        while bytes.next_if(|next| inner.contains(next)).is_some() {}
        let command = bytes.next_if(u8::is_ascii_graphic);
        draws |= !has_parameters || command != Some(b'm');
    }
    if draws { text } else { line.to_vec() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_firmware_cannot_clear_the_screen_and_an_app_keeps_its_colours() {
        for (line, shown) in [
            (
                &b"\x1b[2J\x1b[01;01H\x1b[=3h\x1b[40mBdsDxe\r\n"[..],
                &b"BdsDxe\r\n"[..],
            ),
            (b"\x1bc\x1b(B\xffboot\x1b[", b"\xffboot"),
            (b"\x1b[31mred\x1b[0m", b"\x1b[31mred\x1b[0m"),
        ] {
            assert_eq!(without_screen_codes(line), shown);
        }
    }
}
