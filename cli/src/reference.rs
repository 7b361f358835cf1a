//! Generates the reference page of `homelabctl` from its clap definition, and tests that the page is up to date.

use clap::builder::StyledStr;
use clap::{Arg, Command, CommandFactory};

use crate::{Cli, USAGE_ERROR};

const PAGE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../docs/guides/reference-homelabctl.md"
);

const OUTPUT: &str = "
## Output

Scripts should read the output of `--json`. Later releases may add fields to it, and may reword the text for people.

A terminal gets colours, unless `NO_COLOR` is set or `TERM` is `dumb`. Pipes and files get none. If the reader of a pipe ends first, the command fails without a message.

If stderr is a terminal, long commands show their progress there:

| Command | Progress |
|---|---|
| `move` of data, `restore` | The step, out of five, and the elapsed time. The steps differ in length. |
| `move` without data, `backup`, `reboot` | The elapsed time. |
| `image write` | The bytes, their rate and the remaining time. |
";

#[test]
fn the_page_is_up_to_date() {
    let page = page();
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(PAGE, &page).expect("writing the page");
    }
    assert!(
        std::fs::read_to_string(PAGE).is_ok_and(|stored| stored == page),
        "docs/guides/reference-homelabctl.md is stale; run `make docs`"
    );
}

#[test]
fn the_page_has_each_flag_of_each_command() {
    let page = page();
    for arg in Cli::command()
        .get_subcommands()
        .flat_map(Command::get_arguments)
    {
        let flag = format!("--{}", arg.get_long().unwrap_or_default());
        assert!(page.contains(&flag), "{flag} is missing");
    }
}

fn page() -> String {
    let mut cli = Cli::command().disable_help_subcommand(true);
    cli.build();
    let commands = leaves(&cli);
    let mut page = format!(
        "---\npage_title: \"homelabctl\"\nsubcategory: \"Reference\"\ndescription: |-\n  Each command, its options and its exit codes.\n---\n\n\
         <!-- Generated from the help texts by `make docs`. Change those instead. -->\n\n\
         # homelabctl\n\n{}.\n\n\
         `homelabctl --version` prints the version, and `--help` describes any command. \
         The options under [Connection](#connection) may also stand before the command.\n\n\
         | Command | Purpose |\n|---|---|\n",
        markdown(cli.get_about())
    );
    for command in &commands {
        let (name, about) = (name(command), cell(command.get_about()));
        page += &format!("| [`{name}`](#{}) | {about} |\n", name.replace(' ', "-"));
    }
    page += &exit_codes();
    page += OUTPUT;
    for command in &commands {
        page += &section(command);
    }
    // Several commands share the options under a help heading. The page lists each such group of options only once.
    let mut listed = Vec::new();
    for command in &commands {
        for heading in headings(command) {
            if !listed.contains(&heading) {
                listed.push(heading);
                page += &format!("\n## {heading}\n{}", table(command, Some(heading)));
            }
        }
    }
    page
}

fn exit_codes() -> String {
    format!(
        "\n## Exit codes\n\n| Code | Meaning |\n|---|---|\n\
         | 0 | The command succeeded. For `status` without `--watch`: everything is as declared. |\n\
         | 1 | The command failed, and printed the error to stderr. |\n\
         | 2 | `status` found something that is not as declared, `doctor` found a problem, or the commit of `sync --once` waits for a person. |\n\
         | {USAGE_ERROR} | The command line is invalid. |\n\n\
         `exec` and `device exec` exit with the code of the program that they ran, or with 127 if the program doesn't exist. \
         `device exec` exits with 124 after its time limit.\n"
    )
}

/// Returns the commands that run without a further subcommand.
fn leaves(command: &Command) -> Vec<&Command> {
    let own = (!command.is_subcommand_required_set()).then_some(command);
    let below = command.get_subcommands().flat_map(leaves);
    own.into_iter().chain(below).collect()
}

/// Returns the words that follow `homelabctl`, such as `cert new`.
fn name(command: &Command) -> &str {
    let full_name = command.get_bin_name().expect("a built command");
    full_name.trim_start_matches("homelabctl ")
}

fn section(command: &Command) -> String {
    let about: String = markdown(command.get_long_about().or(command.get_about()))
        .split("\n\n")
        .map(|paragraph| format!("{}.\n\n", paragraph.trim_end_matches('.')))
        .collect();
    let usage = command.clone().render_usage().to_string();
    let mut text = format!(
        "\n## {}\n\n{about}```text\n{}\n```\n{}",
        name(command),
        usage.trim_start_matches("Usage: "),
        table(command, None)
    );
    let examples = Vec::from_iter(crate::help::examples(name(command)));
    if !examples.is_empty() {
        text += &format!("\nFor example:\n\n```sh\n{}\n```\n", examples.join("\n"));
    }
    for heading in headings(command) {
        let anchor = heading.to_lowercase().replace(' ', "-");
        text += &format!("\nIt takes the options under [{heading}](#{anchor}).\n");
    }
    text
}

fn headings(command: &Command) -> Vec<&str> {
    let arguments = command.get_arguments();
    let mut headings: Vec<&str> = arguments.filter_map(Arg::get_help_heading).collect();
    headings.dedup();
    headings
}

/// Lists the arguments under one help heading. Returns an empty text if there are none.
fn table(command: &Command, heading: Option<&str>) -> String {
    let rows: String = command
        .get_arguments()
        .filter(|arg| arg.get_help_heading() == heading && arg.get_id() != "help")
        .filter(|arg| !arg.is_hide_set())
        .map(row)
        .collect();
    if rows.is_empty() {
        return rows;
    }
    format!("\n| Argument | Default | Meaning |\n|---|---|---|\n{rows}")
}

fn row(arg: &Arg) -> String {
    let short = arg.get_short().map(|letter| format!("-{letter}, "));
    let syntax = format!("{}{arg}", short.unwrap_or_default()).replace('|', "\\|");
    let mut meaning = cell(arg.get_long_help().or(arg.get_help()));
    let mut default = match arg.get_default_values() {
        _ if arg.is_required_set() => "required".to_owned(),
        [value] if arg.get_action().takes_values() => format!("`{}`", value.display()),
        _ => String::new(),
    };
    // clap doesn't know the default of an option that has an environment variable, so read it from the help text.
    if let Some((text, value)) = meaning.split_once(" [default: ") {
        default = format!("`{}`", value.trim_end_matches(']'));
        meaning = text.to_owned();
    }
    for value in arg.get_possible_values() {
        meaning += &format!("<br>`{}`", value.get_name());
        meaning.extend(
            value
                .get_help()
                .map(|help| format!(": {}", cell(Some(help)))),
        );
    }
    format!("| `{syntax}` | {default} | {meaning} |\n")
}

fn markdown(help: Option<&StyledStr>) -> String {
    help.map(ToString::to_string).unwrap_or_default()
}

/// Formats a help text for a table cell, which can't hold line breaks or bare pipes.
fn cell(help: Option<&StyledStr>) -> String {
    markdown(help).replace('|', "\\|").replace('\n', " ")
}
