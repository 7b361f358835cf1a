//! Validates `nfs`, `smb` and `owner` of a mount.

use std::net::IpAddr;

use super::parse::{absolute_path, at, parsed};
use super::{Declared, DeclaredMount, file, is_host_name};
use crate::app::Owner;
use crate::app::share::{Login, MAX_VALUE, Protocol, Share, password};
use crate::value::given::Given;
use crate::value::issue::{Issue, Step};

/// The attribute `nfs` or `smb` of a mount.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredShare {
    pub server: Given<String>,
    /// The attribute `export` or `share`.
    pub folder: Given<String>,
    pub version: Given<String>,
    pub username: Given<String>,
    pub password_secret: Given<String>,
    pub domain: Given<String>,
    pub server_inodes: Given<bool>,
}

/// Reads the share of one mount.
pub(super) struct Reader<'a> {
    pub(super) declared: &'a Declared,
    /// The name of the mount.
    pub(super) name: &'a str,
    pub(super) protocol: Protocol,
    pub(super) issues: &'a mut Vec<Issue>,
}

impl Reader<'_> {
    pub(super) fn read(mut self, mount: &DeclaredMount, share: &DeclaredShare) -> Option<Share> {
        self.check_app();
        self.check_flags(mount);
        let server = share.server.known().and_then(|text| self.server(text));
        let folder = share.folder.known().and_then(|text| self.folder(text));
        let version = share.version.optional(|text| self.version(text));
        let owner = self.owner(&mount.owner);
        let login = self.login(share);
        let share = Share {
            protocol: self.protocol,
            server: server?,
            folder: folder?,
            version: version?,
            owner: owner?,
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

    fn check_app(&mut self) {
        let at = at("mounts", self.name, self.protocol.attribute());
        if self.declared.is_vm() {
            self.issues.push(Issue::new(
                at,
                "A virtual machine can't have a share",
                "A member mounts shares only into containers. Mount the share from inside the guest instead.",
            ));
        } else if self
            .declared
            .r#type
            .known()
            .is_some_and(|name| name == "agent")
        {
            self.issues.push(Issue::new(
                at,
                "The agent can't have a share",
                "The agent must start while the NAS is off. Remove the mount.",
            ));
        }
    }

    fn check_flags(&mut self, mount: &DeclaredMount) {
        if mount.shift == Given::Known(true) {
            self.issues.push(Issue::new(
                at("mounts", self.name, "shift"),
                "A share can't be shifted",
                "Remove `shift`, and set `owner` to the user of the app, such as \"1000:1000\".",
            ));
        }
        if mount.same_everywhere == Given::Known(false) {
            self.issues.push(Issue::new(
                at("mounts", self.name, "same_everywhere"),
                "A share is the same on all members",
                format!("Remove `same_everywhere`. To keep the {} on one member, set `placement.member`.", self.declared.noun),
            ));
        }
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

    fn owner(&mut self, given: &Given<String>) -> Option<Option<Owner>> {
        let at = at("mounts", self.name, "owner");
        let owner: Option<Owner> = parsed(given, "The owner", at.clone(), self.issues)?;
        let is_root = owner.is_some_and(|owner| owner.uid == 0 || owner.gid == Some(0));
        if is_root && self.protocol == Protocol::Nfs {
            self.issues.push(Issue::new(
                at,
                "The owner of an NFS share can't be root",
                format!("The {0} would get the member's user or group 0. Run the {0} as another user, or remove `owner` and let the NAS map all users to one (`all_squash`).", self.declared.noun),
            ));
            return None;
        }
        Some(owner)
    }

    fn login(&mut self, share: &DeclaredShare) -> Option<Option<Login>> {
        let username = share
            .username
            .optional(|text| self.account("username", text));
        let domain = share.domain.optional(|text| self.account("domain", text));
        let password_secret = share.password_secret.optional(|name| self.secret(name));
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

    /// Reads a user name or a domain. SMB allows none of the characters that would end an option of `mount`.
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

    fn secret(&mut self, name: &str) -> Option<String> {
        let mut multiline = self.declared.multiline_secrets.iter();
        let issue = if file::lacks_secret(self.declared, name) {
            password::missing(self.name, name)
        } else if multiline.any(|(_, secret)| secret == name) {
            password::unusable(self.name, name, password::LINE_BREAK)
        } else {
            return Some(name.to_owned());
        };
        self.issues.push(issue);
        None
    }

    fn folder_attribute(&self) -> &'static str {
        match self.protocol {
            Protocol::Nfs => "export",
            Protocol::Smb => "share",
        }
    }

    fn at(&self, attribute: &'static str) -> Vec<Step> {
        let mut path = at("mounts", self.name, self.protocol.attribute());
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

/// Whether a share has the secret `name` as its password.
pub(super) fn is_password(declared: &Declared, name: &str) -> bool {
    let mounts = declared.mounts.known().into_iter().flatten();
    mounts
        .filter_map(|(_, mount)| mount.known()?.smb.known()?.password_secret.known())
        .any(|secret| secret == name)
}
