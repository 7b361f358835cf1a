//! Validates the attributes of `homelab_trust`. Skips unknown values and reports all issues at once.

use std::collections::BTreeMap;

use domain_fleet::store::trust::{Certificates, Managed, Purpose};
use domain_spec::app::declared::SpecError;
use domain_spec::certificate::Certificate;
use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step, attribute, element};
use domain_spec::value::name;
use serde::Deserialize;

/// The maximum number of certificates in each map, because they are all stored in one Incus profile.
pub const MAX_CERTIFICATES: usize = 100;

#[derive(Debug, Clone, Default, Deserialize)]
pub struct Declared {
    #[serde(rename = "break_glass_certificate")]
    pub break_glass: Given<String>,
    #[serde(rename = "joiner_certificate")]
    pub joiner: Given<String>,
    #[serde(rename = "client_certificates")]
    pub clients: Given<BTreeMap<String, Given<String>>>,
    #[serde(rename = "metrics_certificates")]
    pub metrics: Given<BTreeMap<String, Given<String>>>,
}

impl Declared {
    /// Fails if a value is invalid or still unknown.
    pub fn certificates(&self) -> Result<Certificates, SpecError> {
        let mut reader = Reader::default();
        let at = attribute("break_glass_certificate");
        reader.read(at, Purpose::BreakGlass, &self.break_glass);
        reader.read(
            attribute("joiner_certificate"),
            Purpose::Joiner,
            &self.joiner,
        );
        reader.read_map("client_certificates", Purpose::Client, &self.clients);
        reader.read_map("metrics_certificates", Purpose::Metrics, &self.metrics);
        match reader {
            Reader { issues, .. } if !issues.is_empty() => Err(SpecError::Refused(issues)),
            Reader {
                has_unknown: true, ..
            } => Err(SpecError::Unknown),
            Reader { found, .. } => Ok(found),
        }
    }
}

#[derive(Default)]
struct Reader {
    found: Certificates,
    issues: Vec<Issue>,
    has_unknown: bool,
}

impl Reader {
    fn read_map(
        &mut self,
        map: &'static str,
        purpose: fn(String) -> Purpose,
        given: &Given<BTreeMap<String, Given<String>>>,
    ) {
        self.has_unknown |= given.is_unknown();
        let count = given.known().map_or(0, BTreeMap::len);
        if count > MAX_CERTIFICATES {
            return self.issues.push(Issue::new(
                attribute(map),
                format!("`{map}` has too many certificates"),
                format!("It has {count}, and the limit is {MAX_CERTIFICATES}."),
            ));
        }
        for (key, text) in given.known().into_iter().flatten() {
            let invalid = name::issue(element(map, key), "certificate", key);
            self.issues.extend(invalid);
            self.read(element(map, key), purpose(key.clone()), text);
        }
    }

    fn read(&mut self, at: Vec<Step>, purpose: Purpose, text: &Given<String>) {
        self.has_unknown |= text.is_unknown();
        let issue = match text.known().map(|text| Certificate::parse(text)) {
            None => return,
            Some(Err(error)) => Issue::new(
                at,
                format!("The {purpose} is not valid"),
                format!("The text {error}. Expected the content of a `.crt` file."),
            ),
            Some(Ok(Certificate { pem, fingerprint })) => match self.found.get(&fingerprint) {
                Some(first) => Issue::new(
                    at,
                    format!("The {purpose} is also the {}", first.purpose),
                    "Incus trusts each certificate for one purpose. Remove one of the two, or make another certificate.",
                ),
                None => return drop(self.found.insert(fingerprint, Managed { purpose, pem })),
            },
        };
        self.issues.push(issue);
    }
}
