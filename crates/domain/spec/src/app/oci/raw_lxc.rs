//! Reads and writes the syntax of LXC's configuration, which the key `raw.lxc` holds.

use crate::app::argument_error;

pub const KEY: &str = "raw.lxc";

pub const STOP_SIGNAL: &str = "lxc.signal.halt";
pub const HOSTNAME: &str = "lxc.uts.name";
pub const LOG_LEVEL: &str = "lxc.log.level";

/// The command that LXC runs as process 1.
pub const INIT_COMMAND: &str = "lxc.init.cmd";

/// The command that LXC runs under its own init. It takes precedence over [`INIT_COMMAND`], unless it is empty.
pub const EXECUTE_COMMAND: &str = "lxc.execute.cmd";

/// Incus passes the variables of the app to its hooks, so they need a `PATH` of their own. The last folder is that of NixOS.
pub const HOOK_PATH: &str =
    "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/run/current-system/sw/bin";

/// The code with which a hook goes to the instance's log folder. The API of Incus doesn't say where that is.
pub const ENTER_LOG_FOLDER: &str = r#"d=$(grep -m1 ^lxc.log.file "$LXC_CONFIG_FILE"); d=${d#*= }; d=${d%/*}; cd "${d:-/run}" || cd /run"#;

/// Returns the value of the last line that sets `key`.
pub fn get<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    let mut lines = text.lines().filter_map(|line| line.split_once('='));
    let (_, value) = lines.rfind(|(name, _)| name.trim() == key)?;
    Some(value.trim())
}

/// Writes a command line as a value. Returns `None` if LXC's syntax can't express an argument.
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

/// Returns the line that runs `code` on the member at an event, such as `pre-start`. `code` has no single quotes.
pub fn hook(event: &str, code: &str) -> String {
    format!("lxc.hook.{event} = /bin/sh -c 'export PATH={HOOK_PATH}; {code}'")
}

/// Joins the lines of a script for a hook, without its comments.
pub fn one_line(script: &str) -> String {
    let lines = script.lines().map(str::trim);
    Vec::from_iter(lines.filter(|line| !line.starts_with('#'))).join(" ")
}
