//! The units of the household, and their HCL. Each container has a volume and a health check.

use std::net::{Ipv4Addr, SocketAddr};

/// The repository and the tag of the image.
pub(super) const IMAGE: (&str, &str) = ("logbook", "v1");

/// The largest household. Its addresses end below those of the lab's servers.
pub(crate) const MOST_UNITS: usize = 99;

/// The name and the check of each app that a stack can have behind its first one.
const BEHIND: [(&str, &str); 2] = [
    (
        "db",
        r#"exec = { command = ["wget", "-qO/dev/null", "http://127.0.0.1/healthz"] }"#,
    ),
    ("cache", "tcp = { port = 80 }"),
];

/// A single app, or a stack whose first app passes each write on to the others.
#[derive(Debug)]
pub(crate) struct Unit {
    /// The name of the first app, and of the stack.
    pub(crate) name: String,
    number: u8,
    containers: usize,
    /// The interval of its standby copies.
    copy_minutes: usize,
}

/// Returns a unit for each number of containers, from 1 to 3.
pub(crate) fn units(sizes: impl IntoIterator<Item = usize>, copy_minutes: usize) -> Vec<Unit> {
    let unit = |(containers, number)| Unit {
        name: format!("u{number:02}"),
        number,
        containers,
        copy_minutes,
    };
    sizes.into_iter().zip(1..).map(unit).collect()
}

/// Returns `count` units. A third of them each has three containers, two, and one.
pub(crate) fn mixed(count: usize, copy_minutes: usize) -> Vec<Unit> {
    units((0..count).map(|index| 3 - index * 3 / count), copy_minutes)
}

pub(super) fn hcl(units: &[Unit], registry: &str) -> String {
    let image = format!("{registry}/{}:{}", IMAGE.0, IMAGE.1);
    let network = "resource \"homelab_private_network\" \"home\" { name = \"home\" }\n";
    network.to_owned() + &String::from_iter(units.iter().map(|unit| unit.hcl(&image)))
}

impl Unit {
    pub(super) fn address(&self) -> SocketAddr {
        (Ipv4Addr::new(10, 99, 0, 100 + self.number), 80).into()
    }

    pub(crate) fn apps(&self) -> Vec<String> {
        let behind = self.behind().map(|(app, _)| app);
        [self.name.clone()].into_iter().chain(behind).collect()
    }

    /// Returns the unit's part in the names of its records.
    pub(super) fn key(&self) -> String {
        let kind = if self.containers > 1 { "stack" } else { "app" };
        format!("{kind}-{}", self.name)
    }

    fn behind(&self) -> impl Iterator<Item = (String, &'static str)> {
        let apps = BEHIND[..self.containers - 1].iter();
        apps.map(|(suffix, check)| (format!("{}{suffix}", self.name), *check))
    }

    fn hcl(&self, image: &str) -> String {
        let (name, minutes) = (&self.name, self.copy_minutes);
        let standby = format!(r#"standby = {{ every = "{minutes}m", failover = "auto" }}"#);
        let app = |app: &str, check: &str, more: &str| {
            format!(
                r#"
resource "homelab_app" "{app}" {{
  name    = "{app}"
  image   = {{ reference = "{image}" }}
  volumes = {{ data = {{ path = "/data" }} }}
  health  = {{ check = {{ {check} }}, min_healthy_time = "2s" }}
  {more}
}}
"#
            )
        };
        let mut text = String::new();
        let place = if self.containers > 1 {
            text += &format!(
                r#"
resource "homelab_stack" "{name}" {{
  name       = "{name}"
  allow_stop = true
  depends_on = [homelab_app.agent]
  {standby}
}}
"#
            );
            format!("stack = homelab_stack.{name}.name")
        } else {
            format!("replicas = 1\n  placement = {{ allow_stop = true }}\n  {standby}")
        };
        text.extend(self.behind().map(|(name, check)| app(&name, check, &place)));

        let behind = Vec::from_iter(self.behind().map(|(app, _)| app));
        let earlier = String::from_iter(behind.iter().map(|app| format!(", homelab_app.{app}")));
        let network = if self.number.is_multiple_of(3) {
            "private_networks = [homelab_private_network.home.name]"
        } else {
            ""
        };
        let more = format!(
            r#"workload   = {{ environment = {{ BEHIND = "{}" }} }}
  service    = {{ address = "{}", ports = ["80"] }}
  depends_on = [homelab_app.agent{earlier}]
  {place}
  {network}"#,
            behind.join(" "),
            self.address().ip()
        );
        text + &app(name, r#"http = { port = 80, path = "/healthz" }"#, &more)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_household_has_about_two_containers_for_each_unit() {
        let containers = |count| mixed(count, 1).iter().flat_map(Unit::apps).count();
        assert_eq!([3, 18, 40].map(containers), [6, 36, 81]);
    }
}
