//! Reads one hidden line from the terminal, and notices if that is not all that the user has pasted.

use std::io;

use console::Term;

/// Returns `None` if the terminal has cut the line, or if more lines follow.
pub(super) fn read_line(question: &str) -> io::Result<Option<Vec<u8>>> {
    let terminal = Term::stderr();
    terminal.write_str(&format!("{question}: "))?;
    #[cfg(unix)]
    return read_whole(io::stdin()).and_then(|line| terminal.write_line("").map(|()| line));
    #[cfg(not(unix))]
    Ok(Some(terminal.read_secure_line()?.into_bytes()))
}

#[cfg(unix)]
fn read_whole(input: impl std::os::fd::AsFd) -> io::Result<Option<Vec<u8>>> {
    use rustix::io::read;
    use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, tcgetattr, tcsetattr};

    /// The terminal drops the rest of a longer line.
    const MAX_LINE: usize = if cfg!(target_os = "linux") {
        4096
    } else {
        1024
    };

    let original = tcgetattr(&input)?;
    let read_hidden = || -> io::Result<_> {
        let mut modes = original.clone();
        modes.local_modes -= LocalModes::ECHO;
        tcsetattr(&input, OptionalActions::Now, &modes)?;
        let mut buffer = vec![0; MAX_LINE];
        let length = read(&input, &mut buffer[..])?;
        let line = buffer[..length].to_vec();
        // Take all that follows within 0.2 s, or the shell would run it.
        modes.local_modes -= LocalModes::ICANON;
        modes.special_codes[SpecialCodeIndex::VMIN] = 0;
        modes.special_codes[SpecialCodeIndex::VTIME] = 2;
        tcsetattr(&input, OptionalActions::Now, &modes)?;
        let mut is_whole = length < MAX_LINE;
        while let count @ 1.. = read(&input, &mut buffer[..])? {
            is_whole &= buffer[..count].trim_ascii().is_empty();
        }
        Ok(is_whole.then_some(line))
    };
    let line = read_hidden();
    tcsetattr(&input, OptionalActions::Now, &original)?;
    line
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::fs::File;
    use std::io::Write as _;

    use rustix::pty::{OpenptFlags, ioctl_tiocgptpeer, openpt, unlockpt};

    use super::*;

    #[test]
    fn a_paste_that_the_prompt_would_cut_is_refused() {
        let long = format!("{}\n", "x".repeat(6000));
        for (pasted, expected) in [
            ("one line\n", Some("one line\n")),
            ("one line\n\n", Some("one line\n")),
            ("-----BEGIN\nkey", None),
            (&long, None),
        ] {
            let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY;
            let mut keyboard = File::from(openpt(flags).expect("a terminal"));
            unlockpt(&keyboard).expect("an unlocked terminal");
            let terminal = ioctl_tiocgptpeer(&keyboard, flags).expect("its other end");
            keyboard.write_all(pasted.as_bytes()).expect("a paste");
            let line = read_whole(&terminal).expect("a read");
            assert_eq!(line.as_deref(), expected.map(str::as_bytes));
        }
    }
}
