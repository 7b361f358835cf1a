//! Builds the hooks of LXC. They run as root on a member, so all their code is in the scripts of this module.
//!
//! A caller only chooses scripts and sets variables. A hook is one line of `raw.lxc`: it has the lines of its scripts
//! without the comments, joined with spaces. So each command of a script ends with a semicolon.

use core::fmt;

/// The `PATH` of all hooks. They must set their own, because Incus passes the app's environment variables to them. The
/// last folder is for NixOS.
const PATH: &str =
    "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/run/current-system/sw/bin";

/// When LXC runs a hook.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    PreStart,
    /// Runs as the container's root, after its mounts and before its program.
    Mount,
    StartHost,
    Stop,
    PostStop,
}

impl Event {
    fn as_str(self) -> &'static str {
        match self {
            Self::PreStart => "pre-start",
            Self::Mount => "mount",
            Self::StartHost => "start-host",
            Self::Stop => "stop",
            Self::PostStop => "post-stop",
        }
    }
}

/// A shell script for a hook. The header of each script file lists the variables that it reads.
#[derive(Debug, Clone, Copy)]
pub struct Script(&'static str);

impl Script {
    pub const ENTER_LOG_FOLDER: Self = Self(include_str!("hook/enter_log_folder.sh"));
    pub const START_LOG: Self = Self(include_str!("hook/start_log.sh"));
    pub const STOP_LOG: Self = Self(include_str!("hook/stop_log.sh"));
    pub const LINK_LXC_LOG: Self = Self(include_str!("hook/link_lxc_log.sh"));
    pub const RESTORE_LXC_LOG: Self = Self(include_str!("hook/restore_lxc_log.sh"));
    pub const MOUNT_SHARES: Self = Self(include_str!("hook/mount_shares.sh"));
    pub const UNMOUNT_SHARES: Self = Self(include_str!("hook/unmount_shares.sh"));
    pub const LOAD_RULES: Self = Self(include_str!("hook/load_rules.sh"));
    pub const TRY_RULES: Self = Self(include_str!("hook/try_rules.sh"));
    pub const OWN_RULES: Self = Self(include_str!("hook/own_rules.sh"));
    pub const FIND_PORTS: Self = Self(include_str!("hook/find_ports.sh"));
    pub const BUILD_PORT_RULES: Self = Self(include_str!("hook/build_port_rules.sh"));
    pub const CLOSE_PORTS: Self = Self(include_str!("hook/close_ports.sh"));
    pub const FIND_IPTABLES: Self = Self(include_str!("hook/find_iptables.sh"));
    pub const OPEN_DOCKER: Self = Self(include_str!("hook/open_docker.sh"));
    pub const CLOSE_DOCKER: Self = Self(include_str!("hook/close_docker.sh"));
    pub const CONNECT_MEMBERS: Self = Self(include_str!("hook/connect_members.sh"));
    pub const SEND_HEARTBEATS: Self = Self(include_str!("hook/send_heartbeats.sh"));
    pub const DELETE_TUNNEL: Self = Self(include_str!("hook/delete_tunnel.sh"));
    pub const ANNOUNCE_CARDS: Self = Self(include_str!("hook/announce_cards.sh"));
    pub const ENTER_NETWORK_FOLDER: Self = Self(include_str!("hook/enter_network_folder.sh"));
    pub const OWN_RESOLVER: Self = Self(include_str!("hook/own_resolver.sh"));
    pub const CONFIGURE_DHCP: Self = Self(include_str!("hook/configure_dhcp.sh"));
    pub const RETRY_DHCP: Self = Self(include_str!("hook/retry_dhcp.sh"));
    pub const WRITE_ONCE: Self = Self(include_str!("hook/write_once.sh"));
    pub const EXIT: Self = Self(include_str!("hook/exit.sh"));
    pub const PREPARE_LEASES: Self = Self(include_str!("hook/prepare_leases.sh"));
}

/// A marker in a `pre-start` hook, by which code finds the hook in `raw.lxc` later. Agents of all releases search for
/// the same text.
#[derive(Debug, Clone, Copy)]
pub struct Mark(&'static str);

impl Mark {
    /// The guarded MAC addresses follow this mark.
    pub const LEASE: Self = Self("homelab-lease");
    pub const ISOLATION: Self = Self("homelab-isolation");
    /// The tunnels and the members' addresses follow this mark.
    pub const PRIVATE: Self = Self("homelab-private");
    pub const HAIRPIN: Self = Self("homelab-hairpin");
    pub const DOCKER: Self = Self("homelab-docker");
    pub const PORTS: Self = Self("homelab-ports");

    /// Returns the words after the mark; `None` if `line` is not a hook with this mark.
    pub fn words(self, line: &str) -> Option<impl Iterator<Item = &str>> {
        let rest = line
            .strip_prefix("lxc.hook.pre-start = /bin/sh -c ': ")?
            .strip_prefix(self.0)?;
        Some(rest.split_once(';')?.0.split_whitespace())
    }

    pub fn is_on(self, line: &str) -> bool {
        self.words(line).is_some()
    }

    /// Returns the value `raw_lxc` without the hooks that have this mark, and with `hook` as its last line.
    pub fn replace(self, raw_lxc: &str, hook: Option<&str>) -> String {
        let others = raw_lxc.lines().filter(|line| !self.is_on(line));
        Vec::from_iter(others.chain(hook)).join("\n")
    }
}

/// A builder for one hook, which is one line of `raw.lxc`. The hook exits with the exit code of its last script.
#[derive(Debug, Clone)]
#[must_use]
pub struct Hook {
    event: Event,
    code: Vec<String>,
}

impl Hook {
    pub fn new(event: Event) -> Self {
        let code = vec![format!("export PATH={PATH};")];
        Self { event, code }
    }

    /// Begins a `pre-start` hook that carries `mark` and `words`. [`Mark::words`] reads them back.
    pub fn marked(mark: Mark, words: impl IntoIterator<Item = String>) -> Self {
        let words = String::from_iter(words.into_iter().map(|word| format!(" {}", quote(&word))));
        let mut hook = Self::new(Event::PreStart);
        hook.code.insert(0, format!(": {}{words};", mark.0));
        hook
    }

    /// Sets a variable for the scripts that follow. `value` is quoted, so the shell never executes it.
    pub fn set(mut self, name: &'static str, value: &str) -> Self {
        self.code.push(format!("{name}={};", quote(value)));
        self
    }

    pub fn run(mut self, script: Script) -> Self {
        self.code.push(one_line(script.0));
        self
    }
}

impl fmt::Display for Hook {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // LXC passes the value to a shell, which removes these quotes.
        let code = self.code.join(" ").replace('\'', r"'\''");
        write!(
            formatter,
            "lxc.hook.{} = /bin/sh -c '{code}'",
            self.event.as_str()
        )
    }
}

/// Quotes `text` as a single shell word. Control characters become spaces, because LXC's configuration is line-based.
fn quote(text: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._/:@+-".contains(letter);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    let mut quoted = String::from('"');
    for letter in text.chars() {
        if "\"$`\\".contains(letter) {
            quoted.push('\\');
        }
        quoted.push(if letter.is_control() { ' ' } else { letter });
    }
    quoted + "\""
}

/// Joins the lines of a script or an nftables file into one line, without the comments.
pub fn one_line(text: &str) -> String {
    let lines = text.lines().map(str::trim);
    Vec::from_iter(lines.filter(|line| !line.is_empty() && !line.starts_with('#'))).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_stays_one_word_through_both_shells() {
        for value in [
            "",
            "plain",
            "a b; id",
            "it's \"$(id)\" `id` \\",
            "{ a, b } #",
        ] {
            let line = Hook::new(Event::Stop).set("v", value).to_string();
            let command =
                shlex::split(line.strip_prefix("lxc.hook.stop = ").expect("a key")).expect("words");
            assert_eq!(command.len(), 3, "{line}");
            assert_eq!(
                shlex::split(&command[2]).expect("words")[2..],
                [format!("v={value};")]
            );
        }
        assert_eq!(quote("$a`\n"), r#""\$a\` ""#);
    }

    #[test]
    fn a_mark_has_the_text_that_earlier_agents_look_for() {
        let line = Hook::marked(Mark::LEASE, ["10:66:6a:00:00:01".to_owned()]).to_string();
        assert!(
            line.starts_with(
                "lxc.hook.pre-start = /bin/sh -c ': homelab-lease 10:66:6a:00:00:01; "
            ),
            "{line}"
        );
        assert_eq!(
            Mark::LEASE.words(&line).map(Vec::from_iter),
            Some(vec!["10:66:6a:00:00:01"])
        );
        assert!(!Mark::ISOLATION.is_on(&line));
    }
}
