//! Tests the tree, its limits, and the messages for broken YAML.

use std::path::Path;

use super::parse::parse;
use super::*;
use crate::report::Report;

fn document(text: &str) -> Result<Node, String> {
    let documents = parse(text, &Location::of_file(Path::new("a.yaml")));
    documents
        .map(|mut all| all.remove(0))
        .map_err(|error| format!("{}: {}", error.location, error.message))
}

#[test]
fn scalars_keep_their_text() {
    let node = document("[22:22, yes, 0755, 1.10, '', 'null']").expect("valid");
    let texts: Vec<_> = node
        .items()
        .expect("a list")
        .iter()
        .map(|item| item.text().expect("text"))
        .collect();
    assert_eq!(texts, ["22:22", "yes", "0755", "1.10", "", "null"]);
}

#[test]
fn own_keys_win_over_merged_ones_and_earlier_merges_over_later_ones() {
    let node = document("a: &a {x: 1, y: 1}\nb: &b {y: 2, z: 2}\nc:\n  x: 3\n  <<: [*a, *b]\n")
        .expect("valid");
    let merged = node.get("c").expect("c");
    let values = ["x", "y", "z"].map(|key| merged.get(key).expect(key).text().expect("text"));
    assert_eq!(values, ["3", "1", "2"]);
    assert_eq!(merged.location.line, Some(3));
}

#[test]
fn broken_yaml_gets_its_file_line_and_cause() {
    for (text, start, cause) in [
        ("a:\n\tb: 1\n", "a.yaml:2: ", "tab"),
        ("a: 1\nb: \"hunter2\n", "a.yaml:2: ", "quot"),
        ("a: 1\nb: 2\na: 3\n", "a.yaml:3: ", "this key already"),
        ("a: 1\nb: *c\n", "a.yaml:2: ", "anchor"),
        ("a: {{ jinja }}\n", "a.yaml:1: ", "into quotes"),
    ] {
        let error = document(text).expect_err(text);
        assert!(
            error.starts_with(start) && error.contains(cause) && !error.contains("hunter2"),
            "{error}"
        );
    }
}

#[test]
fn unbounded_expansion_and_nesting_are_refused() {
    let level = |n: usize| format!("a{n}: &a{n} [{}]\n", format!("*a{}, ", n - 1).repeat(9));
    let laughs = format!("a0: &a0 x\n{}", (1..12).map(level).collect::<String>());
    let chain = format!(
        "a0: &a0 x\n{}",
        (1..99)
            .map(|n| format!("a{n}: &a{n} [*a{}]\n", n - 1))
            .collect::<String>()
    );
    for (text, cause) in [
        (laughs.as_str(), "limit of 1 MiB"),
        ("a: &a [*a]", "without end"),
        (&"- ".repeat(100), "64 levels"),
        (&chain, "64 levels"),
    ] {
        let error = document(text).expect_err(cause);
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn keys_that_no_reader_took_are_errors() {
    let node = document("image: a\nimgae: b\nx-own: c\nPASSWORD=hunter2: d\n").expect("valid");
    let (mut fields, mut report) = (Fields::of(&node).expect("a mapping"), Report::default());
    assert!(fields.take("image").is_some());
    fields.finish(&mut report);
    let messages: Vec<&str> = report.iter().map(|one| one.message.as_str()).collect();
    assert_eq!(
        messages,
        [
            "The key `imgae` is unknown here. Did you mean `image`?",
            "The key is unknown here. Check its indentation.",
            "Keys that start with `x-` have no effect of their own.",
        ]
    );
}

#[test]
fn a_no_break_space_is_named_where_it_breaks_the_structure() {
    for text in [
        "a:\n  b:~c\n",
        "a:\n  b:~c\n  d: e\n",
        "a: b\nc:~d\ne: f\n",
        "a:\n~~b: c\n",
        "a:\n  -~b\n",
        "a:\n  b~: c\n",
        "a:\n  b:~\n    c: d\n",
    ] {
        let error = document(&text.replace('~', "\u{a0}")).expect_err(text);
        assert!(error.contains("no-break space (U+00A0)"), "{text}: {error}");
    }
    for text in ["a: b:~c\n", "a: |\n  b:~c\nd: e\n", "- a~b\n", "a: '~'\n"] {
        document(&text.replace('~', "\u{a0}")).expect(text);
    }
}
