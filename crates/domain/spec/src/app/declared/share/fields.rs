//! Validates the attributes inside `nfs` and `smb`, for mounts and for backups.

use std::net::IpAddr;

use super::DeclaredShare;
use crate::app::declared::is_host_name;
use crate::app::declared::parse::absolute_path;
use crate::app::share::{Login, MAX_VALUE, Protocol, Share};
use crate::value::issue::{Issue, Step};

impl DeclaredShare {
    /// Validates the share, and reports issues under the attribute path `path`. The result has no owner. The caller
    /// must check that the password's secret exists.
    pub(crate) fn read(
        &self,
        protocol: Protocol,
        path: Vec<Step>,
        issues: &mut Vec<Issue>,
    ) -> Option<Share> {
        Fields {
            protocol,
            path,
            issues,
        }
        .read(self)
    }
}

struct Fields<'a> {
    protocol: Protocol,
    path: Vec<Step>,
    issues: &'a mut Vec<Issue>,
}

impl Fields<'_> {
    fn read(mut self, share: &DeclaredShare) -> Option<Share> {
        let server = share.server.known().and_then(|text| self.server(text));
        let folder = share.folder.known().and_then(|text| self.folder(text));
        let version = share.version.optional(|text| self.version(text));
        let login = self.login(share);
        let share = Share {
            protocol: self.protocol,
            server: server?,
            folder: folder?,
            version: version?,
            owner: None,
            login: login?,
            ignores_server_inodes: share.server_inodes.optional(|flag| Some(*flag))? == Some(false),
        };
        if share.to_string().len() > MAX_VALUE {
            let detail = format!(
                "Linux allows {MAX_VALUE} bytes for the server and the folder together. Mount a folder further up."
            );
            return self.refuse(
                self.folder_attribute(),
                "The path of a share is too long",
                detail,
            );
        }
        Some(share)
    }

    fn server(&mut self, text: &str) -> Option<String> {
        if text.parse::<IpAddr>().is_ok() || is_host_name(&text.to_ascii_lowercase()) {
            return Some(text.to_owned());
        }
        let detail = format!(
            "It is {text:?}. Expected a host name or an IP address without a port, such as \"nas.lan\" or \"192.168.1.5\"."
        );
        self.refuse("server", "The server of a share is not valid", detail)
    }

    fn folder(&mut self, text: &str) -> Option<String> {
        let is_name = |name: &str| !matches!(name, "" | "." | "..");
        let is_odd = |letter: char| letter.is_control() || letter == '\\';
        match self.protocol {
            Protocol::Nfs if text == "/" => Some(text.to_owned()),
            Protocol::Nfs => absolute_path(text, self.at("export"), self.issues),
            Protocol::Smb if text.split('/').all(is_name) && !text.contains(is_odd) => {
                Some(text.to_owned())
            }
            Protocol::Smb => {
                let detail = format!(
                    "It is {text:?}. Expected a name such as \"scans\", or a folder in it such as \"scans/inbox\", without backslashes and without a slash at either end."
                );
                self.refuse("share", "The name of a share is not valid", detail)
            }
        }
    }

    fn version(&mut self, text: &str) -> Option<String> {
        let versions = self.protocol.versions();
        if versions.contains(&text) {
            return Some(text.to_owned());
        }
        let detail = format!(
            "It is {text:?}. Expected one of {versions:?}. Without `version`, the member takes the newest that the server has."
        );
        self.refuse("version", "The version of a share is not valid", detail)
    }

    fn login(&mut self, share: &DeclaredShare) -> Option<Option<Login>> {
        let username = share
            .username
            .optional(|text| self.account("username", text));
        let domain = share.domain.optional(|text| self.account("domain", text));
        let password_secret = share.password_secret.optional(|name| Some(name.clone()));
        let needs_username = [&share.password_secret, &share.domain];
        if !share.username.is_set() && needs_username.iter().any(|one| one.known().is_some()) {
            let detail = "`password_secret` and `domain` belong to an account. Set `username`, or remove them to connect as a guest.";
            return self.refuse("username", "A share has no user name", detail);
        }
        let (password_secret, domain) = (password_secret?, domain?);
        Some(username?.map(|username| Login {
            username,
            password_secret,
            domain,
        }))
    }

    /// Reads a user name or a domain. Refuses the characters that would end an option of `mount`, which SMB doesn't
    /// allow anyway.
    fn account(&mut self, attribute: &'static str, text: &str) -> Option<String> {
        let is_odd = |letter: char| letter.is_control() || ",\"\\/".contains(letter);
        if (1..=MAX_VALUE).contains(&text.len()) && !text.contains(is_odd) {
            return Some(text.to_owned());
        }
        let detail = format!(
            "It is {text:?}. Expected a name without commas, double quotes and slashes. Write `HOME\\scan` as `username = \"scan\"` and `domain = \"HOME\"`."
        );
        self.refuse(
            attribute,
            &format!("The `{attribute}` of a share is not valid"),
            detail,
        )
    }

    fn folder_attribute(&self) -> &'static str {
        match self.protocol {
            Protocol::Nfs => "export",
            Protocol::Smb => "share",
        }
    }

    fn at(&self, attribute: &'static str) -> Vec<Step> {
        let mut path = self.path.clone();
        path.push(Step::Attribute(attribute));
        path
    }

    fn refuse<T>(
        &mut self,
        attribute: &'static str,
        summary: &str,
        detail: impl Into<String>,
    ) -> Option<T> {
        self.issues
            .push(Issue::new(self.at(attribute), summary, detail));
        None
    }
}
