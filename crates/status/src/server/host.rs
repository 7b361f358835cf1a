//! Checks the host name of a request. A web page whose own name resolves to a member could otherwise read the status.

use std::net::Ipv4Addr;

use http::uri::Authority;

/// Whether `host`, with an optional port, is an IP address or one of `declared`. Without a list, any host is.
pub(crate) fn is_allowed(host: Option<&str>, declared: Option<&[String]>) -> bool {
    let Some(declared) = declared else {
        return true;
    };
    let authority = host.and_then(|host| host.parse::<Authority>().ok());
    authority.is_some_and(|authority| {
        let name = authority.host().trim_end_matches('.');
        name.starts_with('[')
            || name.parse::<Ipv4Addr>().is_ok()
            || declared.iter().any(|one| one.eq_ignore_ascii_case(name))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_and_declared_names_get_an_answer() {
        let declared = ["status.home.arpa".to_owned()];
        for (host, expected) in [
            (Some("status.home.arpa"), true),
            (Some("Status.Home.Arpa.:9440"), true),
            (Some("192.168.1.210:9440"), true),
            (Some("[fd00::1]:9440"), true),
            (Some("other.example"), false),
            (Some("status.home.arpa.other.example"), false),
            (Some("192.168.1.210.other.example"), false),
            (None, false),
        ] {
            assert_eq!(is_allowed(host, Some(&declared)), expected, "{host:?}");
            assert!(is_allowed(host, None));
        }
    }

    #[test]
    fn an_empty_list_admits_only_addresses() {
        assert!(is_allowed(Some("192.168.1.210"), Some(&[])));
        assert!(!is_allowed(Some("m1.home.arpa"), Some(&[])));
    }
}
