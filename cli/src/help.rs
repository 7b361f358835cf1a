//! Adds groups and examples to the help of clap, which has neither.

use clap::{Command, CommandFactory as _};

use crate::Cli;

/// The help is no wider, even in a wide terminal.
const WIDTH: usize = 100;

/// The headings of the help, each with its commands.
const GROUPS: [(&str, &str); 7] = [
    (
        "Set up",
        "init migrate convert key secret imports doctor completion",
    ),
    ("Watch", "status ps df logs history outdated"),
    (
        "Apps and jobs",
        "restart stop start exec cp port-forward run hold unhold move",
    ),
    (
        "Data",
        "snapshots backup restore files delete-rescue allow-image",
    ),
    (
        "Members",
        "what-if fence-confirm release-leases evacuate reboot shutdown",
    ),
    (
        "Machines and devices",
        "cert image recovery-keys tunnel device",
    ),
    ("The fleet", "agent console sync notify-test uninstall"),
];

/// Each example begins with its command.
const EXAMPLES: &[&str] = &[
    "init --remote home",
    "init --module nats",
    "init --upgrade",
    "migrate",
    "migrate --from ssh://root@nas --skip tools/watchtower",
    "migrate --back blog",
    "convert ../feeds/compose.yaml --out .",
    "convert ~/compose --out . --skip watchtower",
    "key",
    "key new",
    "secret generate db_password",
    "secret list",
    "imports",
    "doctor",
    "doctor --try",
    "completion bash",
    "status",
    "status db --watch",
    "ps --stack feeds",
    "df",
    "outdated",
    "history db",
    "history --runs",
    "logs web -f",
    "logs --stack feeds",
    "logs dump --run 41",
    "restart web",
    "restart db web --no-wait",
    "stop --stack feeds",
    "start --stack feeds",
    "exec db sh",
    "exec db --user 0 -- ls -l /",
    "cp ./photos web:/data",
    "cp web:/data/config.yaml .",
    "port-forward db 5432",
    "run dump",
    "hold db --for 2h --reason maintenance",
    "unhold --all",
    "move db m2 --dry-run",
    "move --home",
    "snapshots db",
    "snapshots --destroyed",
    "backup db",
    "restore db --test",
    "restore --all",
    "files web /data",
    "files web /data/config.yaml --output config.yaml",
    "delete-rescue 1798452396873",
    "delete-rescue --outage m2",
    "allow-image db",
    "what-if m2",
    "fence-confirm m2",
    "evacuate m2 --dry-run",
    "evacuate m2 --end",
    "reboot --all --dry-run",
    "release-leases m1",
    "shutdown",
    "console link phone --role operate,fence",
    "console link prometheus --print-key",
    "console list",
    "console revoke phone",
    "console audit",
    "cert new --name home --output keys",
    "image write --seed m1.tar --base IncusOS.img.gz --output m1.img",
    "recovery-keys",
    "tunnel laptop.conf",
    #[cfg(unix)]
    "device status",
    "agent deploy",
    "notify-test",
    "uninstall --dry-run",
    "sync https://example.org/infra.git --branch main",
];

/// Returns the definition of the command line.
pub(crate) fn command() -> Command {
    let cli = Cli::command()
        .max_term_width(WIDTH)
        .mut_subcommands(|command| {
            let lines =
                String::from_iter(examples(command.get_name()).map(|line| format!("\n  {line}")));
            if lines.is_empty() {
                command
            } else {
                command.after_help(format!("Examples:{lines}"))
            }
        });
    let groups = String::from_iter(GROUPS.map(|(heading, names)| group(&cli, heading, names)));
    cli.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{groups}Options:\n{{options}}\n\n\
         `homelabctl COMMAND --help` describes a command."
    ))
}

/// Returns the example lines of a command.
pub(crate) fn examples(command: &str) -> impl Iterator<Item = String> {
    let own = EXAMPLES
        .iter()
        .filter(move |line| line.split(' ').next() == Some(command));
    own.map(|line| format!("homelabctl {line}"))
}

/// Lets clap align and wrap the commands of one group.
fn group(cli: &Command, heading: &str, names: &str) -> String {
    let commands = names
        .split(' ')
        .filter_map(|name| cli.find_subcommand(name));
    let list = Command::new("group")
        .max_term_width(WIDTH)
        .disable_help_subcommand(true)
        .subcommands(
            commands
                .enumerate()
                .map(|(index, one)| one.clone().display_order(index)),
        )
        .help_template("{subcommands}")
        .render_help();
    format!("{heading}:\n{list}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_lists_each_command_once() {
        let help = command().render_long_help().to_string();
        for one in Cli::command().get_subcommands() {
            let row = format!("\n  {} ", one.get_name());
            assert_eq!(help.matches(&row).count(), 1, "{row}");
        }
    }

    #[test]
    fn each_command_has_an_example() {
        for one in Cli::command().get_subcommands() {
            assert!(examples(one.get_name()).next().is_some(), "{one}");
        }
    }

    #[test]
    fn each_example_is_valid() {
        for line in EXAMPLES {
            let words = ["homelabctl"].into_iter().chain(line.split(' '));
            let parsed = command().try_get_matches_from(words);
            assert!(parsed.is_ok(), "{line}");
        }
    }

    #[test]
    fn long_descriptions_are_wrapped() {
        for words in [
            &["homelabctl", "--help"][..],
            &["homelabctl", "convert", "--help"],
        ] {
            let help = command()
                .try_get_matches_from(words)
                .expect_err("the help")
                .to_string();
            assert!(
                help.lines().all(|line| line.chars().count() <= WIDTH),
                "{help}"
            );
        }
    }
}
