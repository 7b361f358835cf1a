//! Reads the mount options of a share, which are in `driver_opts.o`.

use std::collections::BTreeSet;

use super::{Protocol, password_name};
use crate::compose::context::Context;
use crate::compose::text::{HIDDEN, Piece, Text};
use crate::report::{Diagnostic, Location, Report, Result};
use crate::yaml::Node;

const NFS_VERSIONS: [&str; 5] = ["3", "4", "4.0", "4.1", "4.2"];

const SMB_VERSIONS: [&str; 6] = ["2.0", "2.1", "3", "3.0", "3.02", "3.1.1"];

/// The options that change nothing for an app.
const UNNEEDED: &str = "_netdev auto defaults nofail rw";

/// The options that the report may name. Any other word could be the rest of a password with a comma.
const WELL_KNOWN: &str = "ac acl actimeo async atime bg cache cifsacl clientaddr dir_mode exec fg file_mode forcegid \
    forceuid fsc gid hard intr iocharset local_lock lock lookupcache mapchars mfsymlinks mountport mountproto \
    nconnect noac noacl noatime nobrl nocto nodev nodfs nodiratime noexec nointr nolock noperm noresvport \
    noserverino nosharesock nosuid nounix port proto relatime resvport retrans retry rsize sec serverino soft \
    softerr sync tcp timeo udp uid wsize";

const UNKNOWN_OPTION: &str = "The share has an option that the converter doesn't know, and leaves out. The report doesn't show it, because it may be a part of a password.";

pub(super) struct MountOptions {
    pub(super) address: Option<Text>,
    pub(super) version: Option<Text>,
    pub(super) is_read_only: bool,
    pub(super) needs_login: bool,
    pub(super) has_server_inodes: bool,
    pub(super) username: Option<Text>,
    /// It has only secret variables.
    pub(super) password: Option<Text>,
    pub(super) domain: Option<Text>,
    pub(super) user: Option<Text>,
    pub(super) group: Option<Text>,
    pub(super) location: Location,
    dropped: BTreeSet<&'static str>,
    warnings: BTreeSet<&'static str>,
}

impl MountOptions {
    /// `settings` is the `driver_opts` of the volume `name`, and `version` the default of its type.
    pub(super) fn read(
        name: &str,
        protocol: Protocol,
        version: Option<&str>,
        settings: &Node,
        context: &mut Context<'_>,
    ) -> Result<Self> {
        let node = settings.get("o");
        let list = node.map(|node| context.text(node)).transpose()?;
        let mut options = Self {
            address: None,
            version: version.map(Text::from),
            is_read_only: false,
            needs_login: false,
            has_server_inodes: true,
            username: None,
            password: None,
            domain: None,
            user: None,
            group: None,
            location: node.unwrap_or(settings).location.clone(),
            dropped: BTreeSet::new(),
            warnings: BTreeSet::new(),
        };
        let (mut is_guest, mut minor) = (false, None);
        for option in split(&list.unwrap_or_default(), context) {
            let (key, value) = option.split_once('=').unwrap_or((option, Text::default()));
            match (key.as_str().trim(), protocol, value.as_str()) {
                ("guest", Protocol::Smb, _) | ("sec", Protocol::Smb, "none") => is_guest = true,
                ("minorversion", Protocol::Nfs, _) => minor = Some(value),
                (key, ..) => options.set(key, value, protocol)?,
            }
        }
        if let Some(minor) = minor {
            options.version = Some(Text::join([&"4".into(), &minor], "."));
        }
        options.check_version(protocol)?;
        options.finish_login(name, is_guest, context);
        Ok(options)
    }

    fn set(&mut self, key: &str, value: Text, protocol: Protocol) -> Result<()> {
        let is_smb = protocol == Protocol::Smb;
        let filled = Some(value.clone()).filter(|value| !value.as_str().is_empty());
        match key {
            "addr" | "ip" => self.address = filled,
            "vers" | "nfsvers" => self.version = filled.or(self.version.take()),
            "ro" => self.is_read_only = true,
            "uid" if is_number(&value) => self.user = filled,
            "gid" if is_number(&value) => self.group = filled,
            "username" | "user" if is_smb => self.username = filled,
            "password" | "pass" if is_smb => self.password = Some(value),
            "domain" | "dom" | "workgroup" if is_smb => self.domain = filled,
            "serverino" | "noserverino" if is_smb => self.has_server_inodes = key == "serverino",
            "credentials" | "cred" if is_smb => {
                self.needs_login = true;
                self.warnings.insert("The converter doesn't read the file of `credentials`. Set the variables for its user and its password, and add its `domain` to the mount.");
            }
            "sec" if value.as_str().starts_with("krb5") => {
                return Err(self.error("The share needs Kerberos, which `mounts` lacks. Mount it on the members, and write its folder in the service."));
            }
            "seal" | "xprtsec" => {
                self.warnings.insert("The option that encrypts this share is left out, so its data may cross the LAN in plain text.");
            }
            _ if key.contains(HIDDEN) => {
                return Err(self.error("A variable that is unset or secret stands for whole options of the share. Write their names here, as in `password=${NAS_PASSWORD}`."));
            }
            _ if UNNEEDED.split(' ').any(|known| known == key) => {}
            _ => match WELL_KNOWN.split(' ').find(|known| *known == key) {
                Some(known) => self.dropped.extend([known]),
                None => self.warnings.extend([UNKNOWN_OPTION]),
            },
        }
        Ok(())
    }

