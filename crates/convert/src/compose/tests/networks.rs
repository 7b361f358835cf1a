//! Tests the networks that projects share, and the names on them.

use super::*;

const DECLARATION: &str = r#"resource "homelab_private_network""#;

/// Returns a project whose one service is on an external network. The service is on line 2.
fn on(network: &str, service: &str, settings: &str) -> String {
    format!(
        "services:\n  {service}: {{image: a, networks: [{network}], {settings}}}\nnetworks: {{{network}: {{external: true}}}}\n"
    )
}

#[test]
fn a_shared_network_is_declared_once_in_one_run_or_in_two() {
    let (a, b) = (
        on("iot", "broker", "container_name: MQTT"),
        on("iot", "client", ""),
    );
    let (a, b) = (("a/compose.yaml", &*a), ("b/compose.yaml", &*b));
    let together = folder(&[a, b]);
    together.has(r#"private_aliases = { iot = ["broker", "mqtt"] }"#);
    assert_eq!(together.hcl.matches(DECLARATION).count(), 1);
    runs(&[&[a], &[b]])
        .has("private_networks = [homelab_private_network.iot.name]")
        .lacks(DECLARATION);
}

#[test]
fn an_alias_holds_only_on_its_own_network() {
    file(
        &(web("networks: {a: {aliases: [one]}, b: {}, c: {}}")
            + "networks: {a: {name: x}, b: {external: {name: y}}, c: {}}"),
    )
    .has(r#"private_aliases = { x = ["one", "web"], y = ["web"] }"#);
}

#[test]
fn the_default_network_is_shared_if_another_project_names_it() {
    let (a, b) = (web(""), on("a_default", "client", ""));
    let (a, b) = (("a/compose.yaml", &*a), ("b/compose.yaml", &*b));
    folder(&[a]).has("a-web").lacks("private_networks");
    folder(&[a, b]).has(r#"{ a-default = ["web"] }"#);
    runs(&[&[a], &[b]]).reports(Severity::Warning, 3, "its apps are not on the network");
}

#[test]
fn networks_with_similar_names_stay_apart() {
    folder(&[
        ("a/compose.yaml", &on("my_net", "x", "")),
        ("b/compose.yaml", &on("my-net", "y", "")),
        ("c/compose.yaml", &on("my-net", "z", "")),
    ])
    .has(r#"my-net = ["x"]"#)
    .has(r#"my-net-2 = ["y"]"#)
    .has(r#"my-net-2 = ["z"]"#);
}

#[test]
fn a_contested_name_goes_to_the_container_name_unless_an_earlier_app_has_it() {
    let (a, b) = (on("iot", "db", ""), on("iot", "sql", "container_name: db"));
    let (a, b) = (("a/compose.yaml", &*a), ("b/compose.yaml", &*b));
    folder(&[a, b])
        .has(r#"iot = ["db", "sql"]"#)
        .lacks(r#"iot = ["db"]"#)
        .reports(Severity::Warning, 2, "b-sql gets it");
    runs(&[&[a], &[b]])
        .has(r#"iot = ["sql"]"#)
        .reports(Severity::Warning, 2, "a-db gets it");
}

#[test]
fn a_new_app_avoids_the_alias_of_an_earlier_one() {
    let text = on("iot", "redis", "");
    let (a, b) = (("a/compose.yaml", &*text), ("redis/compose.yaml", &*text));
    folder(&[a, b])
        .has(r#"name = "redis""#)
        .lacks("private_aliases");
    runs(&[&[a], &[b]])
        .has(r#"name = "redis-2""#)
        .lacks("private_aliases");
}

#[test]
fn the_network_and_the_names_that_the_user_wrote_count() {
    let own = r#"resource "homelab_private_network" "mine" { name = "iot" }
resource "homelab_app" "x" {
  name             = "broker"
  private_networks = [homelab_private_network.mine.name]
}"#;
    folder(&[
        ("../out/own.tf", own),
        ("a/compose.yaml", &on("iot", "broker", "")),
    ])
    .has("[homelab_private_network.mine.name]")
    .lacks(DECLARATION)
    .lacks("private_aliases");
}

#[test]
fn an_unknown_container_name_is_an_error() {
    service("container_name: ${PREFIX}-db").reports(Severity::Error, 4, "`.env`");
}

#[test]
fn ipv6_gets_a_warning() {
    file(&(web("ports: ['[::]:8053:80']") + "networks: {default: {enable_ipv6: true}}"))
        .reports(Severity::Warning, 4, "IPv6")
        .reports(Severity::Warning, 5, "IPv6");
}

#[test]
fn a_port_of_another_project_gets_a_variable_for_an_address() {
    let text = web("ports: ['8080:80']");
    folder(&[("a/compose.yaml", &text), ("b/compose.yaml", &text)])
        .has("address = var.b_web_address")
        .reports(Severity::Warning, 4, "a-web has the port 8080/tcp");
}
