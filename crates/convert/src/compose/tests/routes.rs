//! Tests how routes become sites of the proxy.

use super::*;

/// The copy of the module that `init` makes.
const INIT: (&str, &str) = ("../out/modules/proxy/main.tf", "");
const MODULE: &str = r#"module "proxy""#;
const LAN_ONLY: &str = r#"access = { allow = ["lan"] }"#;

/// The rule is on line 6.
fn routed(host: &str, more: &str) -> String {
    web(&format!(
        "expose: [81]\nlabels:\n- traefik.http.routers.a.rule=Host(`{host}`)\n{more}"
    ))
}

#[test]
fn a_route_becomes_a_site_for_the_lan_of_an_isolated_stack() {
    folder(&[INIT, ("a/compose.yaml", &routed("a.example.org", ""))])
        .has(r#""a.example.org" = { endpoint = "a-web:81" network = homelab_private_network.proxy.name"#)
        .has("private_networks = [homelab_private_network.proxy.name]")
        .has(LAN_ONLY).has(MODULE).has("isolated = true").lacks("service =");
}

#[test]
fn a_later_run_adds_its_sites_to_the_same_proxy() {
    runs(&[
        &[INIT, ("a/compose.yaml", &routed("a.example.org", ""))],
        &[("b/compose.yaml", &routed("b.example.org", ""))],
    ])
    .has("[local.a_routes, local.b_routes]")
    .has("isolated = true")
    .lacks(MODULE);
}

#[test]
fn the_proxy_of_the_user_stays_the_only_one() {
    let text = routed("a.example.org", "");
    let with = |own| folder(&[INIT, own, ("a/compose.yaml", &text)]);
    for own in [
        ("../out/own.tf", "module proxy {}"),
        (
            "../out/own.tofu",
            r#"module "door" { source = "./modules/proxy" }"#,
        ),
        ("../out/own.tf.json", r#"{"module": {"proxy": {}}}"#),
    ] {
        with(own).lacks(MODULE).has("a_proxy_sites =").reports(
            Severity::Todo,
            6,
            "local.converted_access",
        );
    }
    with(("../out/own.tf", "/* module \"proxy\" {} */\n")).has(MODULE);
}

#[test]
fn a_login_on_a_router_keeps_the_site_closed() {
    let with = |name| {
        file(&routed(
            "a.example.org",
            &format!("- traefik.http.routers.a.middlewares={name}"),
        ))
    };
    with("authelia@docker")
        .has("access = null }")
        .lacks(LAN_ONLY);
    with("auth-headers").has("access = null }");
    with("secure-headers").has(LAN_ONLY).lacks("proxy_sites");
}

#[test]
fn a_login_on_the_entry_point_of_a_failed_project_closes_the_sites() {
    for setting in [
        "command: [--entryPoints.websecure.http.middlewares=authelia@docker]",
        "environment: {TRAEFIK_ENTRYPOINTS_WEB_HTTP_MIDDLEWARES: sso}",
    ] {
        let traefik = web(&format!("{setting}\nuse_api_socket: true"));
        folder(&[
            ("a/compose.yaml", &routed("a.example.org", "")),
            ("t/compose.yaml", &traefik),
        ])
        .has("access = null")
        .lacks(LAN_ONLY)
        .lacks("proxy_sites")
        .reports(Severity::Warning, 6, "entry point");
    }
}

#[test]
fn the_route_of_a_sidecar_leads_to_the_app_with_the_network() {
    file(&(routed("a.example.org", "network_mode: service:vpn") + "  vpn: {image: a}"))
        .has(r#"endpoint = "demo-vpn:81""#);
}

#[test]
fn a_host_name_that_is_taken_or_invalid_is_left_out() {
    for (host, text) in [
        ("A.example.org", "leads to a-web"),
        ("nas", "with a domain"),
        ("*.example.org", "wildcard"),
    ] {
        folder(&[
            INIT,
            ("a/compose.yaml", &routed("a.example.org", "")),
            ("b/compose.yaml", &routed(host, "")),
        ])
        .lacks("b_routes")
        .reports(Severity::Warning, 6, text);
    }
}

#[test]
fn an_app_with_the_name_or_the_port_of_the_proxy_is_reported() {
    folder(&[
        INIT,
        ("a/compose.yaml", &routed("a.example.org", "")),
        (
            "proxy/compose.yaml",
            "services: {proxy: {image: a, ports: ['80:80']}}",
        ),
    ])
    .has(r#"name = "proxy-2""#)
    .reports(Severity::Todo, 6, "proxy-2 has port 80");
}

#[test]
fn a_single_project_leaves_the_module_to_the_user_unless_asked() {
    let text = routed("a.example.org", "");
    let with = |writes_proxy| {
        project(&[INIT, ("compose.yaml", &text)], |options| {
            (options.layout, options.writes_proxy) = (Layout::Shared, writes_proxy);
        })
    };
    with(false).has("demo_proxy_sites =").lacks(MODULE);
    with(true).has(MODULE).lacks("proxy_sites");
}
