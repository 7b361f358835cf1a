//! Completes the files that tell git what to leave out, and what to leave as it is.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

pub(crate) const FILE: &str = ".gitignore";

/// Appends the `lines` that the file in `folder` lacks. Returns whether there were any.
pub(crate) fn add(folder: &Path, lines: &str) -> io::Result<bool> {
    add_to(&folder.join(FILE), lines)
}

/// Like [`add`] for another file of git.
pub(crate) fn add_to(path: &Path, lines: &str) -> io::Result<bool> {
    let old = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        bytes => String::from_utf8_lossy(&bytes?).into_owned(),
    };
    let (mut missing, mut is_after_new) = (String::new(), false);
    for line in lines.lines() {
        let is_present = old.lines().any(|one| one.trim_end() == line);
        // An exception counts only after the line that it limits.
        is_after_new = !is_present || is_after_new && line.starts_with('!');
        if is_after_new {
            missing.extend([line, "\n"]);
        }
    }
    if missing.is_empty() {
        return Ok(false);
    }
    if !old.is_empty() && !old.ends_with('\n') {
        missing.insert(0, '\n');
    }
    let mut file = File::options().create(true).append(true).open(path)?;
    file.write_all(missing.as_bytes())?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_missing_lines_are_added_and_an_exception_follows_its_line() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join(FILE);
        fs::write(&path, "*.tfstate\r\n!keys/*.crt").expect("a file");
        let add = || add(folder.path(), "*.tfstate\nkeys/*\n!keys/*.crt\n").expect("a write");
        assert_eq!([add(), add()], [true, false]);
        assert_eq!(
            fs::read_to_string(path).expect("a file"),
            "*.tfstate\r\n!keys/*.crt\nkeys/*\n!keys/*.crt\n"
        );
    }
}
