//! Edits the lines that homelab manages in a workload's hosts file. Programs may be reading the file meanwhile, so no
//! line moves, and the file never shrinks.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::Ipv4Addr;

use crate::stack::hosts::Names;

/// The suffix of each line that homelab manages.
const MARK: &str = " # homelab";

/// A change of a hosts file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Edit {
    /// Write this text into a missing or empty file.
    Create(String),
    Append(String),
    /// Write this text from the start of the file, without emptying it first.
    Overwrite(String),
}

/// Returns the lines for the names in a stack. Earlier releases write them in the same format.
pub fn stack_lines(names: &Names) -> Vec<String> {
    names
        .iter()
        .map(|(name, address)| format!("{address} {name}{MARK}"))
        .collect()
}

/// Returns the line for a name on a private network. The address is padded, so that any other address can replace it in
/// place.
pub(super) fn network_line(name: &str, address: Ipv4Addr) -> String {
    format!("{address:<15} {name}{MARK}")
}

/// Returns the edit that makes `wanted` the managed lines in `content`; `None` if they already are.
pub fn edit(content: &str, instance: &str, wanted: &[String]) -> Option<Edit> {
    let join = |lines: &[String]| String::from_iter(lines.iter().flat_map(|line| [line, "\n"]));
    if content.lines().all(|line| line.ends_with(MARK)) {
        return Some(Edit::Create(format!(
            "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n127.0.1.1 {instance}\n{}",
            join(wanted)
        )));
    }
    let mut lines = Vec::from_iter(content.split_terminator('\n').map(str::to_owned));
    let (count, current) = (lines.len(), BTreeSet::from_iter(wanted));
    // The indexes of reusable lines, by line length. Outdated lines come first, then those that an earlier edit has
    // blanked.
    let mut free = BTreeMap::<usize, VecDeque<usize>>::new();
    for (index, line) in lines.iter_mut().enumerate().rev() {
        if line.ends_with(MARK) && !current.contains(line) {
            *line = " ".repeat(line.len());
            free.entry(line.len()).or_default().push_front(index);
        } else if line.trim().is_empty() {
            free.entry(line.len()).or_default().push_back(index);
        }
    }
    let present = BTreeSet::from_iter(content.lines());
    for line in wanted
        .iter()
        .filter(|line| !present.contains(line.as_str()))
    {
        match free.get_mut(&line.len()).and_then(VecDeque::pop_front) {
            Some(index) => lines[index].clone_from(line),
            None => lines.push(line.clone()),
        }
    }
    let text = join(&lines);
    match text.strip_prefix(content) {
        Some(added) => (lines.len() > count).then(|| Edit::Append(added.to_owned())),
        None => Some(Edit::Overwrite(text)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DB: &str = "10.0.0.5 db # homelab\n";

    fn edited(content: &str) -> Option<Edit> {
        let names = Names::from([("db".to_owned(), Ipv4Addr::new(10, 0, 0, 5))]);
        edit(content, "web-g0", &stack_lines(&names))
    }

    #[test]
    fn a_new_file_has_localhost_and_the_names() {
        let expected = format!(
            "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n127.0.1.1 web-g0\n{DB}"
        );
        assert_eq!(edited(""), Some(Edit::Create(expected.clone())));
        assert_eq!(edited(&expected), None);
    }

    #[test]
    fn a_missing_name_is_appended_on_a_line_of_its_own() {
        assert_eq!(edited("::1 mine\n"), Some(Edit::Append(DB.to_owned())));
        assert_eq!(edited("::1 mine"), Some(Edit::Append(format!("\n{DB}"))));
        // Two processes have appended the same line at the same time.
        assert_eq!(edited(&format!("::1 mine\n{DB}{DB}")), None);
    }

    #[test]
    fn removes_outdated_names_and_keeps_unmanaged_lines() {
        for outdated in ["10.0.0.6 db # homelab", "10.0.0.7 gone # homelab"] {
            let with = |line: &str| format!("::1 mine\r\n{line}\n{DB}10.1.1.1 nas\n");
            assert_eq!(
                edited(&with(outdated)),
                Some(Edit::Overwrite(with(&" ".repeat(outdated.len()))))
            );
        }
    }

    #[test]
    fn a_longer_address_takes_the_place_of_the_old_one() {
        let line = |last| network_line("web", Ipv4Addr::new(10, 200, 0, last));
        let with = |line: &str| format!("::1 mine\n{line}\n10.1.1.1 nas\n");
        for old in [line(9), " ".repeat(line(9).len())] {
            assert_eq!(
                edit(&with(&old), "proxy-g0", &[line(100)]),
                Some(Edit::Overwrite(with(&line(100))))
            );
        }
    }
}
