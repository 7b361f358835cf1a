//! Renders the command that starts an OCI container, and its stop signal. The user's own lines in `raw.lxc` take
//! precedence.

use domain_spec::app::oci::raw_lxc::{self, EXECUTE_COMMAND, INIT_COMMAND, LOG_LEVEL, STOP_SIGNAL};
use domain_spec::app::oci::{ProcessModel, exit, init, launcher};
use domain_spec::app::{AppSpec, Signal};

use super::{Rendered, Target};

/// This program is usually systemd, which SIGTERM doesn't stop. LXC finds its stop signal by itself.
const SYSTEM_INIT: &str = "/sbin/init";

pub(super) fn render(rendered: &mut Rendered, spec: &AppSpec, target: &Target) {
    let (process, image) = (&spec.workload.process, spec.image.config.as_ref());
    let config = rendered.expanded_config(target);
    let arguments = match config.get(init::ENTRYPOINT) {
        Some(line) => shlex::split(line),
        None => image.map(|image| [&image.entrypoint[..], &image.cmd].concat()),
    };
    let arguments = arguments.unwrap_or_default();
    let program = arguments.first().map(String::as_str);
    let may_set =
        |rendered: &Rendered, key| !target.forbids_low_level && !rendered.sets_lxc(target, key);
    let is_docker = spec.image.process_model == ProcessModel::Docker;
    if is_docker {
        rendered
            .config
            .insert(ProcessModel::KEY.to_owned(), "docker".to_owned());
    }

    // The program is unknown if the registry was unreachable. In that case, leave the start command to Incus.
    let is_ours = is_docker
        && program.is_some_and(|program| program != SYSTEM_INIT)
        && may_set(rendered, EXECUTE_COMMAND)
        && may_set(rendered, INIT_COMMAND);
    let line = if spec.image.has_launcher {
        let keys = rendered.config.keys().chain(target.profile_config.keys());
        raw_lxc::command(&launcher::command(spec, keys, &arguments))
    } else {
        raw_lxc::command(&arguments)
    };
    let line = line.filter(|_| is_ours);
    // An init system needs no second init.
    let is_init_system = program.is_some_and(init::is_init_system);
    let is_direct = process.init != Some(true) || is_init_system && spec.image.has_launcher;
    let command = line.as_ref().filter(|_| is_direct);
    if let Some(command) = command {
        rendered.set_lxc(target, EXECUTE_COMMAND, "");
        rendered.set_lxc(target, INIT_COMMAND, command);
    } else if !is_init_system {
        rendered.config.extend(init::guard(&config));
        if let Some(line) = line.as_ref().filter(|_| spec.image.has_launcher) {
            rendered.set_lxc(target, EXECUTE_COMMAND, line);
        }
    }

    // Incus ignores the image's STOPSIGNAL, and sends SIGPWR. Only LXC's init turns that into SIGTERM.
    let of_image = image.and_then(|image| image.stop_signal.as_ref()?.parse().ok());
    let default = of_image
        .or(command.map(|_| Signal::TERM))
        .filter(|_| may_set(rendered, STOP_SIGNAL));
    if let Some(signal) = process.stop_signal.or(default) {
        rendered.set_lxc(target, STOP_SIGNAL, &signal.to_string());
    }
    if may_set(rendered, LOG_LEVEL) {
        rendered.append_raw_lxc(target, &exit::logging());
    }
}
