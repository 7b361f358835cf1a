//! Splits the `device` of a share into its host and its folder.

use super::Protocol;
use crate::compose::settings::clean_path;
use crate::compose::text::{HIDDEN, Text};

/// Returns the host, if `device` has one, and the folder. The error doesn't quote `device`, which may have a login.
pub(super) fn split(
    device: &Text,
    protocol: Protocol,
) -> Result<(Option<Text>, Text), &'static str> {
    match protocol {
        Protocol::Nfs => nfs(device).ok_or(
            "Expected a `device` such as `:/export` or `nas:/export`. Set each variable that it has in `.env`.",
        ),
        Protocol::Smb => smb(device).ok_or(
            "Expected a `device` such as `//nas/share`, without a login. Set each variable that it has in `.env`.",
        ),
    }
}

fn nfs(device: &Text) -> Option<(Option<Text>, Text)> {
    let text = device.as_str();
    if text.starts_with('/') {
        return Some((None, clean_path(device)));
    }
    // An IPv6 address has colons of its own.
    let colon = text.find("]:").map(|at| at + 1).or(text.find(':'))?;
    let (host, mut export) = (device.slice(0..colon), device.tail(colon + 1));
    if !export.as_str().starts_with(['/', HIDDEN]) {
        export = Text::join([&"/".into(), &export], "");
    }
    Some(((colon > 0).then_some(host), clean_path(&export)))
}

fn smb(device: &Text) -> Option<(Option<Text>, Text)> {
    let is_slash = |letter| letter == '/' || letter == '\\';
    let names = device.split(is_slash);
    let (host, folders) = names.split_first()?;
    // A password may have a slash, so the `@` of a login can come after the first name.
    let text = device.as_str();
    let has_login = host.as_str().contains('@')
        || text.contains('@') && host.as_str().contains(':') && !host.as_str().starts_with('[');
    (text.starts_with(is_slash) && !folders.is_empty() && !has_login)
        .then(|| (Some(host.clone()), Text::join(folders, "/")))
}

pub(super) fn without_brackets(host: &Text) -> Text {
    let text = host.as_str();
    if text.starts_with('[') && text.ends_with(']') {
        host.slice(1..text.len() - 1)
    } else {
        host.clone()
    }
}
