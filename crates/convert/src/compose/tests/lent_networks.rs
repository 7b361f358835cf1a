//! Tests services that use the network of a container in another project.

use super::*;

const TUNNEL: &str = "services:\n  vpn: {image: a, container_name: box, ports: ['81:81']}\n";
const LENT: &str = "network_of = homelab_app.tunnel_vpn.name";

fn client(settings: &str) -> String {
    web(&format!("network_mode: container:box\n{settings}"))
}

#[test]
fn projects_join_the_stack_of_the_container_whose_network_they_use() {
    let chain = client("") + "  side: {image: a, network_mode: 'service:web'}\n";
    let outcome = folder(&[
        ("a/compose.yaml", &client("")),
        ("tunnel/compose.yaml", TUNNEL),
        ("z/compose.yaml", &chain),
    ]);
    outcome
        .says("tunnel/compose.yaml", "joins the stack shared-box")
        .lacks("generic-stateless");
    let count = |text| outcome.hcl.matches(text).count();
    assert_eq!(count(LENT), 3);
    assert_eq!(count("stack = homelab_stack.shared_box.name"), 4);
    assert_eq!(count(r#"resource "homelab_stack""#), 1);
}

#[test]
fn a_client_stays_out_unless_exactly_one_converted_app_has_the_network() {
    let with = |setting: &str| TUNNEL.replace("ports: ['81:81']", setting);
    for (tunnel, other) in [
        (with("scale: 2"), web("")),
        (with("network_mode: none"), web("")),
        (with("network_mode: 'container:gone'"), web("")),
        (TUNNEL.to_owned(), web("container_name: box")),
    ] {
        folder(&[
            ("a/compose.yaml", &client("")),
            ("other/compose.yaml", &other),
            ("tunnel/compose.yaml", &tunnel),
        ])
        .says("a/compose.yaml", "past a VPN")
        .lacks("a_web")
        .lacks("shared-box");
    }
}

#[test]
fn a_client_stays_out_if_an_earlier_run_has_the_network() {
    runs(&[
        &[("tunnel/compose.yaml", TUNNEL)],
        &[("a/compose.yaml", &client(""))],
    ])
    .says("a/compose.yaml", "in one run")
    .lacks("a_web");
}

#[test]
fn a_client_with_an_error_leaves_the_other_project_as_it_is() {
    let route = "labels: ['traefik.http.routers.a.rule=Host(`a.example.com`)']";
    for (setting, text) in [
        ("ports: [80]", "Move them to box"),
        (route, "Move the labels"),
        ("scale: 2", "one replica"),
    ] {
        folder(&[
            ("a/compose.yaml", &client(setting)),
            ("tunnel/compose.yaml", TUNNEL),
        ])
        .says("a/compose.yaml", text)
        .has("tunnel_vpn")
        .lacks("past a VPN")
        .lacks("shared-box");
    }
}

#[test]
fn a_client_stays_out_if_the_projects_cannot_share_a_stack() {
    let tunnel = format!("{TUNNEL}  a-web: {{image: a}}\n");
    folder(&[
        ("a/compose.yaml", &client("")),
        ("tunnel/compose.yaml", &tunnel),
    ])
    .says("a/compose.yaml", "past a VPN")
    .has("tunnel_vpn")
    .lacks(LENT);
}
