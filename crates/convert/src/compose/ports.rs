//! Converts `ports`. Only a port that Docker opens on all addresses of its host goes into `service`.

mod rivals;

use std::collections::HashMap;
use std::net::IpAddr;

use domain_spec::service::MAX_PORTS;

pub(super) use rivals::web_server;

use super::app::App;
use super::context::{Context, last_wins};
use super::text::Text;
use super::variables::VariableKind;
use crate::hcl::{Expr, Object};
use crate::report::{Location, Result};
use crate::yaml::{Fields, Node};

/// An entry of `ports`. `published` and `target` are a port or a range.
pub(super) struct Mapping {
    /// `None` stands for all addresses of the host.
    address: Option<Text>,
    /// `None` stands for a random port.
    pub(super) published: Option<Text>,
    pub(super) target: Text,
    pub(super) is_udp: bool,
    location: Location,
}

pub(super) fn convert(apps: &mut [App<'_>], context: &mut Context<'_>) {
    let mut owners = HashMap::new();
    for app in apps {
        let Some(list) = app.fields.take("ports") else {
            continue;
        };
        let mut mappings = Vec::new();
        context.each(list, |node, context| {
            parse(node, context).map(|mapping| mappings.push(mapping))
        });
        let mut ports = Vec::new();
        for mapping in last_wins(mappings, |mapping| mapping.key(context)) {
            let key = mapping.key(context);
            if let Some(other) = owners.insert(key, app.service) {
                context.report.error(&mapping.location, format!("The service {other} has this port too. Give one of them another published port."));
            }
            let result = add(app, &mapping, &mut ports, context);
            context.report.ok(result);
        }
        // A range may overlap with another entry.
        let ports = last_wins(ports, Expr::to_code);
        if !ports.is_empty() && app.body.get("lan").is_some() {
            app.body
                .child("lan")
                .set("ports", Expr::List(ports))
                .origin(&list.location);
            context.report.warn(&list.location, "The app answers at its own LAN address on the ports of its container, and not at the member's address.");
        } else if !ports.is_empty() {
            app.body
                .child("service")
                .set("ports", Expr::List(ports))
                .origin(&list.location);
            if context.options.running().is_none() {
                context.report.todo(&list.location, "Stop the old container first if it runs on a member. Only one app of the cluster can have a port, unless it has a `service.address`.");
            }
        }
    }
}

impl Mapping {
    /// Identifies the socket on the host.
    fn key(&self, context: &Context<'_>) -> String {
        let parts = [
            self.address.as_ref(),
            self.published.as_ref().or(Some(&self.target)),
        ];
        format!(
            "{:?} {}",
            parts.map(|part| part.map(|text| context.variables.describe_unknown(text))),
            self.is_udp
        )
    }
}

pub(super) fn parse(node: &Node, context: &mut Context<'_>) -> Result<Mapping> {
    let [address, published, target, protocol] = match Fields::of(node) {
        Ok(mut fields) => {
            let parts = ["host_ip", "published", "target", "protocol"]
                .map(|key| fields.take(key).map(|part| context.text(part)).transpose());
            fields.ignore(
                &["name", "mode", "app_protocol"],
                "The name and the mode of a port have no effect.",
                &mut context.report,
            );
            fields.finish(&mut context.report);
            let [address, published, target, protocol] = parts;
            [address?, published?, target?, protocol?]
        }
        Err(_) => split(context.text(node)?),
    };
    let [address, published, target, protocol] = [address, published, target, protocol]
        .map(|part| part.filter(|text| !text.as_str().is_empty()));
    let is_udp = match protocol
        .map(|text| text.as_str().to_ascii_lowercase())
        .as_deref()
    {
        None | Some("tcp") => false,
        Some("udp") => true,
        Some(_) => return Err(node.error("The protocol of a port must be tcp or udp.")),
    };
    let target = target.ok_or_else(|| node.error(MALFORMED))?;
    let ip = |text: &Text| text.as_str().trim_matches(['[', ']']).parse::<IpAddr>();
    let is_bad = |text: &Text| text.known().is_some() && range(text).is_none();
    if is_bad(&target)
        || published.as_ref().is_some_and(is_bad)
        || address
            .as_ref()
            .is_some_and(|text| text.known().is_some() && ip(text).is_err())
    {
        return Err(node.error(MALFORMED));
    }
    if address
        .as_ref()
        .is_some_and(|text| ip(text).is_ok_and(|ip| ip.is_ipv6() && ip.is_unspecified()))
    {
        context.report.warn(&node.location, "A `service` answers only over IPv4, and not over IPv6. Give the app `lan` if it needs IPv6.");
    }
    let address = address.filter(|text| !ip(text).is_ok_and(|ip| ip.is_unspecified()));
    Ok(Mapping {
        address,
        published: published.filter(|text| text.as_str() != "0"),
        target,
        is_udp,
        location: node.location.clone(),
    })
}

const MALFORMED: &str = "Expected a port such as `8080:80`, `127.0.0.1:8080:80` or `53:53/udp`.";

/// Splits `ADDRESS:PUBLISHED:TARGET/PROTOCOL` from the right, because an IPv6 address has colons.
fn split(text: Text) -> [Option<Text>; 4] {
    let (text, protocol) = text
        .rsplit_once('/')
        .map_or((text, None), |(rest, protocol)| (rest, Some(protocol)));
    let Some((rest, target)) = text.rsplit_once(':') else {
        return [None, None, Some(text), protocol];
    };
    let (address, published) = rest
        .rsplit_once(':')
        .map_or((None, rest), |(address, port)| (Some(address), port));
    [address, Some(published), Some(target), protocol]
}

fn range(text: &Text) -> Option<std::ops::RangeInclusive<u16>> {
    let (first, last) = text
        .as_str()
        .split_once('-')
        .unwrap_or((text.as_str(), text.as_str()));
    Some(first.parse().ok()?..=last.parse().ok()?).filter(|range| !range.is_empty())
}

fn add(
    app: &mut App<'_>,
    mapping: &Mapping,
    ports: &mut Vec<Expr>,
    context: &mut Context<'_>,
) -> Result<()> {
    let Mapping {
        address,
        published,
        target,
        is_udp,
        location,
    } = mapping;
    if published.is_none() {
        context.report.guess(location, "Docker opens a random port for this entry. The app gets the port of its container instead.");
    }
    let mut published = published.as_ref().unwrap_or(target).clone();
    let [outside, inside] =
        [&published, target].map(|text| range(text).map_or(1, |range| range.len()));
    if let Some(choice) = range(&published).filter(|_| inside == 1 && outside > 1) {
        context.report.guess(
            location,
            "Docker chooses one port of this range. The app gets the first.",
        );
        published = choice.start().to_string().as_str().into();
    } else if outside != inside {
        return Err(crate::Diagnostic::error(
            location,
            "The two ranges of ports differ in length.",
        ));
    }
    if address.is_some() || ports.len() + inside > MAX_PORTS {
        return add_proxy(app, mapping, &published, context);
    }
    let numbers = |text: &Text| match range(text) {
        Some(range) if inside > 1 => range.map(|port| port.to_string().as_str().into()).collect(),
        _ => vec![text.clone()],
    };
    for (published, target) in numbers(&published).iter().zip(numbers(target)) {
        let suffix = Text::from(if *is_udp { "/udp" } else { "" });
        if app.body.get("lan").is_some() {
            ports.push(context.public(&Text::join([&target, &suffix], ""), location)?);
            continue;
        }
        if published.as_str() == "22" && !is_udp {
            let description = format!(
                "Port 22 of a member is for its own SSH, so {} needs a free IPv4 address of your LAN.",
                app.name
            );
            let address = context.variables.ask(
                &format!("{}_address", app.label),
                VariableKind::Required(description),
                location,
            );
            app.body.child("service").set("address", address);
        } else if let Some(number) = published.known() {
            let protocol = if *is_udp { "udp" } else { "tcp" };
            rivals::claim(app, &format!("{number}/{protocol}"), location, context);
        }
        if published.as_str() == "8443" && !is_udp {
            context.report.warn(location, "Incus usually listens on port 8443, and the plan then refuses it. Publish another port, or give the app a `service.address`.");
        }
        let mut port = Text::join([published, &target], ":");
        port.push(&suffix);
        ports.push(context.public(&port, location)?);
    }
    Ok(())
}

/// Adds a `proxy` device, which listens on one address of the member, and takes ranges of any length.
fn add_proxy(
    app: &mut App<'_>,
    mapping: &Mapping,
    published: &Text,
    context: &mut Context<'_>,
) -> Result<()> {
    let Mapping {
        address,
        target,
        is_udp,
        location,
        ..
    } = mapping;
    let protocol = Text::from(if *is_udp { "udp" } else { "tcp" });
    let mut address = address.clone().unwrap_or_else(|| "0.0.0.0".into());
    let ip = address
        .as_str()
        .trim_matches(['[', ']'])
        .parse::<IpAddr>()
        .ok();
    if let Some(IpAddr::V6(ip)) = ip {
        address = format!("[{ip}]").as_str().into();
    }
    if !ip.is_some_and(|ip| ip.is_loopback() || ip.is_unspecified()) {
        app.bind_to_member(location);
    }
    let listen = context.public(&Text::join([&protocol, &address, published], ":"), location)?;
    let connect = context.public(
        &Text::join([&protocol, &"127.0.0.1".into(), target], ":"),
        location,
    )?;
    let device = Object::default()
        .with("type", "proxy")
        .with("listen", listen)
        .with("connect", connect);
    let note = "The port is open only at the address of the file, on the app's member. The app sees each client as 127.0.0.1.";
    app.device(
        &format!("port-{}", published.known().unwrap_or_default()),
        device,
    )
    .comment(note);
    context.report.warn(location, note);
    Ok(())
}
