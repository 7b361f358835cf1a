//! Reads and writes the syntax of LXC's configuration, which the key `raw.lxc` holds.

use crate::app::argument_error;

pub const KEY: &str = "raw.lxc";

pub const STOP_SIGNAL: &str = "lxc.signal.halt";
pub const HOSTNAME: &str = "lxc.uts.name";
pub const LOG_LEVEL: &str = "lxc.log.level";

/// The command that LXC runs as PID 1.
pub const INIT_COMMAND: &str = "lxc.init.cmd";

/// The command that LXC runs under its own init. It takes precedence over [`INIT_COMMAND`], unless it is empty.
pub const EXECUTE_COMMAND: &str = "lxc.execute.cmd";

/// Returns the value of the last line that sets `key`.
pub fn get<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    let mut lines = text.lines().filter_map(|line| line.split_once('='));
    let (_, value) = lines.rfind(|(name, _)| name.trim() == key)?;
    Some(value.trim())
}

/// Whether root has the capability `name`, such as `setuid`, in a container with this configuration.
pub fn has_capability(text: &str, name: &str) -> bool {
    // LXC joins the values of all lines with the same key. An empty value clears the earlier ones.
    let list = |key: &str| {
        let lines = text.lines().rev().filter_map(|line| line.split_once('='));
        let values = lines
            .filter(|(own, _)| own.trim() == key)
            .map(|(_, value)| value.trim());
        Vec::from_iter(
            values
                .take_while(|value| !value.is_empty())
                .flat_map(str::split_whitespace),
        )
    };
    let kept = list("lxc.cap.keep");
    !list("lxc.cap.drop").contains(&name) && (kept.is_empty() || kept.contains(&name))
}

/// Formats a command line as a value of LXC's configuration. Returns `None` if LXC's syntax can't express an argument.
pub fn command(arguments: &[String]) -> Option<String> {
    let quote = |argument: &String| {
        let quote = ["'", "\""].into_iter().find(|one| !argument.contains(one));
        let quote = quote.unwrap_or_default();
        argument_error(argument)
            .is_none()
            .then(|| format!("{quote}{argument}{quote}"))
    };
    let words: Option<Vec<String>> = arguments.iter().map(quote).collect();
    // LXC removes one pair of quotes around a whole value.
    Some(format!("\"{}\"", words?.join(" ")))
}
