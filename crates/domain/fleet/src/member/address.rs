//! Parses the address of a member. Wildcards are refused.

use core::net::IpAddr;

use crate::member::Address;

/// The default port of Incus.
pub const PORT: u16 = 8443;

/// The reason why an address is invalid. Each message completes the sentence "The address "…" …".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("is empty")]
    Empty,
    #[error("has a scheme in front")]
    Scheme,
    #[error("has a slash in it")]
    Slash,
    #[error("has the port {0:?}, which is not valid")]
    Port(String),
    #[error("means every address of a machine, but the other members need a specific one")]
    Wildcard,
    /// A multicast or broadcast address.
    #[error("is not the address of one machine")]
    Group,
    #[error("is neither an IP address nor the name of a host")]
    Host,
}

/// Parses `HOST` or `HOST:PORT` and normalises the host.
pub fn parse_address(text: &str) -> Result<Address, Error> {
    if text.is_empty() {
        return Err(Error::Empty);
    }
    if text.contains("://") {
        return Err(Error::Scheme);
    }
    if text.contains('/') {
        return Err(Error::Slash);
    }
    let (host, port) = split(text);
    let port = match port {
        None => PORT,
        Some(digits) => port_number(digits).ok_or_else(|| Error::Port(digits.to_owned()))?,
    };
    let host = check_host(host)?;
    Ok(Address { host, port })
}

/// Splits off the port. Several colons without brackets mean an IPv6 address without a port.
fn split(text: &str) -> (&str, Option<&str>) {
    if let Some((host, behind)) = text.strip_prefix('[').and_then(|text| text.split_once(']')) {
        return (
            host,
            (!behind.is_empty()).then(|| behind.strip_prefix(':').unwrap_or(behind)),
        );
    }
    match text.split_once(':') {
        Some((host, port)) if !port.contains(':') => (host, Some(port)),
        _ => (text, None),
    }
}

fn port_number(digits: &str) -> Option<u16> {
    let number: u16 = digits.parse().ok()?;
    (number > 0 && digits.bytes().all(|digit| digit.is_ascii_digit())).then_some(number)
}

fn check_host(host: &str) -> Result<String, Error> {
    if matches!(host, "" | "*") {
        return Err(Error::Wildcard);
    }
    if let Ok(address) = host.parse::<IpAddr>() {
        return match address {
            address if address.is_unspecified() => Err(Error::Wildcard),
            address if address.is_multicast() => Err(Error::Group),
            IpAddr::V4(address) if address.is_broadcast() => Err(Error::Group),
            address => Ok(address.to_string()),
        };
    }
    // A host with only digits and dots is a mistyped IP address, not a name.
    let is_number = host
        .bytes()
        .all(|byte| byte.is_ascii_digit() || byte == b'.');
    let host = host.to_ascii_lowercase();
    let is_name = host.len() <= 253
        && host
            .split('.')
            .all(|label| domain_spec::value::name::check_label(label).is_ok());
    if is_name && !is_number {
        Ok(host)
    } else {
        Err(Error::Host)
    }
}
