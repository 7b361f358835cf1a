//! Writes JSON log lines to standard error, which OpenTofu filters and shows under `TF_LOG`. Users share logs when they
//! ask for help, so never log a value from a configuration or a state.
//!
//! Message, level and timestamp must be strings, the timestamp must have exactly six fractional digits, and a line must
//! be under 64 KiB. Otherwise OpenTofu treats the line as plain text, or crashes.

use std::fmt::Display;
use std::io::Write;
use std::sync::OnceLock;

use serde_json::{Map, Value as Json};

/// The severity of a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Step-by-step detail.
    Trace,
    /// Detail for troubleshooting.
    Debug,
    /// Normal events.
    Info,
    /// Possible problems.
    Warn,
    /// Failures.
    Error,
}

impl Level {
    fn name(self) -> &'static str {
        match self {
            Level::Trace => "trace",
            Level::Debug => "debug",
            Level::Info => "info",
            Level::Warn => "warn",
            Level::Error => "error",
        }
    }
}

/// A structured log field: name and value.
pub type Field<'a> = (&'a str, &'a dyn Display);

/// Logs at trace level.
pub fn trace(message: &str, fields: &[Field<'_>]) {
    log(Level::Trace, message, fields);
}

/// Logs at debug level.
pub fn debug(message: &str, fields: &[Field<'_>]) {
    log(Level::Debug, message, fields);
}

/// Logs at info level.
pub fn info(message: &str, fields: &[Field<'_>]) {
    log(Level::Info, message, fields);
}

/// Logs at warn level.
pub fn warn(message: &str, fields: &[Field<'_>]) {
    log(Level::Warn, message, fields);
}

/// Logs at error level.
pub fn error(message: &str, fields: &[Field<'_>]) {
    log(Level::Error, message, fields);
}

/// Texts are cut to this many characters, so that even a fully escaped line stays under OpenTofu's 64 KiB limit.
const MAX_TEXT_CHARS: usize = 500;
/// A log line keeps at most this many fields, so that it stays under OpenTofu's 64 KiB limit.
const MAX_FIELDS: usize = 8;

fn log(level: Level, message: &str, fields: &[Field<'_>]) {
    static LEAST: OnceLock<Level> = OnceLock::new();
    static MODULE: OnceLock<String> = OnceLock::new();
    if level < *LEAST.get_or_init(|| min_level(|name| std::env::var(name).ok())) {
        return;
    }
    let module = MODULE.get_or_init(|| module_name(&std::env::args().next().unwrap_or_default()));
    let line = format_line(level, message, fields, module, jiff::Timestamp::now());
    // Ignore write errors, because OpenTofu may have closed the pipe.
    let _ = std::io::stderr().lock().write_all(line.as_bytes());
}

/// Returns the minimum log level from `TF_LOG_PROVIDER` or `TF_LOG`. As in OpenTofu, an empty variable counts as unset
/// and an unknown level means trace. If both are unset, the level is warn, although OpenTofu then shows no log.
fn min_level(variable: impl Fn(&str) -> Option<String>) -> Level {
    let set = |name| variable(name).filter(|wish| !wish.is_empty());
    let wish = set("TF_LOG_PROVIDER").or_else(|| set("TF_LOG"));
    match wish.unwrap_or_default().to_ascii_lowercase().as_str() {
        "" | "off" | "warn" => Level::Warn,
        "debug" => Level::Debug,
        "info" => Level::Info,
        "error" => Level::Error,
        _ => Level::Trace,
    }
}

/// Derives the provider's short name from the program path: `/x/terraform-provider-toy_v1.0.0` gives `toy`.
fn module_name(program: &str) -> String {
    let file = program.rsplit('/').next().unwrap_or_default();
    let name = file.strip_prefix("terraform-provider-").unwrap_or(file);
    name.split('_').next().unwrap_or_default().to_owned()
}

fn format_line(
    level: Level,
    message: &str,
    fields: &[Field<'_>],
    module: &str,
    now: jiff::Timestamp,
) -> String {
    let mut line = Map::new();
    for (name, value) in fields.iter().take(MAX_FIELDS) {
        line.insert(truncate(name), Json::from(truncate(&value.to_string())));
    }
    line.insert("@level".to_owned(), Json::from(level.name()));
    line.insert("@message".to_owned(), Json::from(truncate(message)));
    line.insert("@module".to_owned(), Json::from(truncate(module)));
    line.insert("@timestamp".to_owned(), Json::from(format!("{now:.6}")));
    format!("{}\n", Json::Object(line))
}

fn truncate(text: &str) -> String {
    text.chars().take(MAX_TEXT_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at_noon() -> jiff::Timestamp {
        "2026-01-02T12:00:00Z".parse().expect("a timestamp")
    }

    #[test]
    fn formats_a_line_as_the_host_expects() {
        let line = format_line(
            Level::Info,
            "a \"quoted\"\nmessage",
            &[("count", &3)],
            "toy",
            at_noon(),
        );
        let expected = concat!(
            r#"{"@level":"info","@message":"a \"quoted\"\nmessage","@module":"toy","#,
            r#""@timestamp":"2026-01-02T12:00:00.000000Z","count":"3"}"#,
            "\n"
        );
        assert_eq!(line, expected);
    }

    #[test]
    fn the_longest_line_fits_into_the_hosts_buffer() {
        let long = "\u{1}".repeat(100_000);
        let names: Vec<String> = (0..50).map(|number| format!("{number}{long}")).collect();
        let fields: Vec<Field<'_>> = names
            .iter()
            .map(|name| (name.as_str(), name as &dyn Display))
            .collect();
        let line = format_line(Level::Error, &long, &fields, &long, at_noon());
        assert!(line.len() < 65_536, "{}", line.len());
    }

    #[test]
    fn tf_log_sets_the_minimum_level() {
        let of = |name: &'static str, wish: &'static str| {
            min_level(move |asked| (asked == name).then(|| wish.into()))
        };
        assert_eq!(of("TF_LOG", "TRACE"), Level::Trace);
        assert_eq!(of("TF_LOG_PROVIDER", "debug"), Level::Debug);
        assert_eq!(of("TF_LOG", "off"), Level::Warn);
        assert_eq!(of("TF_LOG", "warn"), Level::Warn);
        assert_eq!(of("TF_LOG", "1"), Level::Trace);
        let cleared = min_level(|name| Some(if name == "TF_LOG" { "info" } else { "" }.to_owned()));
        assert_eq!(cleared, Level::Info);
        assert_eq!(of("OTHER", "trace"), Level::Warn);
    }

    #[test]
    fn the_module_is_the_providers_short_name() {
        assert_eq!(module_name("/x/terraform-provider-toy_v1.0.0"), "toy");
        assert_eq!(module_name("toy"), "toy");
    }
}
