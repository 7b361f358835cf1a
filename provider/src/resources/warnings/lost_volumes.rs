//! Refuses in strict mode to create a lost volume of an app or a stack again.

use domain_fleet::unit::Unit;
use domain_protection::lost;
use domain_spec::app::key;
use domain_spec::value::issue::element;
use tfplugin::{Diagnostic, Diagnostics, Value};

use crate::diagnose;
use crate::session::Session;
use crate::strict::{Rule, consent};

/// `kind` is the variant of [`Unit`] for the resource.
pub(crate) async fn refusals(
    session: &Session,
    kind: fn(String) -> Unit,
    config: &Value,
    prior: &Value,
) -> Diagnostics {
    let is_checked = session.strict.is_on()
        && !prior.attr("volumes").is_null()
        && config.attr("name") == prior.attr("name");
    let (Some(name), Ok(cluster), true) =
        (prior.attr("name").as_str(), session.cluster(), is_checked)
    else {
        return Diagnostics::new();
    };
    let snapshot = match Box::pin(session.look_at(&cluster, &kind(name.to_owned()))).await {
        Ok(snapshot) => snapshot,
        Err(error) => return diagnose::cluster(&error).into(),
    };
    let (fleet, stored) = (&snapshot.fleet, &snapshot.stored_volumes);
    let (unit, app) = match kind(name.to_owned()) {
        Unit::App(_) => (fleet.unit_of(name), Some(name)),
        stack @ Unit::Stack(_) => (stack, None),
    };
    let warnings = lost::warnings(fleet, &unit, app, stored);
    let (mut names, mut issues) = (Vec::new(), Vec::new());
    for volume in lost::volumes(fleet, &unit, stored)
        .into_iter()
        .map(|one| one.new)
    {
        let Some(entry) = volume.config.get(key::VOLUME) else {
            continue;
        };
        let declared = config.attr("volumes").attr(entry);
        if volume.config.get(key::APP).map(String::as_str) == app
            && !declared.is_null()
            && declared.attr("backup").as_bool() != Some(false)
            && !consent::is_given(config, &volume.name)
        {
            issues.extend(
                warnings
                    .iter()
                    .find(|one| one.path == element("volumes", entry))
                    .cloned(),
            );
            names.push(volume.name);
        }
    }
    let remedy = format!(
        "`homelabctl restore {}` brings back a copy or a backup. To start empty instead, set:\n\n  {}",
        unit.argument(),
        consent::line(config, &names)
    );
    let refuse = |warning: Diagnostic| {
        let detail = warning
            .detail
            .trim_start_matches(lost::CREATES_EMPTY)
            .trim_start()
            .to_owned();
        Rule::LostVolume.refuse(warning.detail(detail), &remedy)
    };
    diagnose::warnings(&issues)
        .into_iter()
        .map(refuse)
        .collect()
}
