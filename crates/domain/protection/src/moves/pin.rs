//! Keeps an app or a stack on the member that has its data when it is created again after a failover. Also warns if it
//! runs on another member than the configuration names.

use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_spec::app::AppSpec;
use domain_spec::stack::StackSpec;
use domain_spec::value::issue::{Issue, attribute};

/// Returns the member of a unit that is created again, if a failover has taken its data away from the `declared` one.
fn after_failover<'a>(fleet: &'a Fleet, unit: &Unit, declared: Option<&str>) -> Option<&'a str> {
    let (former, home) = fleet.data_of(unit)?.relocated.as_ref()?;
    former.contains(declared?).then_some(home)
}

/// Returns the spec for creating the app. If a failover has moved the app's data, the spec names the member with the
/// data.
#[must_use]
pub fn app_with_member_of_data(spec: AppSpec, fleet: &Fleet) -> AppSpec {
    match after_failover(fleet, &Unit::of(&spec), spec.member()) {
        Some(home) => spec.moved_to(home),
        None => spec,
    }
}

/// Like [`app_with_member_of_data`].
#[must_use]
pub fn stack_with_member_of_data(spec: StackSpec, fleet: &Fleet) -> StackSpec {
    match after_failover(
        fleet,
        &Unit::Stack(spec.name.clone()),
        spec.member.as_deref(),
    ) {
        Some(home) => spec.moved_to(home, true),
        None => spec,
    }
}

/// Returns the warning that a unit runs on `member`, although the configuration names `moved_from`.
pub fn kept_member_warning(
    unit: &Unit,
    member: Option<&str>,
    moved_from: Option<&str>,
) -> Option<Issue> {
    let (member, declared) = member.zip(moved_from)?;
    let (path, flag) = match unit {
        Unit::App(_) => ("placement", ""),
        Unit::Stack(_) => ("member", "--stack "),
    };
    Some(Issue::new(
        attribute(path),
        format!("The {unit} was moved to {member}, and stays there"),
        format!(
            "The configuration still names {declared}. Change that line to:\n\n  member = {member:?}\n\nTo move it back instead, \
             run `homelabctl move {flag}{} {declared} --allow-stop`. After an outage or an evacuation, \
             `homelabctl move --home` moves all apps back.",
            unit.name()
        ),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_printed_way_back_allows_the_stop_that_it_needs() {
        let unit = Unit::Stack("news".to_owned());
        let warning = kept_member_warning(&unit, Some("m3"), Some("m2")).expect("a warning");
        let command = "`homelabctl move --stack news m2 --allow-stop`";
        assert!(warning.detail.contains(command), "{}", warning.detail);
    }
}
