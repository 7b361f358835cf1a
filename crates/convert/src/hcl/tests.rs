//! Tests the format, and that text stays text.

use hcl_edit::expr::Expression;
use hcl_edit::structure::Body;
use hcl_edit::template::Element;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

#[test]
fn attributes_are_aligned_as_tofu_fmt_does_it() {
    let mut body = Object::default()
        .with("name", "web")
        .with("replicas", Expr::Number(1));
    let environment = body.child("workload").child("environment");
    environment.set("A", "1");
    environment.set("for", Expr::Template(vec![Expr::code("var.a")]));
    environment.set("é.b", true).comment("A guess.\nresource {");
    body.set("aliases", Expr::list(["a", "b"]));
    let expected = r#"resource "homelab_app" "web" {
  name     = "web"
  replicas = 1

  workload = {
    environment = {
      A     = "1"
      "for" = var.a
      # A guess. resource {
      "\u00e9.b" = true
    }
  }

  aliases = ["a", "b"]
}
"#;
    assert_eq!(
        file(
            "main.tf",
            &[Block::new("resource", &["homelab_app", "web"], body)]
        )
        .text,
        expected
    );
}

#[test]
fn names_are_valid_and_unique() {
    let mut names = Names::default();
    let claimed =
        ["DB_2", "db", "-db-", "version", "1st"].map(|text| names.claim(&identifier(text), '_'));
    assert_eq!(claimed, ["db_2", "db", "db_3", "app_version", "app_1st"]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn text_around_a_variable_stays_text(texts in prop::array::uniform3("[$%{}\"\\\\\n\u{1b}aé]{0,6}")) {
        let [first, second, last] = texts;
        let parts = vec!["<".into(), first.clone().into(), second.clone().into(), Expr::code("var.a"), last.clone().into()];
        let text = file("main.tf", &[Block::new("locals", &[], Object::default().with("a", Expr::Template(parts)))]).text;
        let body: Body = text.parse().expect("valid HCL");
        let value = &body.blocks().next().expect("a block").body.attributes().next().expect("an attribute").value;
        let Expression::StringTemplate(template) = value else { panic!("no template: {text}") };
        let read: String = template.iter().map(|element| match element {
            Element::Literal(literal) => literal.as_str(),
            _ => "@",
        }).collect();
        prop_assert_eq!(read, format!("<{first}{second}@{last}"), "{}", text);
    }
}
