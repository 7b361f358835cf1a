//! Validates a member's `address`, on which Incus listens and to which the other members connect.

use domain_fleet::member::Address;
use domain_fleet::member::address::{Error, PORT, parse_address};
use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, attribute};

pub(super) fn read(given: &Given<String>, issues: &mut Vec<Issue>) -> Option<Address> {
    let text = given.known()?;
    let refuse = |error: Error| {
        Issue::new(
            attribute("address"),
            "The address of a member is not valid",
            format!(
                "The address {text:?} {error}. Expected HOST or HOST:PORT, such as homelab_instance.NAME.address or \
                 \"192.168.1.210:8443\"; without a port it is {PORT}."
            ),
        )
    };
    parse_address(text)
        .map_err(|error| issues.push(refuse(error)))
        .ok()
}
