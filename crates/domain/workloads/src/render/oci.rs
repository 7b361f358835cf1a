//! Renders the process settings and the NICs of an OCI container.

#[cfg(test)]
mod tests;

use domain_spec::app::oci::User;
use domain_spec::app::oci::init::ENTRYPOINT;
use domain_spec::app::{AppSpec, AppType, Extension};

use super::{Rendered, Target, alloy};

pub(super) fn process(rendered: &mut Rendered, spec: &AppSpec, target: &Target) {
    let (process, image) = (&spec.workload.process, spec.image.config.as_ref());
    let user = process.user.as_ref().and_then(User::ids);
    let mut arguments = process.arguments(image);
    if spec.r#type == AppType::Alloy
        && target.has(Extension::OCI_PROCESS)
        && !rendered.config.contains_key(ENTRYPOINT)
    {
        let of_image = image.map(|image| [&image.entrypoint[..], &image.cmd].concat());
        arguments = arguments
            .clone()
            .or(of_image)
            .and_then(alloy::without_reporting)
            .or(arguments);
    }
    let keys = [
        (ENTRYPOINT, arguments.map(|words| shell_join(&words))),
        ("oci.uid", user.map(|user| user.uid.to_string())),
        (
            "oci.gid",
            user.and_then(|user| user.gid).map(|gid| gid.to_string()),
        ),
        ("oci.cwd", process.working_dir.clone()),
    ];
    rendered.config.extend(
        keys.into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?))),
    );
}

/// Quotes words as a POSIX shell reads them, which is how Incus splits `oci.entrypoint`.
fn shell_join(words: &[String]) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/._-=:,".contains(letter);
    let quote = |word: &String| {
        if !word.is_empty() && word.chars().all(is_plain) {
            word.clone()
        } else {
            format!("'{}'", word.replace('\'', r"'\''"))
        }
    };
    words.iter().map(quote).collect::<Vec<_>>().join(" ")
}

/// Disables DHCPv6 for NICs on IPv4-only bridges. Otherwise the container waits five seconds for DHCPv6 at each start.
pub(super) fn skip_dhcpv6(rendered: &mut Rendered, target: &Target) {
    if !target.has(Extension::OCI_NETWORK) {
        return;
    }
    let mut nics = target.profile_devices.clone();
    nics.extend(rendered.devices.clone());
    nics.retain(|_, device| device.get("type").is_some_and(|r#type| r#type == "nic"));
    let is_only = nics.len() == 1;
    for (name, mut nic) in nics {
        let text = |key: &str| {
            nic.get(key)
                .map(String::as_str)
                .filter(|value| !value.is_empty())
        };
        let parent = text("parent").filter(|_| text("nictype") == Some("bridged"));
        let is_ipv4_only = text("network")
            .or(parent)
            .is_some_and(|bridge| target.ipv4_only_bridges.contains(bridge));
        // `ipv6.address=none` works only on a NIC with a `name`. A sole NIC gets Incus's default name, eth0.
        let interface = text("name")
            .or(is_only.then_some("eth0"))
            .map(str::to_owned);
        if let (true, None, Some(interface)) = (is_ipv4_only, text("ipv6.address"), interface) {
            nic.insert("name".to_owned(), interface);
            nic.insert("ipv6.address".to_owned(), "none".to_owned());
            rendered.devices.insert(name, nic);
        }
    }
}
