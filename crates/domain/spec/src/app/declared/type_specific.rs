//! Validates the attributes that are specific to the app types `agent` and `alloy`.

use std::collections::BTreeMap;

use super::{Declared, DeclaredDestination, secrets};
use crate::app::{AppType, Destination, Template, agent};
use crate::image::Image;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, attribute};
use crate::value::name;

/// Builds the spec's `params` from the `socket` attribute.
pub(super) fn read_params(
    declared: &Declared,
    r#type: Option<AppType>,
    issues: &mut Vec<Issue>,
) -> Option<BTreeMap<String, String>> {
    let socket = read_socket(declared, r#type, issues)?;
    Some(BTreeMap::from_iter(
        socket.map(|path| (agent::SOCKET.to_owned(), path)),
    ))
}

/// Reads `socket`. Returns `None` if it is unknown, and `Some(None)` if it is not set.
fn read_socket(
    declared: &Declared,
    r#type: Option<AppType>,
    issues: &mut Vec<Issue>,
) -> Option<Option<String>> {
    let path = match &declared.socket {
        Given::Absent => return Some(None),
        Given::Unknown => return None,
        Given::Known(path) => path,
    };
    if r#type.is_some_and(|r#type| r#type != AppType::Agent) {
        issues.push(wrong_app_type("socket", AppType::Agent));
    } else if !path.starts_with('/') || path.contains(char::is_control) {
        issues.push(Issue::new(
            attribute("socket"),
            "The path of the Incus socket is not valid",
            format!(
                "The path is {path:?}. Expected an absolute path on the members, such as \"/var/lib/incus/unix.socket\"."
            ),
        ));
    }
    Some(Some(path.clone()))
}

/// Defaults `profiles` to `[]` for the bundled agent image, so that no profile gives the agent an unwanted NIC.
pub(super) fn default_agent_profiles(mut workload: Template, image: Option<&Image>) -> Template {
    if image.and_then(Image::agent_version).is_some() && workload.profiles.is_none() {
        workload.profiles = Some(Vec::new());
    }
    workload
}

/// Refuses an Alloy collector in a virtual machine, because Incus can't write files into one before it starts.
pub(super) fn check_kind(declared: &Declared, r#type: Option<AppType>, issues: &mut Vec<Issue>) {
    if r#type == Some(AppType::Alloy) && declared.is_vm() {
        issues.push(Issue::new(
            vec![Step::Attribute("workload"), Step::Attribute("kind")],
            "A collector must be a container",
            "`kind` is \"vm\", but `type` is \"alloy\". Incus can't write the collector's configuration into a virtual \
             machine before it starts. Remove `kind`.",
        ));
    }
}

/// Reads `alloy.destinations`.
pub(super) fn read_destinations(
    declared: &Declared,
    r#type: Option<AppType>,
    issues: &mut Vec<Issue>,
) -> Option<BTreeMap<String, Destination>> {
    let is_alloy = r#type == Some(AppType::Alloy);
    let destinations = match &declared.alloy {
        Given::Unknown => return None,
        Given::Absent if is_alloy => {
            issues.push(Issue::new(
                attribute("alloy"),
                "A collector has no destination",
                "The type is \"alloy\". Expected `alloy = { destinations = { … } }` with at least one destination for logs or metrics.",
            ));
            return None;
        }
        Given::Absent => return Some(BTreeMap::new()),
        Given::Known(_) if r#type.is_some() && !is_alloy => {
            issues.push(wrong_app_type("alloy", AppType::Alloy));
            return None;
        }
        Given::Known(alloy) => alloy.destinations.known()?,
    };
    if destinations.is_empty() {
        issues.push(Issue::new(
            vec![Step::Attribute("alloy"), Step::Attribute("destinations")],
            "A collector has no destination",
            "`destinations` is empty. Add a destination with `loki_url` for logs, `prometheus_url` for metrics, or both.",
        ));
        return None;
    }
    let read = |(name, one): (&String, &Given<DeclaredDestination>)| {
        Some((
            name.clone(),
            read_destination(declared, name, one.known()?, issues)?,
        ))
    };
    let read: Vec<_> = destinations.iter().map(read).collect();
    read.into_iter().collect()
}

