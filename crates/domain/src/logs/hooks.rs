//! Writes the lines of `raw.lxc` that keep a log. The hooks run as root on the member, and always succeed.

use super::LogId;
use crate::app::spec::place::Place;

/// The keys with which a user takes the console over.
pub(crate) const CONSOLE_KEYS: [&str; 5] = [
    "lxc.console.path",
    "lxc.console.logfile",
    "lxc.console.size",
    "lxc.console.rotate",
    "lxc.console.buffer.size",
];

/// Goes to the instance's log folder. The API of Incus doesn't say where that is.
const ENTER: &str = r#"d=$(grep -m1 ^lxc.log.file "$LXC_CONFIG_FILE"); d=${d#*= }; d=${d%/*}; cd "${d:-/run}" || cd /run"#;

/// Returns the name of the segment, and the lines.
pub(crate) fn render(id: &LogId, place: &Place, generation: u64, image: &str) -> (String, String) {
    let stem = id.stem(place);
    let segment = format!("{stem}{generation}");
    let image = image.replace(
        |letter: char| !letter.is_ascii_alphanumeric() && !"._/:@+-".contains(letter),
        "_",
    );
    let hook = |variables: &str, script: &str| {
        let lines = script
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty() && !line.starts_with('#'));
        format!(
            "/bin/sh -c 'exec 2>/dev/null; s={stem}; o=${{s}}{generation}; {variables}{ENTER}; {}; true'",
            Vec::from_iter(lines).join("; ")
        )
    };
    // Without the empty buffer size, a stop would replace the file with the last 128 KiB.
    let lines = format!(
        "lxc.console.logfile = /run/{segment}/{segment}\nlxc.console.size = 4MB\nlxc.console.rotate = 1\nlxc.console.buffer.size =\n\
         lxc.hook.pre-start = {}\nlxc.hook.stop = {}",
        hook(&format!("i={image}; "), include_str!("start.sh")),
        hook("", include_str!("stop.sh")),
    );
    (segment, lines)
}
