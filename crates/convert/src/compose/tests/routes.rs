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
        .has("access = local.access_authelia }")
        .has("access_authelia = null }")
        .lacks(LAN_ONLY);
    with("auth-headers").has("access_auth_headers = null }");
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
        .has("access = local.access_entry_point")
        .has("access_entry_point = null")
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

#[test]
fn a_site_leads_to_the_port_of_the_server_url_and_never_to_udp() {
    let with = |more: &str| {
        file(&web(&format!(
            "ports: ['514:514/udp']\nlabels:\n- traefik.http.routers.a.rule=Host(`a.example.org`)\n{more}"
        )))
    };
    let url = |url| {
        with(&format!(
            "- traefik.http.services.a.loadbalancer.server.url={url}"
        ))
    };
    url("http://web:9000").has("demo-web:9000").has(LAN_ONLY);
    url("http://web/").has("demo-web:80").has(LAN_ONLY);
    url("https://web").has("demo-web:443").has("access = null");
    url("http://10.0.0.9:81")
        .has("access = null")
        .reports(Severity::Warning, 6, "another host");
    with("").has("var.web_port").lacks("demo-web:514");
}

#[test]
fn the_routes_of_a_label_file_are_converted() {
    let labels = "traefik.http.routers.a.rule=Host(`a.example.org`)\ntraefik.http.services.a.loadbalancer.server.port=80";
    let text =
        web("label_file: a.labels\nlabels: [traefik.http.services.a.loadbalancer.server.port=81]");
    project(&[("compose.yaml", &text), ("a.labels", labels)], |_| {}).has("demo-web:81");
    file(&text).reports(Severity::Error, 4, "a.labels");
}

#[test]
fn a_middleware_is_judged_by_its_type_in_any_project() {
    let with = |name: &str, declaration: &str| {
        let traefik = web(&format!(
            "use_api_socket: true\nlabels: [traefik.http.middlewares.{declaration}, traefik.http.middlewares.zip.compress=true]"
        ));
        let router = format!("- traefik.http.routers.a.middlewares={name}");
        folder(&[
            ("a/compose.yaml", &routed("a.example.org", &router)),
            ("t/compose.yaml", &traefik),
        ])
    };
    with("dav-redirect", "dav-redirect.redirectregex.regex=x")
        .has(LAN_ONLY)
        .reports(Severity::Warning, 6, "middlewares");
    with("dav-redirect@file", "x.compress=true")
        .has(LAN_ONLY)
        .reports(Severity::Warning, 6, "middlewares");
    with("gzip", "gzip.basicauth.users=x").lacks(LAN_ONLY);
    with("all", "all.chain.middlewares=sso@file").lacks(LAN_ONLY);
    with("all", "all.chain.middlewares=all").lacks(LAN_ONLY);
    for declaration in ["up.redirectscheme.scheme=https", "up.chain.middlewares=zip"] {
        with("up@docker", declaration)
            .has(LAN_ONLY)
            .lacks("doesn't translate");
    }
}

#[test]
fn the_sites_behind_one_middleware_share_one_access() {
    let guarded = |host, more: &str| {
        routed(
            host,
            &format!("- traefik.http.routers.a.middlewares=gzip,sso@file\n{more}"),
        )
    };
    let outcome = folder(&[
        ("a/compose.yaml", &guarded("a.example.org", "")),
        ("b/compose.yaml", &guarded("b.example.org", "")),
        (
            "c/compose.yaml",
            &guarded("c.example.org", "- traefik.http.routers.a.entrypoints=vpn"),
        ),
        (
            "d/compose.yaml",
            &web(
                "labels: {caddy: d.example.org, caddy.import: sso, caddy.reverse_proxy: '{{upstreams}}'}",
            ),
        ),
    ]);
    outcome
        .has("locals { access_sso = null }")
        .has("access = null }")
        .lacks(LAN_ONLY);
    assert_eq!(outcome.hcl.matches("access = local.access_sso").count(), 3);
}
