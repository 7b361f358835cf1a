//! Converts named volumes on NFS or SMB to entries of `mounts`.

mod address;
mod options;

use std::collections::HashMap;
use std::rc::Rc;

use super::parse::Mount;
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::label::host_label;
use crate::compose::settings::clean_path;
use crate::compose::text::Text;
use crate::compose::variables::VariableKind;
use crate::hcl::{Expr, Object, identifier};
use crate::report::{Location, Result};
use crate::yaml::Node;
use options::MountOptions;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Protocol {
    Nfs,
    Smb,
}

/// A folder of a NAS.
#[derive(Clone)]
pub(super) struct Share {
    /// The name of the volume.
    name: String,
    protocol: Protocol,
    server: Text,
    /// The export, or the share with its subfolders.
    folder: Text,
    options: Rc<MountOptions>,
}

/// The shares of a project, by the names of their volumes. An error counts only if a service mounts the volume.
pub(in crate::compose) struct Shares(HashMap<String, Result<Share>>);

impl Shares {
    /// Reads the top-level `volumes`, and marks each password as a secret.
    pub(in crate::compose) fn read(volumes: Option<&Node>, context: &mut Context<'_>) -> Self {
        let declared = volumes.and_then(|node| node.entries().ok());
        let share = |(name, volume): &(Rc<str>, Node)| {
            let settings = volume.get("driver_opts")?;
            let r#type = context.value(settings.get("type")?).ok()?;
            let (protocol, version) = match r#type.as_str() {
                "nfs" => (Protocol::Nfs, None),
                "nfs4" => (Protocol::Nfs, Some("4")),
                "cifs" => (Protocol::Smb, None),
                "smb3" => (Protocol::Smb, Some("3")),
                _ => return None,
            };
            let share = Share::read(name, protocol, version, settings, context);
            Some((name.to_string(), share))
        };
        Self(declared.into_iter().flatten().filter_map(share).collect())
    }

    pub(super) fn get(&self, name: &str) -> Option<Result<Share>> {
        self.0.get(name).cloned()
    }
}

impl Share {
    /// `version` is the one that the `type` implies.
    fn read(
        name: &str,
        protocol: Protocol,
        version: Option<&str>,
        settings: &Node,
        context: &mut Context<'_>,
    ) -> Result<Self> {
        let options = MountOptions::read(name, protocol, version, settings, context)?;
        let device = settings.get("device").ok_or_else(|| {
            settings.error("The share has no `device`. Add one such as `:/export` for NFS, or `//nas/share` for SMB.")
        })?;
        let text = context.text(device)?;
        let (host, folder) = address::split(&text, protocol).map_err(|hint| device.error(hint))?;
        // The kernel connects to `addr`, whatever `device` says.
        let server = options.address.clone().or(host).ok_or_else(|| {
            settings.error("The share has no server. Add `addr=` with its name to `o`.")
        })?;
        Ok(Self {
            name: name.to_owned(),
            protocol,
            server: address::without_brackets(&server),
            folder,
            options: Rc::new(options),
        })
    }

    /// Returns the share for a `subpath` of the volume.
    pub(super) fn below(mut self, subpath: &Text) -> Self {
        self.folder = clean_path(&Text::join([&self.folder, subpath], "/"));
        self
    }

    /// Adds the share to the `mounts` of an app.
    pub(super) fn add(
        &self,
        app: &mut App<'_>,
        mount: &Mount,
        context: &mut Context<'_>,
    ) -> Result<()> {
        let (options, location) = (&self.options, &self.options.location);
        options.report(&mut context.report);
        let (kind, folder) = match self.protocol {
            Protocol::Nfs => ("nfs", "export"),
            Protocol::Smb => ("smb", "share"),
        };
        let mut remote = Object::default()
            .with("server", context.public(&self.server, location)?)
            .with(folder, context.public(&self.folder, location)?);
        if options.needs_login {
            self.log_in(app, &mut remote, context)?;
        }
        for (key, value) in [("domain", &options.domain), ("version", &options.version)] {
            if let Some(value) = value {
                remote.set(key, context.public(value, location)?);
            }
        }
        if !options.has_server_inodes {
            remote.set("server_inodes", false);
        }
        let mut entry = Object::default().with("path", mount.target.as_str());
        if mount.is_read_only || options.is_read_only {
            entry.set("read_only", true);
        }
        if let Some(owner) = self.owner(app, &mount.location, context)? {
            entry.set("owner", owner);
        }
        entry.set(kind, remote).origin(location);
        let name = app
            .device_names
            .claim(&host_label(&self.name, "share"), '-');
        app.body
            .child("mounts")
            .set(&name, entry)
            .origin(&mount.location);
        context.report.todo(&mount.location, "The app's member mounts this share. Let each member that may run the app reach it on the NAS.");
        Ok(())
    }

    /// Writes the login. The user sets the parts that the options lack, such as those in a file of `credentials`.
    fn log_in(&self, app: &mut App<'_>, smb: &mut Object, context: &mut Context<'_>) -> Result<()> {
        let (options, location) = (&self.options, &self.options.location);
        let username = match &options.username {
            Some(username) => context.public(username, location)?,
            None => context.variables.ask(
                &format!("{}_username", self.name),
                VariableKind::Required(format!("It is the user of the share {}.", self.name)),
                location,
            ),
        };
        let name = password_name(&self.name);
        let password = match &options.password {
            Some(password) => password.clone(),
            None => context.variables.input(&name, None, location),
        };
        let key = app.secret_names.claim(&name, '_');
        app.secrets().set(&key, context.variables.expr(&password));
        smb.set("username", username);
        smb.set("password_secret", key);
        Ok(())
    }

    /// Returns the numeric user for whom the share is mounted: that of its options, or else that of the service.
    fn owner(
        &self,
        app: &App<'_>,
        location: &Location,
        context: &mut Context<'_>,
    ) -> Result<Option<Expr>> {
        let options = &self.options;
        let Some((user, group)) = options
            .user
            .clone()
            .map(|user| (user, None))
            .or_else(|| numeric_user(app, context))
        else {
            context.report.todo(location, "The file names no numeric user for this share. Set `owner` in its mount to the user of the app, or let the NAS give all users access.");
            return Ok(None);
        };
        let group = options.group.clone().or(group).unwrap_or(user.clone());
        let is_root = |id: &Text| id.as_str().parse() == Ok(0_u32);
        if self.protocol == Protocol::Nfs && (is_root(&user) || is_root(&group)) {
            context.report.warn(location, "The app gets no rights of the user or the group 0 on an NFS share. Run it as another user and set `owner` in its mount, or let the NAS map all users to one (`all_squash`).");
            return Ok(None);
        }
        let owner = Text::join([&user, &group], ":");
        context.public(&owner, location).map(Some)
    }
}

/// Returns the user and the group of `user`, or of PUID and PGID, to which many images switch.
fn numeric_user(app: &App<'_>, context: &mut Context<'_>) -> Option<(Text, Option<Text>)> {
    let user = app
        .node
        .get("user")
        .and_then(|node| context.text(node).ok());
    let variable = |name| app.environment.get(name).cloned();
    let (user, group) = match variable("PUID").filter(options::is_number) {
        Some(user) => (user, variable("PGID")),
        None => {
            let user = user?;
            user.split_once(':')
                .map_or((user, None), |(user, group)| (user, Some(group)))
        }
    };
    options::is_number(&user).then(|| (user, group.filter(options::is_number)))
}

fn password_name(volume: &str) -> String {
    format!("{}_PASSWORD", identifier(volume).to_uppercase())
}
