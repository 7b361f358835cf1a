//! Finds the secrets in URLs: passwords, tokens in the place of a user, and the paths of webhooks.

use std::ops::Range;

/// With these schemes, a login without a password is the name of a user.
const USER_SCHEMES: [&str; 14] = [
    "amqp", "docker", "ftp", "imap", "ldap", "mariadb", "mongodb", "mqtt", "mysql", "postgres",
    "rsync", "sftp", "smtp", "ssh",
];

/// The rest of a URL is a secret after one of these. The schemes are those of Apprise and Shoutrrr.
const TOKEN_PREFIXES: [&str; 18] = [
    "discord://",
    "gotify://",
    "gotifys://",
    "pbul://",
    "pover://",
    "pushbullet://",
    "pushover://",
    "slack://",
    "teams://",
    "telegram://",
    "tgram://",
    "/api/push/",
    "/api/webhook/",
    "/api/webhooks/",
    "api.telegram.org/bot",
    "hc-ping.com/",
    "hooks.slack.com/",
    "webhook.office.com/",
];

/// Returns the places of the secrets in a word, which may list several URLs.
pub(super) fn find(word: &str) -> impl Iterator<Item = Range<usize>> {
    let mut next = 0;
    let tokens = word
        .split([',', ';', '"', '\'', '\\'])
        .filter_map(move |url| {
            let start = next;
            next += url.len() + 1;
            token(url).map(|range| start + range.start..start + range.end)
        });
    tokens.chain(password(word))
}

pub(super) fn is_only_a_host(url: &str) -> bool {
    let rest = url.strip_prefix("https://").or(url.strip_prefix("http://"));
    rest.is_some_and(|rest| !rest.trim_end_matches('/').contains(['/', '?', '@']))
}

fn token(url: &str) -> Option<Range<usize>> {
    let (before, rest) = url.split_once("://")?;
    if let Some(start) = TOKEN_PREFIXES
        .iter()
        .find_map(|prefix| Some(url.find(prefix)? + prefix.len()))
    {
        return Some(start..url.len());
    }
    let (login, _) = rest.split_once('@')?;
    let scheme = before.rsplit('=').next()?;
    let is_user = USER_SCHEMES.iter().any(|known| scheme.contains(known));
    let start = url.len() - rest.len();
    (!is_user && !login.contains([':', '/', '?'])).then(|| start..start + login.len())
}

/// Finds the password in `scheme://user:password@host`, and in Go's `user:password@tcp(host)`.
fn password(word: &str) -> Option<Range<usize>> {
    let start = word
        .find("://")
        .map(|at| at + 3)
        .or(word.contains("@tcp(").then_some(0))?;
    let login = &word[start..start + word[start..].rfind('@')?];
    let (user, password) = login.split_once(':')?;
    // In `host:8080/path?mail=a@b`, the colon comes before a port.
    let is_port = password
        .split_once(['/', '?'])
        .is_some_and(|(port, _)| port.parse::<u16>().is_ok());
    (!user.contains('/') && !is_port).then(|| start + user.len() + 1..start + login.len())
}
