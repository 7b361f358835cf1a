//! Validates the client certificates in a seed: `break_glass_certificate` and `joiner_certificate`.

use domain_spec::value::certificate;
use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, attribute};

use super::{attribute_path, missing};
use crate::install::seed::declared::Declared;

pub(super) fn check(seed: &Declared, issues: &mut Vec<Issue>) {
    if seed.break_glass_certificate == Given::Absent {
        issues.push(missing(
            &["break_glass_certificate"],
            "break-glass certificate",
            "a client certificate in PEM form. You need it to log in to the machine.",
        ));
    }
    let break_glass = read(
        &seed.break_glass_certificate,
        "break_glass_certificate",
        "break-glass",
        issues,
    );
    let joiner = read(
        &seed.joiner_certificate,
        "joiner_certificate",
        "joiner",
        issues,
    );
    check_role(seed, issues);
    if break_glass.is_some() && break_glass == joiner {
        issues.push(Issue::new(
            attribute("joiner_certificate"),
            "The joiner certificate is the break-glass certificate",
            "joiner_certificate equals break_glass_certificate, but Incus can't trust a certificate twice. Expected \
             two different certificates. `homelabctl cert new` creates both.",
        ));
    }
}

fn read(
    given: &Given<String>,
    name: &'static str,
    what: &str,
    issues: &mut Vec<Issue>,
) -> Option<Vec<u8>> {
    match certificate::parse_one(given.known()?) {
        Ok(der) => Some(der),
        Err(error) => {
            issues.push(Issue::new(
                attribute(name),
                format!("The {what} certificate is not valid"),
                format!(
                    "The text {error}. Expected exactly one PEM certificate, without its private key. Change {name}."
                ),
            ));
            None
        }
    }
}

fn check_role(seed: &Declared, issues: &mut Vec<Issue>) {
    let joins = match &seed.machine.role {
        Given::Unknown => return,
        Given::Absent => false,
        Given::Known(role) if role == "join" => true,
        Given::Known(role) if role == "bootstrap" => false,
        // The validation of `machine` already reports an invalid role.
        Given::Known(_) => return,
    };
    match (&seed.joiner_certificate, joins) {
        (Given::Absent, true) => issues.push(missing(
            &["joiner_certificate"],
            "joiner certificate",
            "the PEM certificate of the client that adds this machine to the cluster. The role \"join\" requires it.",
        )),
        (Given::Known(_), false) => issues.push(Issue::new(
            attribute_path(&["joiner_certificate"]),
            "Only a machine that joins can have a joiner certificate",
            "joiner_certificate is set, but the machine's role is not \"join\". Remove joiner_certificate. With \
             for_each, you can set it to each.value.role == \"join\" ? … : null.",
        )),
        _ => {}
    }
}
