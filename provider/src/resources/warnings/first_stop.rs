//! Warns if `homelabctl stop --new` has probably missed a new app, which would then start without its data.

use domain_fleet::unit::Unit;
use tfplugin::{Diagnostic, Value};
use tokio::time::timeout;

use super::TIME_LIMIT;
use crate::session::Session;
use crate::spelling::closest;

/// `config` declares an app that doesn't exist yet.
pub(crate) async fn check(session: &Session, config: &Value) -> Option<Diagnostic> {
    if session.first_plan.has_ended() || config.attr("volumes").is_null() {
        return None;
    }
    let name = config.attr("name").as_str()?;
    let mut own = vec![Unit::App(name.to_owned())];
    if !config.attr("stack").is_null() {
        own.push(Unit::Stack(config.attr("stack").as_str()?.to_owned()));
    }
    let cluster = session.cluster().ok()?;
    let snapshot = timeout(TIME_LIMIT, Box::pin(session.look(&cluster)))
        .await
        .ok()?
        .ok()?;
    let stops = &snapshot.fleet.first_stops;
    if own.iter().any(|unit| stops.contains_key(unit)) {
        return None;
    }
    // A stop with an unrelated name may be for another app of this plan.
    let stop = stops.keys().find(|stop| {
        own.iter().any(|unit| is_similar(stop.name(), unit.name()))
            && stop.apps(&snapshot.fleet).is_empty()
    })?;
    Some(Diagnostic::warning(format!("App {name} starts at once, because `stop --new` names the {stop}")).detail(format!(
        "If you meant this app, run `homelabctl stop --new {}` before the apply. `homelabctl start {}` cancels the other stop.",
        own.last()?.argument(),
        stop.argument()
    )))
}

/// Accepts a typo, and the project or the service in the name of a converted app.
fn is_similar(typed: &str, name: &str) -> bool {
    format!("-{name}-").contains(&format!("-{typed}-"))
        || closest(typed, [name].into_iter()).is_some()
}

#[cfg(test)]
mod tests {
    use super::is_similar;

    #[test]
    fn a_typo_and_a_part_of_a_name_are_similar() {
        let typed = ["notes", "web", "ntoes-web", "notes-web", "no", "media"];
        assert_eq!(
            typed.map(|one| is_similar(one, "notes-web")),
            [true, true, true, true, false, false]
        );
    }
}
