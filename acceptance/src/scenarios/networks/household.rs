//! The apps whose connections the table lists. All but `outsider` are on the private network `home`.
//!
//! | App | Member at first | Other network |
//! |---|---|---|
//! | `broker` (Mosquitto), `web` (Caddy, stateless) | m3 | the isolated stack `house` |
//! | `dns` (dnsmasq) | m3 | the LAN, and the stack `names` |
//! | `flows` | m2 | the default bridge, with a published port |
//! | `outsider` | m2 | the default bridge |

use super::site::{OPERATOR, QUICK, workload};
use crate::scenarios::agent::site::quick_agent;

/// The first member of both stacks. It isn't the database leader.
pub(super) const HOME: &str = "m3";

/// The addresses of `dns` on the LAN.
pub(super) const DNS: &str = "10.99.0.53";
pub(super) const DNS_V6: &str = "fd00:99::53";

/// The address that `dns` answers for all names below `home.arpa`.
pub(super) const ANSWER: &str = "10.99.0.99";

/// The first three numbers of each private address.
pub(super) const PRIVATE: &str = "10.200.7";

pub(super) const ON_NETWORK: &str = "private_networks = [homelab_private_network.home.name]";

/// The tags of Mosquitto, Caddy and dnsmasq.
pub(super) const FIRST: [&str; 3] = ["2.0.20", "2.10", "1"];
pub(super) const UPGRADED: [&str; 3] = ["2.0.21", "2.11", "2"];

/// Returns an app on `member` that only serves its id. `more` has further attributes.
pub(super) fn client(name: &str, member: &str, more: &str) -> String {
    let idle = workload("sleep 1d");
    format!(
        r#"
resource "homelab_app" "{name}" {{
  name      = "{name}"
  type      = "generic-exclusive"
  replicas  = 1
  image     = {{ reference = "eclipse-mosquitto:2.0.20" }}
  placement = {{ member = "{member}" }}
  health    = {{ {QUICK} }}
  {idle}
  {more}
}}
"#
    )
}

/// `stack` has further attributes of both stacks.
pub(super) fn hcl([mosquitto, caddy, dnsmasq]: [&str; 3], stack: &str) -> String {
    let agent = quick_agent();
    let flows = client(
        "flows",
        "m2",
        &format!("{ON_NETWORK}\n  service = {{ ports = [\"8081:81\"] }}"),
    );
    let outsider = client("outsider", "m2", "");
    let broker = workload("mosquitto -c /mosquitto-no-auth.conf");
    let dns = workload(&format!(
        "dnsmasq --no-daemon --no-resolv --address=/home.arpa/{ANSWER} --log-queries 2>/tmp/queries"
    ));
    format!(
        r#"{agent}{flows}{outsider}
resource "homelab_private_network" "home" {{
  name = "home"
  cidr = "{PRIVATE}.0/24"
}}

resource "homelab_stack" "all" {{
  for_each   = toset(["house", "names"])
  name       = each.key
  isolated   = each.key == "house"
  member     = "{HOME}"
  allow_stop = true
  depends_on = [homelab_app.agent]
  {stack}
}}

resource "homelab_app" "broker" {{
  name            = "broker"
  stack           = homelab_stack.all["house"].name
  image           = {{ reference = "eclipse-mosquitto:{mosquitto}" }}
  volumes         = {{ data = {{ path = "/data" }} }}
  health          = {{ check = {{ tcp = {{ port = 1883 }} }}, {QUICK} }}
  private_aliases = {{ home = ["mqtt"] }}
  {ON_NETWORK}
  {broker}
}}

resource "homelab_app" "web" {{
  name   = "web"
  stack  = homelab_stack.all["house"].name
  type   = "generic-stateless"
  image  = {{ reference = "caddy:{caddy}" }}
  health = {{ check = {{ http = {{ port = 80 }} }}, {QUICK} }}
  {ON_NETWORK}
}}

resource "homelab_app" "dns" {{
  name    = "dns"
  stack   = homelab_stack.all["names"].name
  image   = {{ reference = "lab/dnsmasq:{dnsmasq}" }}
  volumes = {{ data = {{ path = "/data" }} }}
  lan     = {{ address = "{DNS}/24", gateway = "{OPERATOR}", ipv6_address = "{DNS_V6}/64", ports = ["53/udp"] }}
  health  = {{ check = {{ tcp = {{ port = 53 }} }}, {QUICK} }}
  {ON_NETWORK}
  {dns}
}}
"#
    )
}