    /// Gives the version the spelling of the provider.
    fn check_version(&mut self, protocol: Protocol) -> Result<()> {
        let supported: &[&str] = match protocol {
            Protocol::Nfs => &NFS_VERSIONS,
            Protocol::Smb => &SMB_VERSIONS,
        };
        match (self.version.as_ref().and_then(Text::known), protocol) {
            (Some("default"), Protocol::Smb) => self.version = None,
            (Some("3.11"), Protocol::Smb) => self.version = Some("3.1.1".into()),
            (Some("3.0.2"), Protocol::Smb) => self.version = Some("3.02".into()),
            (Some(version), _) if !supported.contains(&version) => {
                return Err(self.error(&format!(
                    "`mounts` lacks this version of the protocol. Set `vers` to one of these: {}.",
                    supported.join(", ")
                )));
            }
            _ => {}
        }
        Ok(())
    }

    /// Decides whether the share needs a login, and hides its password.
    fn finish_login(&mut self, volume: &str, is_guest: bool, context: &mut Context<'_>) {
        // mount.cifs also takes `DOMAIN/user%password`.
        if let Some((user, password)) = self.username.as_ref().and_then(|all| all.split_once('%')) {
            self.username = Some(user);
            self.password.get_or_insert(password);
        }
        let both = self.username.as_ref();
        if let Some((domain, user)) =
            both.and_then(|both| both.split_once('/').or_else(|| both.split_once('\\')))
        {
            self.username = Some(user);
            self.domain.get_or_insert(domain);
        }
        let password = self.password.take();
        let password = password.filter(|text| !text.as_str().is_empty());
        let has_user = self
            .username
            .as_ref()
            .is_some_and(|user| !user.as_str().eq_ignore_ascii_case("guest"));
        self.needs_login = !is_guest && (self.needs_login || has_user || password.is_some());
        self.password = password.map(|mut password| {
            if password.as_str().contains(",,") {
                self.warnings.insert("The password has a doubled comma, which stands for one. Write one comma in its variable.");
            }
            // The literal text around a hidden variable is a part of the secret, too.
            if password.known().is_none() && password.pieces().len() > 1 {
                password = context.variables.describe(&password).as_str().into();
            }
            context
                .variables
                .conceal(&password, &password_name(volume), &self.location)
        });
    }

    /// Says what the mount loses.
    pub(super) fn report(&self, report: &mut Report) {
        if !self.dropped.is_empty() {
            let names = Vec::from_iter(self.dropped.iter().copied()).join(", ");
            report.warn(&self.location, format!("These options of the share are left out, because the provider chooses the options of a mount: {names}."));
        }
        for warning in &self.warnings {
            report.warn(&self.location, *warning);
        }
    }

    fn error(&self, message: &str) -> Diagnostic {
        Diagnostic::error(&self.location, message)
    }
}

/// Whether `text` is a number, or a variable without a value.
pub(super) fn is_number(text: &Text) -> bool {
    let is_digit = |letter: char| letter.is_ascii_digit() || letter == HIDDEN;
    !text.as_str().is_empty() && text.as_str().chars().all(is_digit)
}

/// Splits the list at its commas. A password keeps its doubled commas, and those in its variable.
fn split(list: &Text, context: &Context<'_>) -> Vec<Text> {
    let (list, mut options, mut start) = (context.variables.refresh(list), Vec::new(), 0);
    let (text, mut variables, mut offset) = (list.as_str(), Vec::new(), 0);
    for piece in list.pieces() {
        let length = match piece {
            Piece::Literal(literal) => literal.len(),
            Piece::Variable(id) => {
                let length = context.variables.text(id).as_str().len();
                variables.push(offset..offset + length);
                length
            }
        };
        offset += length;
    }
    let is_password = |option: &str| {
        let option = option.trim_start();
        option.starts_with("password=") || option.starts_with("pass=")
    };
    let mut escaped_until = 0;
    for (at, _) in text.match_indices(',') {
        let is_doubled = at < escaped_until || text[at + 1..].starts_with(',');
        let variable = variables.get(variables.partition_point(|range| range.end <= at));
        let is_in_variable = variable.is_some_and(|range| (start + 1..=at).contains(&range.start));
        if !(is_password(&text[start..at]) && (is_doubled || is_in_variable)) {
            options.push(list.slice(start..at));
            start = at + 1;
        } else if !is_in_variable && at >= escaped_until {
            escaped_until = at + 2;
        }
    }
    options.push(list.tail(start));
    options.retain(|option| !option.as_str().trim().is_empty());
    options
}
