//! Compares the reports of the two engines with the guide's table of differences.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail, ensure};

use super::project::Facts;

pub(super) const GUIDE: &str = "docs/guides/reference-differences-from-docker.md";

/// The value of a fact that a probe didn't report.
const ABSENT: &str = "nothing";

/// A row of the table, with the code spans of its last two cells.
struct Row<'a> {
    warnings: Vec<&'a str>,
    /// Each has the form `SERVICE: FACT: DOCKER → OURS`, where the service `*` stands for any.
    differences: Vec<&'a str>,
}

/// Fails for a difference without a row, for a row without a difference, and for a warning that `printed` lacks.
pub(super) fn check(guide: &str, docker: &Facts, ours: &Facts, printed: &str) -> Result<()> {
    let mut found = differences(docker, ours);
    let printed = Vec::from_iter(printed.split_whitespace())
        .join(" ")
        .replace('`', "");
    let mut problems = Vec::new();
    for row in rows(guide)? {
        for listed in row.differences {
            let applies = match listed.split_once(": ") {
                Some(("*", difference)) => found.remove(difference).is_some(),
                Some((service, difference)) => found
                    .get_mut(difference)
                    .is_some_and(|services| services.remove(service)),
                None => false,
            };
            if !applies {
                problems.push(format!("no longer applies: {listed}"));
            }
        }
        let missing = row
            .warnings
            .iter()
            .filter(|warning| !printed.contains(*warning));
        problems.extend(missing.map(|warning| format!("nothing warns: {warning}")));
    }
    for (difference, services) in found
        .into_iter()
        .filter(|(_, services)| !services.is_empty())
    {
        problems.push(format!(
            "not listed: {difference} (in {})",
            Vec::from_iter(services).join(" ")
        ));
    }
    ensure!(
        problems.is_empty(),
        "the reports disagree with {GUIDE}:\n{}",
        problems.join("\n")
    );
    eprintln!("Compared {} facts with Docker.", docker.len());
    Ok(())
}

/// Returns each `FACT: DOCKER → OURS` with the services that have it.
fn differences<'a>(docker: &'a Facts, ours: &'a Facts) -> BTreeMap<String, BTreeSet<&'a str>> {
    let mut found = BTreeMap::<_, BTreeSet<_>>::new();
    for key @ (service, fact) in docker.keys().chain(ours.keys()) {
        let [theirs, ours] =
            [docker, ours].map(|facts| facts.get(key).map_or(ABSENT, String::as_str));
        if theirs != ours {
            found
                .entry(format!("{fact}: {theirs} → {ours}"))
                .or_default()
                .insert(service.as_str());
        }
    }
    found
}

fn rows(guide: &str) -> Result<Vec<Row<'_>>> {
    let lines = guide.lines().filter(|line| line.starts_with('|')).skip(2);
    lines
        .map(|line| match Vec::from_iter(line.split('|'))[..] {
            [.., warning, test, ""] if test.contains('`') => Ok(Row {
                warnings: code_spans(warning),
                differences: code_spans(test),
            }),
            _ => bail!("this row of {GUIDE} names no fact: {line}"),
        })
        .collect()
}

fn code_spans(cell: &str) -> Vec<&str> {
    cell.split('`').skip(1).step_by(2).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_must_list_exactly_the_differences() {
        let facts = |value: &str| Facts::from([(("web".into(), "user".into()), value.into())]);
        for (listed, ours, printed, problem) in [
            ("web: user: 1 → 2", "2", "take\n care", None),
            ("*: user: 1 → 2", "2", "take care", None),
            ("db: user: 1 → 2", "2", "take care", Some("not listed")),
            ("*: user: 1 → 2", "3", "take care", Some("not listed")),
            (
                "*: user: 1 → 2",
                "1",
                "take care",
                Some("no longer applies"),
            ),
            ("*: user: 1 → 2", "2", "", Some("nothing warns")),
        ] {
            let guide =
                format!("| a | b | c |\n|---|---|---|\n| text | `take care` | `{listed}` |");
            match (check(&guide, &facts("1"), &facts(ours), printed), problem) {
                (Ok(()), None) => {}
                (Err(error), Some(problem)) if error.to_string().contains(problem) => {}
                other => panic!("{listed} with {ours}: {other:?}"),
            }
        }
    }
}
