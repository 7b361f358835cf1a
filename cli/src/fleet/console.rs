//! `homelabctl console`: the keys of the console, its root certificate, and the audit trail.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};
use std::path::Path;
use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use clap::{Args, Subcommand};
use domain_fleet::store::access::{Access, Invitation, Role, default_lifetime};
use domain_fleet::store::audit::AuditEntry;
use domain_spec::agent::console::ConsoleSettings;
use domain_spec::value::moment::Moment;
use domain_spec::value::{duration, name};
use incus::Fingerprint;
use qrcode::QrCode;
use qrcode::render::unicode::Dense1x2;
use reconcile::cluster::Cluster;
use reconcile::console::{self, certificates, keys};
use reconcile::{clock, context, store};
use serde_json::json;

use super::connection::Connection;
use super::{Result, text};
use crate::output;

const ROOT_FILE: &str = "console-root.crt";

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Print a link and a QR code with which one browser gets a key
    ///
    /// The link works once, for ten minutes. The command also saves the console's root certificate as console-root.crt.
    Link(Link),
    /// List the keys
    List(Listing),
    /// End a key, or a link that is still unused
    ///
    /// The key can start no action from now on. Its pages, logs and commands end within 30 seconds.
    Revoke {
        /// The name of the key
        name: String,
        #[command(flatten)]
        connection: Connection,
    },
    /// Save the console's root certificate as console-root.crt
    Root {
        #[command(flatten)]
        connection: Connection,
    },
    /// List the last 200 actions of the console and of homelabctl
    Audit(Listing),
}

#[derive(Args)]
pub(crate) struct Link {
    /// A name for the key, such as phone. The audit trail shows it
    name: String,
    /// What the key may do besides `view`, separated by commas
    #[arg(long, value_name = "ROLES", value_delimiter = ',', default_value = "view",
          value_parser = PossibleValuesParser::new(Role::ALL.map(Role::as_str)).try_map(role))]
    role: Vec<Role>,
    /// How long the key lasts, such as 90d [default: 365d, or 30d with the role exec]
    #[arg(long = "for", value_name = "TIME", value_parser = duration::parse)]
    time: Option<Duration>,
    /// The console's address in the link, such as https://console.example.org [default: that of a member]
    #[arg(long, value_name = "URL", value_parser = url)]
    url: Option<String>,
    /// Print only the key, and no link: for Prometheus or a password manager
    #[arg(long, conflicts_with = "url")]
    print_key: bool,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Args)]
pub(crate) struct Listing {
    /// Print a JSON list
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

fn role(text: String) -> Result<Role, &'static str> {
    let found = Role::ALL.into_iter().find(|role| role.as_str() == text);
    found.ok_or("expected a role")
}

fn url(text: &str) -> Result<String, &'static str> {
    let is_valid = text.starts_with("https://") && !text.contains(['#', '@']);
    let url = is_valid.then(|| text.trim_end_matches('/').to_owned());
    url.ok_or("expected an address that begins with https://")
}

pub(super) async fn run(command: Command) -> Result<String> {
    match command {
        Command::Link(args) => link(args).await,
        Command::List(args) => list(args).await,
        Command::Audit(args) => audit(args).await,
        Command::Root { connection } => {
            let cluster = connection.cluster()?;
            let fingerprint = save_root(&cluster, &settings(&cluster).await?).await?;
            Ok(format!("Saved {ROOT_FILE}. Its SHA-256 is {fingerprint}."))
        }
        Command::Revoke { name, connection } => {
            check_name(&name)?;
            if keys::revoke(&connection.cluster()?, &name).await? {
                return Ok(format!(
                    "The key {name} is revoked. It can start no action, and may still read for up to 30 seconds."
                ));
            }
            Err(
                format!("the console has no key {name}. `homelabctl console list` lists the keys")
                    .into(),
            )
        }
    }
}

fn check_name(text: &str) -> Result<()> {
    let proposal = name::suggest(text).unwrap_or_else(|| "phone".to_owned());
    Ok(name::check_name(text)
        .map_err(|error| format!("the name {text:?} {error}. Use one such as {proposal}"))?)
}

async fn settings(cluster: &Cluster) -> Result<ConsoleSettings> {
    let fleet = store::read_fleet(cluster).await?;
    let settings = fleet.agent_settings().and_then(|one| one.console.clone());
    Ok(settings.ok_or(
        "the fleet has no console. Set `console = {}` on the agent app, and run `tofu apply`",
    )?)
}

