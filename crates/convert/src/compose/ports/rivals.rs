//! Finds the published ports that an app of another project, or the proxy, has too.

use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::existing::Proxy;
use crate::compose::isolation;
use crate::report::Location;

/// The fact that a `service` has a port such as `80/tcp`. The value is the app.
const PORT: &str = "port";

const WEB_PORTS: [&str; 2] = ["80/tcp", "443/tcp"];

/// Gives `app` a variable for an address of its own, if `port` is taken.
pub(super) fn claim(app: &mut App<'_>, port: &str, location: &Location, context: &mut Context<'_>) {
    context.output.exports.publish(PORT, port, &app.name);
    let rival = match context.neighbours.before.users(PORT, port).first() {
        Some(other) => format!("The app {}", other.value),
        None if WEB_PORTS.contains(&port)
            && context.neighbours.existing.proxy != Proxy::Missing =>
        {
            "The proxy".to_owned()
        }
        None => return,
    };
    isolation::add_address(app, context);
    context.report.warn(location, format!("{rival} has the port {port} too. The plan refuses that unless one of them has an address of its own. Set the variable in `service.address`, or publish another port."));
}

/// Returns an app that has a port of the proxy.
pub(in crate::compose) fn web_server<'a>(context: &Context<'a>) -> Option<&'a str> {
    let all = &context.neighbours.all;
    let user = WEB_PORTS
        .iter()
        .find_map(|port| all.users(PORT, port).first());
    user.map(|one| one.value.as_str())
}
