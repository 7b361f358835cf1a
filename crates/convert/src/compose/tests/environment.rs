//! Tests variables whose values have several lines.

use super::*;

fn with_lines(lines: &str) -> Outcome {
    let lines = lines.replace('\n', "\n    ");
    service(&format!("environment:\n  SETUP: |\n    {lines}"))
}

#[test]
fn json_in_a_variable_gets_one_line() {
    with_lines("{\n  \"rooms\": [\n    \"a  \\\" b\", -1.5e3, null\n  ]\n}")
        .has(r#"SETUP = "{ \"rooms\": [ \"a \\\" b\", -1.5e3, null ] }""#)
        .reports(Severity::Guess, 5, "one line");
}

#[test]
fn json_on_one_line_keeps_its_secret_hidden() {
    with_lines("[{\n  \"password\": \"correct-horse\",\n  \"size\": ${SIZE}\n}]")
        .has("secrets_wo")
        .has("var.size")
        .lacks("horse");
}

#[test]
fn line_breaks_that_may_have_a_meaning_are_refused() {
    for lines in [
        "one\ntwo",
        "[a]\nb = 1\n[c]",
        "{\"a\nb\": 1}",
        "{ // a\n}",
        "[1]\n[2]",
    ] {
        with_lines(lines).reports(Severity::Error, 5, "line break");
    }
}
