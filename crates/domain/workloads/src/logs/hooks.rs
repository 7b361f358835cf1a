//! Writes the lines of `raw.lxc` that keep a log. The hooks run as root on the member, and always succeed.

use domain_spec::app::oci::raw_lxc::{self, ENTER_LOG_FOLDER};
use domain_spec::app::place::Place;
use domain_spec::logs::LogId;

/// The keys with which a user takes the console over.
pub(crate) const CONSOLE_KEYS: [&str; 5] = [
    "lxc.console.path",
    "lxc.console.logfile",
    "lxc.console.size",
    "lxc.console.rotate",
    "lxc.console.buffer.size",
];

/// Returns the name of the segment, and the lines.
pub(crate) fn render(id: &LogId, place: &Place, generation: u64, image: &str) -> (String, String) {
    let stem = id.stem(place);
    let segment = format!("{stem}{generation}");
    let image = image.replace(
        |letter: char| !letter.is_ascii_alphanumeric() && !"._/:@+-".contains(letter),
        "_",
    );
    let hook = |event: &str, variables: &str, script: &str| {
        let lines = script
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty() && !line.starts_with('#'));
        let code = format!(
            "exec 2>/dev/null; s={stem}; o=${{s}}{generation}; {variables}{ENTER_LOG_FOLDER}; {}; true",
            Vec::from_iter(lines).join("; ")
        );
        raw_lxc::hook(event, &code)
    };
    // Without the empty buffer size, a stop would replace the file with the last 128 KiB.
    let lines = format!(
        "lxc.console.logfile = /run/{segment}/{segment}\nlxc.console.size = 4MB\nlxc.console.rotate = 1\nlxc.console.buffer.size =\n\
         {}\n{}",
        hook(
            "pre-start",
            &format!("i={image}; "),
            include_str!("start.sh")
        ),
        hook("stop", "", include_str!("stop.sh")),
    );
    (segment, lines)
}
