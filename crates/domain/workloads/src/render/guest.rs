//! Passes settings into a virtual machine through systemd credentials and cloud-init. The services of a virtual machine
//! inherit no environment variables from Incus.

use domain_spec::app::device::Devices;
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, Extension, Kind};
use domain_spec::image::{ImageReference, disk};

use super::{Rendered, Target};

/// The credentials are SMBIOS strings, and all SMBIOS tables together may have only 64 KiB.
const MAX_CREDENTIAL_BYTES: usize = 32 * 1024;

/// The source of the disk from which cloud-init reads its settings.
const CLOUD_INIT_SOURCE: &str = "cloud-init:config";

const CLOUD_INIT_DEVICE: &str = "cloud-init";

const META_DATA: &str = "user.meta-data";

pub(super) fn render(rendered: &mut Rendered, spec: &AppSpec, target: &Target) {
    if spec.workload.kind == Kind::Vm && target.has(Extension::CREDENTIAL_FILES) {
        credentials(rendered, target);
    }
    // Add the disk only for disk images. It needs `mkisofs`, and other images may already run on members that lack it.
    if matches!(&spec.image.reference, ImageReference::Alias(name) if disk::is_image_name(name)) {
        cloud_init_disk(rendered, spec, target);
    }
    if spec.keeps_root_disk() {
        lasting_instance_id(rendered, spec, target);
    }
}

/// Pins the cloud-init instance id. Incus uses the instance name as the id, so after a move the guest would initialize
/// itself again, with new SSH host keys. Incus appends `user.meta-data` to its own lines, and the later line wins.
fn lasting_instance_id(rendered: &mut Rendered, spec: &AppSpec, target: &Target) {
    let mut devices = rendered
        .devices
        .values()
        .chain(target.profile_devices.values());
    if devices.any(|device| {
        device
            .get("source")
            .is_some_and(|source| source == CLOUD_INIT_SOURCE)
    }) {
        let first = spec.workload_name(&Place::FIRST, 0);
        let declared = rendered
            .expanded_config(target)
            .get(META_DATA)
            .cloned()
            .unwrap_or_default();
        let lines = format!("instance-id: {first}\nlocal-hostname: {first}\n{declared}");
        rendered.config.insert(META_DATA.to_owned(), lines);
    }
}

/// Adds the cloud-init config disk if it is needed. Incus's own images get their cloud-init settings through templates,
/// which a disk image lacks.
fn cloud_init_disk(rendered: &mut Rendered, spec: &AppSpec, target: &Target) {
    let is_missing = |devices: &Devices| {
        lacks_cloud_init_disk(spec, devices) && !devices.contains_key(CLOUD_INIT_DEVICE)
    };
    if is_missing(&rendered.devices) && is_missing(&target.profile_devices) {
        let disk = [("type", "disk"), ("source", CLOUD_INIT_SOURCE)];
        let disk = disk.map(|(key, value)| (key.to_owned(), value.to_owned()));
        rendered
            .devices
            .insert(CLOUD_INIT_DEVICE.to_owned(), disk.into());
    }
}

/// Also passes the variables and secrets as systemd credentials, shortest first, up to the size limit. Never overwrites
/// a credential that the user declared.
fn credentials(rendered: &mut Rendered, target: &Target) {
    let declared = rendered.expanded_config(target);
    let credential = |(key, value): (&String, &String)| {
        let name = key.strip_prefix("environment.")?;
        let [text, binary] =
            ["credential", "credential-binary"].map(|form| format!("systemd.{form}.{name}"));
        let is_free = !declared.contains_key(&text) && !declared.contains_key(&binary);
        (is_free && !value.contains('\0')).then(|| (text, value.clone()))
    };
    let mut credentials = Vec::from_iter(rendered.config.iter().filter_map(credential));
    credentials.sort_by_key(|(_, value)| value.len());
    let mut total = 0;
    rendered
        .config
        .extend(credentials.into_iter().take_while(|(key, value)| {
            total += key.len() + value.len();
            total <= MAX_CREDENTIAL_BYTES
        }));
}

