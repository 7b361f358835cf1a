//! Formats the report of `homelabctl status`: a summary sentence, then each finding.

use domain_fleet::report::{Finding, Report, in_seconds};
use domain_spec::value::moment::Moment;

use crate::output::{Palette, plain};

/// Formats a report that begins with the sentence `summary`.
pub(in crate::fleet) fn text(
    report: &Report,
    summary: &str,
    now: Moment,
    palette: &Palette,
) -> String {
    let verdict = if report.problems.is_empty() {
        &palette.good
    } else if report.problems.iter().all(|one| one.is_change) {
        &palette.heading
    } else {
        &palette.bad
    };
    let mut lines = vec![verdict.apply_to(plain(summary)).to_string()];
    let acting = report
        .acting
        .iter()
        .map(|agent| format!("The acting agent is {agent}."));
    lines.extend(acting.map(|line| plain(&line)));
    lines.extend(
        report
            .addresses
            .iter()
            .chain(&report.data)
            .chain(&report.syncs)
            .chain(&report.devices)
            .map(|line| plain(line)),
    );
    let (changes, problems): (Vec<_>, Vec<_>) =
        report.problems.iter().partition(|one| one.is_change);
    for (label, findings) in [
        (palette.bad.apply_to("Problem:"), problems),
        (palette.heading.apply_to("Change:"), changes),
        (
            palette.note.apply_to("Note:"),
            Vec::from_iter(&report.notes),
        ),
    ] {
        for finding in findings {
            lines.extend([
                String::new(),
                format!("{label} {}.", plain(&finding.summary)),
            ]);
            lines.extend(details(finding, now).iter().map(|line| plain(line)));
        }
    }
    lines.join("\n")
}

fn details(finding: &Finding, now: Moment) -> Vec<String> {
    let mut lines = Vec::new();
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
    lines.extend((!finding.help.is_empty()).then(|| format!("  {}", finding.help)));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_is_shown_with_its_times_and_without_control_characters() {
        let problem = Finding {
            object: Default::default(),
            is_change: false,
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
        let shown = |has_colors| {
            text(
                &report,
                &report.summary(None),
                Moment(20_500),
                &Palette::new(has_colors),
            )
        };
        assert_eq!(shown(false), expected.join("\n"));
        let colored = shown(true);
        assert!(
            colored.starts_with("\u{1b}[31m") && !colored.contains("\u{1b}[2J"),
            "{colored:?}"
        );
        assert_eq!(console::strip_ansi_codes(&colored), shown(false));
    }
}
