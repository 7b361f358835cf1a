//! Validates the attributes `nfs`, `smb` and `owner` of a mount. They describe a share: a folder on an NFS or SMB
//! server.

mod fields;

use serde::Deserialize;

use super::parse::{at, parsed};
use super::{Declared, DeclaredMount, file};
use crate::app::Owner;
use crate::app::share::{Protocol, Share, password};
use crate::value::given::Given;
use crate::value::issue::Issue;

/// The attribute `nfs` or `smb` of a mount or a backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredShare {
    pub server: Given<String>,
    /// The attribute `export` for NFS, or `share` for SMB.
    #[serde(rename = "export", alias = "share")]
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
        let path = at("mounts", self.name, self.protocol.attribute());
        let read = share.read(self.protocol, path, self.issues);
        let owner = self.owner(&mount.owner);
        share.password_secret.optional(|name| self.secret(name))?;
        Some(Share {
            owner: owner?,
            ..read?
        })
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

    fn secret(&mut self, name: &str) -> Option<String> {
        let mut multiline = self.declared.multiline_secrets.iter();
        let issue = if file::lacks_secret(self.declared, name) {
            password::missing(self.name)
        } else if multiline.any(|(_, secret)| secret == name) {
            password::unusable(self.name, name, password::LINE_BREAK)
        } else {
            return Some(name.to_owned());
        };
        self.issues.push(issue);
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
