//! Builds the command line of the launcher, which starts an OCI program with the signals, the input and the variables
//! that it has under Docker. `crates/launcher` has the program.

use super::exit::ExitCode;
use super::{Config, raw_lxc};
use crate::app::{AppSpec, argument_error};

/// Where the launcher is in a workload's root disk.
pub const PATH: &str = "/.homelab-launcher";

/// The empty file by which programs such as Sonarr and Home Assistant know that they run in a container.
pub const DOCKER_MARK: &str = "/.dockerenv";

const IDS_LINE: &str = "lxc.environment = HOMELAB_IDS=";

/// Returns the command line that starts `arguments` through the launcher. `keys` are the config keys of the workload and
/// of its profiles.
pub fn command<'a>(
    spec: &AppSpec,
    keys: impl Iterator<Item = &'a String>,
    arguments: &[String],
) -> Vec<String> {
    let keys = Vec::from_iter(keys);
    let is_declared = |name: &str| {
        let mut names = keys.iter().map(|key| key.strip_prefix("environment."));
        names.any(|declared| declared == Some(name))
    };
    let has_tty = spec.workload.process.tty;
    let has_credentials = keys.iter().any(|key| key.starts_with("systemd.credential"));
    let of_incus = [
        ("TERM", has_tty),
        ("container", false),
        ("CREDENTIALS_DIRECTORY", has_credentials),
    ];
    let unset = of_incus
        .into_iter()
        .filter(|(name, stays)| !stays && !is_declared(name) && spec.image.lacks_variable(name))
        .map(|(name, _)| format!("--unset={name}"));
    // Incus drops the image's empty variables. The spec has only the names, so each gets a default.
    let of_image = spec.image.config.iter().flat_map(|image| &image.variables);
    let defaults = of_image
        .flatten()
        .map(|name| format!("--default={name}"))
        .filter(|option| argument_error(option).is_none());

    let mut words = vec![PATH.to_owned()];
    words.extend(has_tty.then(|| "--tty".to_owned()));
    words.extend(unset.chain(defaults));
    words.push("--".to_owned());
    words.extend_from_slice(arguments);
    words
}

/// Whether an instance with this expanded config starts through the launcher.
pub fn is_in(config: &Config) -> bool {
    let text = config.get(raw_lxc::KEY).map_or("", String::as_str);
    let commands = [raw_lxc::INIT_COMMAND, raw_lxc::EXECUTE_COMMAND].into_iter();
    commands
        .filter_map(|key| raw_lxc::get(text, key))
        .any(|command| command.trim_start_matches(['"', '\'']).starts_with(PATH))
}

/// Whether this value of `raw.lxc` leaves the launcher the capabilities that it needs to change the user.
pub fn has_capabilities(text: &str) -> bool {
    let mut needed = ["chown", "setgid", "setuid"].into_iter();
    needed.all(|name| raw_lxc::has_capability(text, name))
}

/// Returns the lines of `raw.lxc` that make the launcher start as root, and take these ids: the uid, the gid and the
/// supplementary groups.
pub(super) fn changing_user(ids: &[String]) -> String {
    let ids = ids.join(",");
    format!("lxc.init.uid = 0\nlxc.init.gid = 0\n{IDS_LINE}{ids}")
}

/// Returns the words before a further command in the container that give it the supplementary groups of the program.
/// Incus can set only a uid and a gid, so the command starts as root. Empty if the program has no such groups.
pub fn prefix_for_groups(config: &Config) -> Vec<String> {
    let text = config.get(raw_lxc::KEY).map_or("", String::as_str);
    let Some(ids) = text.lines().find_map(|line| line.strip_prefix(IDS_LINE)) else {
        return Vec::new();
    };
    // Incus gives a command of root these variables, unless the instance has them.
    let of_root = ["HOME", "USER"].into_iter();
    let unset = of_root.filter(|name| !config.contains_key(&format!("environment.{name}")));
    let mut words = vec![PATH.to_owned(), "--tty".to_owned(), format!("--ids={ids}")];
    words.extend(unset.map(|name| format!("--unset={name}")));
    words.push("--".to_owned());
    words
}

/// Whether the launcher, or a shell, ends with this code if a program is missing or not executable.
pub fn means_no_program(exit: ExitCode) -> bool {
    matches!(exit.code, 126 | 127)
}
