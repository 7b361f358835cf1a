//! Formats the report of `homelabctl status`: a summary sentence, then each finding.

use domain::agent::report::{Finding, Report, in_seconds};
use domain::value::moment::Moment;

/// Formats a report. `only` names the app or the stack that the report is about, such as "App web".
pub(super) fn text(report: &Report, only: Option<&str>, now: Moment) -> String {
    let mut lines = vec![report.summary(only)];
    lines.extend(
        report
            .acting
            .iter()
            .map(|agent| format!("The acting agent is {agent}.")),
    );
    lines.extend_from_slice(&report.addresses);
    lines.extend_from_slice(&report.data);
    for (label, findings) in [("Problem", &report.problems), ("Note", &report.notes)] {
        for finding in findings {
            describe(&mut lines, label, finding, now);
        }
    }
    // Strip control characters, so that a workload's output or a hold's reason can't send escape sequences to the
    // terminal.
    let plain = lines.iter().map(|line| line.replace(char::is_control, " "));
    plain.collect::<Vec<_>>().join("\n")
}

fn describe(lines: &mut Vec<String>, label: &str, finding: &Finding, now: Moment) {
    lines.extend([String::new(), format!("{label}: {}.", finding.summary)]);
    for (index, line) in finding
        .reason
        .iter()
        .flat_map(|reason| reason.lines())
        .enumerate()
    {
        let label = if index == 0 { "Reason:" } else { "" };
        lines.push(format!("  {label:7} {line}"));
    }
    lines.extend(
        finding
            .since
            .map(|since| format!("  Since: {} ago", in_seconds(now, since))),
    );
    lines.extend(finding.next_attempt.map(|at| {
        if at > now {
            format!("  Next attempt: in {}", in_seconds(at, now))
        } else {
            "  Next attempt: now".to_owned()
        }
    }));
    lines.push(format!("  {}", finding.help));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_is_shown_with_its_times_and_without_control_characters() {
        let problem = Finding {
            object: Default::default(),
            summary: "The rollout of app web has failed".to_owned(),
            reason: Some("web-g1 ended\n\u{1b}[2Jno config".to_owned()),
            since: Some(Moment(0)),
            next_attempt: Some(Moment(50_000)),
            help: "Run `tofu apply`.".to_owned(),
        };
        let report = Report {
            problems: vec![problem],
            ..Report::default()
        };
        let expected = [
            "The fleet has 1 problem.",
            "",
            "Problem: The rollout of app web has failed.",
            "  Reason: web-g1 ended",
            "           [2Jno config",
            "  Since: 20s ago",
            "  Next attempt: in 29s",
            "  Run `tofu apply`.",
        ];
        assert_eq!(text(&report, None, Moment(20_500)), expected.join("\n"));
    }
}
