//! Validates the attribute `notify_wo`, which says where the agent sends notifications and its heartbeat. The URLs are
//! secrets, because most services put the credential into the path.

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::app::secret::Secret;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, attribute};
use crate::value::url;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Receiver {
    /// `None` if the user wants only the heartbeat.
    pub url: Option<Secret>,
    pub format: Format,
    /// The bearer token for `url`.
    pub token: Option<Secret>,
    pub heartbeat_url: Option<Secret>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    Ntfy,
    Slack,
    /// Also stands for a format that a later version has added.
    #[serde(other)]
    Json,
}

impl Format {
    /// Returns the format that the host in `url` is known to expect.
    fn of_host(url: &str) -> Self {
        let authority = url.split('/').nth(2).unwrap_or_default();
        match authority.split(':').next().unwrap_or_default() {
            "hooks.slack.com" | "discord.com" => Self::Slack,
            host if host.split('.').next() == Some("ntfy") => Self::Ntfy,
            _ => Self::Json,
        }
    }
}

impl Receiver {
    /// Serialises the receiver for the fleet project, with its secrets in plain text.
    pub fn to_stored(&self) -> String {
        let [url, token, heartbeat_url] = [&self.url, &self.token, &self.heartbeat_url]
            .map(|secret| secret.as_ref().map(Secret::expose));
        json!({ "url": url, "format": self.format, "token": token, "heartbeat_url": heartbeat_url })
            .to_string()
    }

    pub fn from_stored(text: &str) -> Option<Self> {
        let stored: serde_json::Value = serde_json::from_str(text).ok()?;
        let secret = |name: &str| stored[name].as_str().map(Secret::new);
        Some(Self {
            url: secret("url"),
            format: Format::deserialize(&stored["format"]).ok()?,
            token: secret("token"),
            heartbeat_url: secret("heartbeat_url"),
        })
    }
}

/// `notify_wo` as the user wrote it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredReceiver {
    pub url: Given<Secret>,
    pub format: Given<String>,
    pub token: Given<Secret>,
    pub heartbeat_url: Given<Secret>,
}

impl DeclaredReceiver {
    /// Returns `None` if a value is unknown or invalid. The issues never quote a value, because it may be a secret.
    pub fn read(&self, issues: &mut Vec<Issue>) -> Option<Receiver> {
        let before = issues.len();
        if !self.url.is_set() && !self.heartbeat_url.is_set() {
            issues.push(Issue::new(
                attribute("notify_wo"),
                "`notify_wo` has no URL",
                "Set `url`, `heartbeat_url`, or both.",
            ));
        }
        let mut refuse = |name: &'static str, detail: String| {
            issues.push(Issue::new(
                [Step::Attribute("notify_wo"), Step::Attribute(name)],
                format!("`notify_wo.{name}` is not valid"),
                detail,
            ));
        };
        for (name, given) in [("url", &self.url), ("heartbeat_url", &self.heartbeat_url)] {
            if let Some(fault) = given.known().and_then(|secret| url::error(secret.expose())) {
                refuse(
                    name,
                    format!(
                        "{fault}. Expected an address that starts with http:// or https://. If the receiver needs a login, set `token`."
                    ),
                );
            }
        }
        let is_token =
            |text: &str| !text.is_empty() && text.chars().all(|letter| letter.is_ascii_graphic());
        if self
            .token
            .known()
            .is_some_and(|token| !is_token(token.expose()))
        {
            refuse(
                "token",
                "Expected only the token, without \"Bearer\", spaces or a line break.".to_owned(),
            );
        }
        let format = self.format.optional(|word| match word.as_str() {
            "json" => Some(Format::Json),
            "ntfy" => Some(Format::Ntfy),
            "slack" => Some(Format::Slack),
            _ => {
                refuse("format", "Expected \"json\", \"ntfy\" or \"slack\". Discord and Mattermost take \"slack\".".to_owned());
                None
            }
        });
        let [url, token, heartbeat_url] = [&self.url, &self.token, &self.heartbeat_url]
            .map(|given| given.optional(|secret| Some(secret.clone())));
        let url = url?;
        let format =
            format?.unwrap_or_else(|| Format::of_host(url.as_ref().map_or("", Secret::expose)));
        (issues.len() == before).then_some(Receiver {
            url,
            format,
            token: token?,
            heartbeat_url: heartbeat_url?,
        })
    }
}