fn read_destination(
    declared: &Declared,
    name: &str,
    one: &DeclaredDestination,
    issues: &mut Vec<Issue>,
) -> Option<Destination> {
    let before = issues.len();
    let mut refuse = |attribute: Option<&'static str>, summary: &str, detail: String| {
        let mut path = vec![
            Step::Attribute("alloy"),
            Step::Attribute("destinations"),
            Step::Key(name.to_owned()),
        ];
        path.extend(attribute.map(Step::Attribute));
        issues.push(Issue::new(path, summary, detail));
    };
    let label = !name.is_empty()
        && !name.starts_with(|c: char| c.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if !label {
        let detail = format!(
            "The name is {name:?}. Expected letters, digits and underscores, not starting with a digit."
        );
        refuse(None, "The name of a destination is not valid", detail);
    }
    for (attribute, url) in [
        ("loki_url", &one.loki_url),
        ("prometheus_url", &one.prometheus_url),
    ] {
        if let Given::Known(url) = url
            && let Some(fault) = crate::value::url::error(url)
        {
            let detail = format!(
                "{fault}. Expected an address that starts with http:// or https://. If the server needs a login, \
                 set `username` and `password_secret`."
            );
            refuse(
                Some(attribute),
                "The URL of a destination is not valid",
                detail,
            );
        }
    }
    if !one.loki_url.is_set() && !one.prometheus_url.is_set() {
        let detail =
            "Neither `loki_url` nor `prometheus_url` is set. Expected at least one of them."
                .to_owned();
        refuse(None, "A destination needs a URL", detail);
    }
    if one.username.is_set() != one.password_secret.is_set() {
        let detail =
            "Only one of `username` and `password_secret` is set. Expected both or neither."
                .to_owned();
        refuse(None, "The login of a destination is incomplete", detail);
    }
    if let (Given::Known(secret), Given::Known(names)) = (&one.password_secret, &declared.secrets)
        && !names.contains(secret)
    {
        let detail = "`password_secret` names no secret of `secrets_wo`. Write the name of a secret there, and not the password.".to_owned();
        refuse(
            Some("password_secret"),
            "A password is not among the secrets",
            detail,
        );
    }
    let whole = [
        &one.loki_url,
        &one.prometheus_url,
        &one.username,
        &one.password_secret,
    ];
    if issues.len() > before || whole.iter().any(|given| given.is_unknown()) {
        return None;
    }
    Some(Destination {
        loki_url: one.loki_url.known().cloned(),
        prometheus_url: one.prometheus_url.known().cloned(),
        username: one.username.known().cloned(),
        password_secret: one.password_secret.known().cloned(),
    })
}

/// Reads `primary`. Also checks that only an agent app sets the agent's attributes, and that each write-only one has a
/// version.
pub(super) fn read_primary(
    declared: &Declared,
    r#type: Option<AppType>,
    issues: &mut Vec<Issue>,
) -> Option<Option<String>> {
    let is_agent = r#type == Some(AppType::Agent);
    let settings = &declared.agent_settings;
    let of_key = secrets::version(
        settings.joiner_key.is_set(),
        &settings.joiner_key_version,
        "joiner_key_wo",
        "joiner_key_wo_version",
        issues,
    );
    let of_receiver = secrets::version(
        settings.notify.is_set(),
        &settings.notify_version,
        "notify_wo",
        "notify_wo_version",
        issues,
    );
    if r#type.is_some() && !is_agent {
        let primary = declared.primary.is_set().then_some("primary");
        issues.extend(
            primary
                .into_iter()
                .chain(settings.names())
                .map(|name| wrong_app_type(name, AppType::Agent)),
        );
    }
    of_key.and(of_receiver)?;
    match &declared.primary {
        Given::Unknown => None,
        Given::Absent => Some(None),
        Given::Known(machine) => {
            issues.extend(name::issue(attribute("primary"), "machine", machine));
            Some(Some(machine.clone()))
        }
    }
}

fn wrong_app_type(name: &'static str, r#type: AppType) -> Issue {
    Issue::new(
        attribute(name),
        "An attribute belongs to another type of app",
        format!(
            "`{name}` is allowed only with `type = {:?}`. Remove it.",
            r#type.name()
        ),
    )
}