async fn link(args: Link) -> Result<String> {
    let (cluster, name) = (args.connection.cluster()?, &args.name);
    check_name(name)?;
    let (settings, roles) = (settings(&cluster).await?, BTreeSet::from_iter(args.role));
    if roles.contains(&Role::Exec) && !settings.exec {
        return Err("the console runs no commands. Set `console.exec = true` on the agent app, and run `tofu apply` first".into());
    }
    let fingerprint = save_root(&cluster, &settings).await?;
    let url = match args.url {
        Some(url) => url,
        None if args.print_key => String::new(),
        None => {
            let addresses = console::addresses(&cluster).await?;
            let (_, address) = (addresses.first())
                .ok_or("no member has a known address. Pass the console's address with --url")?;
            format!("https://{address}:{}", settings.port)
        }
    };
    let lifetime = args.time.unwrap_or_else(|| default_lifetime(&roles));
    let access = Access {
        hash: String::new(),
        roles,
        by: context::person(),
        expires: clock::now().plus(lifetime),
    };
    let roles = access.describe_roles();
    let code = keys::invite(&cluster, name, access).await?;
    if args.print_key {
        let key = keys::redeem(&cluster, &code).await?;
        return Ok(
            key.ok_or("another command has changed this key meanwhile. Run the command again")?
        );
    }
    let link = format!("{url}/#invite={code}");
    let (minutes, lifetime) = (
        Invitation::LIFETIME.as_secs() / 60,
        duration::format(lifetime),
    );
    let steps = text::wrap([
        format!(
            "1. Import {ROOT_FILE} as a root certificate on the device, unless the link leads to your proxy. Don't click through a certificate warning. Its SHA-256 is {fingerprint}."
        ),
        format!(
            "2. Open this link there within {minutes} minutes. It works once, and gives the key {name} the roles {roles} for {lifetime}."
        ),
    ]);
    Ok(format!("{steps}\n\n{link}{}", qr_code(&link)?))
}

/// Never replaces the root of another fleet.
async fn save_root(cluster: &Cluster, settings: &ConsoleSettings) -> Result<Fingerprint> {
    let root = certificates::authority(cluster, &settings.hosts).await?;
    let (path, fingerprint) = (
        Path::new(ROOT_FILE),
        Fingerprint::of_pem(&root.certificate)?,
    );
    if !path.exists() {
        std::fs::write(path, &root.certificate)
            .map_err(|error| format!("can't write {ROOT_FILE} into this folder: {error}"))?;
    }
    if !Fingerprint::of_pem(&crate::project::read_text(path)?).is_ok_and(|one| one == fingerprint) {
        return Err(format!("{ROOT_FILE} in this folder has another certificate. Delete or rename it, and run the command again").into());
    }
    Ok(fingerprint)
}

/// Returns nothing for a pipe or a file.
fn qr_code(link: &str) -> Result<String> {
    if !io::stdout().is_terminal() {
        return Ok(String::new());
    }
    // Most terminals are dark, and a camera also reads the inverse.
    let code = QrCode::new(link)?;
    let mut renderer = code.render::<Dense1x2>();
    let picture = renderer
        .dark_color(Dense1x2::Light)
        .light_color(Dense1x2::Dark)
        .build();
    Ok(format!("\n\n{picture}"))
}

fn second(moment: Moment) -> String {
    clock::rfc3339(Moment(moment.0 / 1000 * 1000))
}

async fn list(args: Listing) -> Result<String> {
    let fleet = store::read_fleet(&args.connection.cluster()?).await?;
    let keys = fleet.console_keys.iter();
    if args.json {
        let object = |(name, access): (&String, &Access)| json!({ "name": name, "roles": access.roles, "expires": second(access.expires), "by": access.by });
        return Ok(output::json(&Vec::from_iter(keys.map(object)))?);
    }
    if fleet.console_keys.is_empty() {
        return Ok(
            "The console has no key. A link of `homelabctl console link NAME` becomes one when a browser opens it.".to_owned(),
        );
    }
    let row = |(name, access): (&String, &Access)| {
        let expires = (clock::now() < access.expires).then(|| second(access.expires));
        [
            name.clone(),
            access.describe_roles(),
            expires.unwrap_or_else(|| "expired".to_owned()),
            access.by.clone(),
        ]
    };
    let head = ["KEY", "ROLES", "EXPIRES", "CREATED BY"].map(str::to_owned);
    Ok(text::table(
        [head].into_iter().chain(keys.map(row)).collect(),
    ))
}

async fn audit(args: Listing) -> Result<String> {
    let entries = store::audit::read(&args.connection.cluster()?)
        .await?
        .unwrap_or_default();
    if args.json {
        let object = |one: &AuditEntry| json!({ "time": second(one.at), "by": one.by, "console": one.console, "action": one.action, "command": one.command, "outcome": one.outcome });
        return Ok(output::json(&Vec::from_iter(entries.iter().map(object)))?);
    }
    if entries.is_empty() {
        return Ok(
            "The audit trail is empty. It begins with the first `homelabctl console link`."
                .to_owned(),
        );
    }
    let row = |one: &AuditEntry| {
        let command = one.command.as_ref().map(|line| format!(" -- {line}"));
        [
            second(one.at),
            one.by.clone(),
            (one.console.as_ref()).map_or_else(
                || "homelabctl".to_owned(),
                |member| format!("console of {member}"),
            ),
            one.outcome_word().to_owned(),
            one.action.clone() + &command.unwrap_or_default(),
        ]
    };
    let head = ["TIME", "BY", "THROUGH", "OUTCOME", "ACTION"].map(str::to_owned);
    Ok(text::table(
        [head].into_iter().chain(entries.iter().map(row)).collect(),
    ))
}
