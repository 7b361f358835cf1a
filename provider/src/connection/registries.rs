//! The `registries` attribute of the provider block: its schema, validation and parsed logins.

use std::collections::BTreeSet;

use domain_spec::app::secret::Secret;
use domain_spec::image::login::{self, Login, Logins};
use tfplugin::{Attribute, Diagnostic, Diagnostics, Path, Value};

/// The maximum length of a user name or password, in bytes. Service account keys have a few kilobytes.
const MAX_LOGIN_BYTES: usize = 16 << 10;

pub(crate) fn attribute() -> Attribute {
    Attribute::nested_map(
        "registries",
        [
            Attribute::string("username").required().describe("The user name."),
            Attribute::string("password").required().sensitive().describe(
                "The password or access token. It may be ephemeral. Trailing line breaks are ignored.",
            ),
        ],
    )
    .optional()
    .describe(
        "Logins for OCI registries, keyed by host, such as `ghcr.io`, `docker.io` or `registry.lan:5000`. The provider \
         uses them to look up images, and the members and the agent use them to pull. Incus stores the logins in its \
         database and shows them in its debug events, so use a read-only token. Requires Incus 6.15 or newer.",
    )
}

/// Returns the known logins, and an error for each invalid one.
pub(super) fn read(registries: &Value) -> (Logins, Diagnostics) {
    let (mut logins, mut diagnostics) = (Logins::default(), Diagnostics::new());
    let mut seen = BTreeSet::new();
    for (written, login) in registries.as_map().into_iter().flatten() {
        let Some(registry) = login::registry(written) else {
            // The key may be a URL that contains a password, so the message doesn't quote the key.
            let detail = "Write only the host, with its port if it has one: \"ghcr.io\" or \"registry.lan:5000\".";
            let error = Diagnostic::error("A key of registries is not a host");
            diagnostics.push(error.detail(detail).at("registries"));
            continue;
        };
        let mut refuse = |problem: &str, advice: &str| {
            let error = Diagnostic::error(format!("The login for {registry} {problem}"));
            diagnostics.push(
                error
                    .detail(advice)
                    .at(Path::new("registries").key(written)),
            );
        };
        if !seen.insert(registry.clone()) {
            refuse(
                "is given twice",
                "Two keys of `registries` name the same registry. Remove one of them.",
            );
        }
        if login.is_unknown() {
            continue;
        }
        let [username, password] = ["username", "password"].map(|name| {
            let value = login.attr(name);
            let text = value
                .as_str()
                .unwrap_or_default()
                .trim_end_matches(['\r', '\n']);
            if value.is_unknown() {
                return None;
            } else if text.is_empty() {
                refuse(&format!("has no {name}"), "Set it, or remove the login.");
            } else if text.len() > MAX_LOGIN_BYTES {
                refuse(
                    &format!("has a {name} of more than 16 KiB"),
                    "Check where the value comes from.",
                );
            } else if name == "username" && text.contains(':') {
                refuse(
                    "has a colon in its username",
                    "HTTP basic authentication doesn't allow a colon in the user name. Put the password into \
                     `password`.",
                );
            }
            Some(Secret::new(text))
        });
        if let (Some(username), Some(password)) = (username, password) {
            logins.0.insert(registry, Login { username, password });
        }
    }
    (logins, diagnostics)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn registries(logins: &[(&str, &str, Value)]) -> Value {
        let entry = |(host, username, password): &(&str, &str, Value)| {
            let login = [
                ("username", Value::from(*username)),
                ("password", password.clone()),
            ];
            ((*host).to_owned(), Value::object(login))
        };
        Value::Map(logins.iter().map(entry).collect())
    }

    #[test]
    fn trims_trailing_newline_and_skips_unknown_passwords() {
        let (logins, diagnostics) = read(&registries(&[
            ("GHCR.io", "me", " hunter2\n".into()),
            ("quay.io", "me", Value::Unknown),
        ]));
        assert!(!diagnostics.has_errors(), "{diagnostics:?}");
        assert_eq!(Vec::from_iter(logins.0.keys()), ["ghcr.io"]);
        assert_eq!(logins.0["ghcr.io"].password.expose(), " hunter2");
    }

    #[test]
    fn reports_all_errors_without_leaking_passwords() {
        let (_, diagnostics) = read(&registries(&[
            ("a.io", "me:hunter2", "".into()),
            ("b.io", "me", "hunter2".repeat(3000).as_str().into()),
            ("docker.io", "me", "hunter2".into()),
            ("https://me:hunter2@c.io", "me", "hunter2".into()),
            ("index.docker.io", "me", "hunter2".into()),
        ]));
        assert!(!format!("{diagnostics:?}").contains("hunter2"));
        let summaries: Vec<String> = diagnostics.into_iter().map(|one| one.summary).collect();
        let expected = [
            "The login for a.io has a colon in its username",
            "The login for a.io has no password",
            "The login for b.io has a password of more than 16 KiB",
            "A key of registries is not a host",
            "The login for docker.io is given twice",
        ];
        assert_eq!(summaries, expected);
    }
}
