//! The start hooks that fail: the one that mounts shares while the NAS is off, and one that only exits with a code.

use super::super::Incus;
use super::super::answer::ApiError;
use super::super::state::Key;

/// After a failed hook, Incus notes a start and a stop, and sends no event.
pub(super) fn run(incus: &Incus, of: &Key) -> Result<(), ApiError> {
    let mut state = incus.state();
    let is_nas_off = state.is_nas_off;
    let raw = state.instance(of)?.expanded.0.get("raw.lxc");
    let mut lines = raw.into_iter().flat_map(|text| text.lines());
    let Some(log) = lines.find_map(|line| failure(line, is_nas_off)) else {
        return Ok(());
    };
    state.change(of, |instance| {
        instance.start();
        instance.stop();
        (instance.busy, instance.lxc_log) = (None, log);
    });
    Err(ApiError::new(
        500,
        "Failed to run: incusd forklxc: exit status 1",
    ))
}

/// Returns what LXC logs if this line of `raw.lxc` fails the start.
fn failure(line: &str, is_nas_off: bool) -> Option<String> {
    if line.ends_with("= /bin/false") {
        return Some("lxc a 1 ERROR utils - Script exited with status 1\n".to_owned());
    }
    if let Some(settings) = line.strip_suffix(r#"; exit "$code"'"#) {
        let (_, code) = settings.rsplit_once(" code=")?;
        return Some(format!(
            "lxc a 1 ERROR utils - Script exited with status {code}\n"
        ));
    }
    let share = line.strip_prefix("#homelab-share ")?.split(' ').next()?;
    is_nas_off.then(|| format!("homelab-share {share} timeout\n"))
}
