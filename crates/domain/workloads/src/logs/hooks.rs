//! Renders the lines of `raw.lxc` that write a workload's console output to a log file. The hooks run as root on the
//! member, and always succeed.

use domain_spec::app::place::Place;
use domain_spec::hook::{Event, Hook, Script};
use domain_spec::logs::LogId;

/// The LXC keys with which a user can configure the console in place of the provider.
pub(crate) const CONSOLE_KEYS: [&str; 5] = [
    "lxc.console.path",
    "lxc.console.logfile",
    "lxc.console.size",
    "lxc.console.rotate",
    "lxc.console.buffer.size",
];

/// Returns the name of the workload's log file (its segment), and the lines for `raw.lxc`.
pub(crate) fn render(id: &LogId, place: &Place, generation: u64, image: &str) -> (String, String) {
    let stem = id.stem(place);
    let segment = format!("{stem}{generation}");
    // The log's start marker includes the image name, which must be a single word.
    let image = image.replace(
        |letter: char| !letter.is_ascii_alphanumeric() && !"._/:@+-".contains(letter),
        "_",
    );
    let hook = |event| {
        Hook::new(event)
            .set("s", &stem)
            .set("o", &segment)
            .run(Script::ENTER_LOG_FOLDER)
    };
    // `lxc.console.buffer.size` must be empty. Otherwise a stop would overwrite the file with the last 128 KiB.
    let lines = format!(
        "lxc.console.logfile = /run/{segment}/{segment}\nlxc.console.size = 4MB\nlxc.console.rotate = 1\nlxc.console.buffer.size =\n\
         {}\n{}",
        hook(Event::PreStart)
            .set("i", &image)
            .run(Script::START_LOG),
        hook(Event::Stop).run(Script::STOP_LOG),
    );
    (segment, lines)
}