/// Whether a virtual machine declares cloud-init settings, but has no cloud-init config disk among `devices`.
pub(crate) fn lacks_cloud_init_disk(spec: &AppSpec, devices: &Devices) -> bool {
    let is_setting = |key: &String| {
        matches!(
            key.split_once('.'),
            Some((
                "cloud-init" | "user",
                "user-data" | "vendor-data" | "network-config"
            ))
        )
    };
    let mut sources = devices.values().filter_map(|device| device.get("source"));
    spec.workload.kind == Kind::Vm
        && spec.workload.config.keys().any(is_setting)
        && sources.all(|source| source != CLOUD_INIT_SOURCE)
}

#[cfg(test)]
mod tests {

    use domain_spec::app::secret::Secret;

    use super::*;
    use crate::guest::tests::machine;
    use crate::render::RenderContext;

    fn credentials_of(spec: &AppSpec, extension: &str) -> Vec<String> {
        let mut context = RenderContext::default();
        context.secrets.shared = [("TOKEN".to_owned(), Secret::new("s3"))].into();
        context.target.extensions.insert(extension.to_owned());
        let config = crate::render::render(spec, &Place::FIRST, 0, &[], None, &context).config;
        let line = |(key, value): (String, String)| {
            Some(format!(
                "{}={value}",
                key.strip_prefix("systemd.credential.")?
            ))
        };
        config.into_iter().filter_map(line).collect()
    }

    #[test]
    fn a_virtual_machine_gets_its_variables_and_secrets_as_credentials() {
        let (mut spec, huge) = (machine(), "x".repeat(MAX_CREDENTIAL_BYTES));
        let variables = [("HUGE", huge.as_str()), ("MODE", "fast"), ("OWN", "new")];
        spec.workload.environment = variables
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into();
        spec.workload.config = [("systemd.credential.OWN".to_owned(), "kept".to_owned())].into();
        let extension = Extension::CREDENTIAL_FILES.name;
        assert_eq!(
            credentials_of(&spec, extension),
            ["MODE=fast", "OWN=kept", "TOKEN=s3"]
        );
        spec.workload.kind = Kind::Container;
        assert_eq!(credentials_of(&spec, extension), ["OWN=kept"]);
    }

    #[test]
    fn only_a_disk_image_with_settings_for_cloud_init_gets_their_disk() {
        let checksum = disk::Checksum::parse(&format!("sha256:{}", "ab".repeat(32)));
        let of_disk = checksum.expect("a checksum").image();
        for (image, key, has_disk) in [
            (of_disk.clone(), "cloud-init.user-data", true),
            (of_disk, "limits.cpu", false),
            (machine().image, "cloud-init.user-data", false),
        ] {
            let mut spec = AppSpec { image, ..machine() };
            spec.workload.config.insert(key.to_owned(), "1".to_owned());
            let mut rendered = Rendered::default();
            render(&mut rendered, &spec, &Target::default());
            assert_eq!(rendered.devices.contains_key(CLOUD_INIT_DEVICE), has_disk);
        }
    }

    #[test]
    fn cloud_init_finds_the_same_id_in_each_generation_of_a_kept_machine() {
        let mut spec = AppSpec {
            root_disk: Some(Default::default()),
            ..machine()
        };
        let disk = [("source".to_owned(), CLOUD_INIT_SOURCE.to_owned())];
        spec.workload.devices.insert("seed".to_owned(), disk.into());
        spec.workload
            .config
            .insert(META_DATA.to_owned(), "a: b".to_owned());
        let config = crate::render::render(
            &spec,
            &Place::FIRST,
            3,
            &[],
            None,
            &RenderContext::default(),
        )
        .config;
        let first = spec.workload_name(&Place::FIRST, 0);
        assert_eq!(
            config[META_DATA],
            format!("instance-id: {first}\nlocal-hostname: {first}\na: b")
        );
    }

    #[test]
    fn no_secret_gets_into_the_arguments_of_qemu() {
        assert!(credentials_of(&machine(), "instance_systemd_credentials").is_empty());
    }
}
