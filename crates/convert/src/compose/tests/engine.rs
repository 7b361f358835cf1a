//! Tests what a service expects of Docker's engine and of its host.

use super::*;

#[test]
fn a_client_of_a_socket_proxy_is_refused() {
    for settings in [
        "environment: {DOCKER_HOST: 'tcp://gate:2375'}",
        "environment: [APP_DOCKER_URL=http://gate:2375/]",
        "command: --providers.docker.endpoint=tcp://gate:2375",
    ] {
        service(settings).reports(Severity::Error, 4, "Docker");
        let text = web(settings) + "  gate: {image: a, volumes: ['/run/docker.sock:/s']}";
        project(&[("compose.yaml", &text)], |options| {
            options.skip.push("gate".into())
        })
        .reports(Severity::Error, 4, "Docker");
    }
}

#[test]
fn an_engine_that_still_exists_is_no_error() {
    let client = web("environment: {DOCKER_HOST: 'tcp://dind:2375'}");
    file(&(client.clone() + "  dind: {image: docker}"))
        .has("demo-web")
        .lacks("Docker engine");
    let network = "networks: {default: {name: ci}}";
    folder(&[
        ("a/compose.yaml", &(client + network)),
        (
            "b/compose.yaml",
            &format!("services: {{dind: {{image: docker}}}}\n{network}"),
        ),
    ])
    .has("a-web");
    service("environment: {DOCKER_HOST: gate}").reports(Severity::Warning, 4, "Docker");
    service("environment: {DOCKER_HOST: 'tcp://192.168.1.9:2375'}")
        .has("demo-web")
        .reports(Severity::Warning, 4, "Docker");
}

#[test]
fn dockers_port_in_a_config_file_gets_a_warning() {
    let with = |text| {
        project(
            &[
                ("compose.yaml", &web("volumes: ['./a.yaml:/a.yaml']")),
                ("a.yaml", text),
            ],
            |_| {},
        )
    };
    with("host: gate\nport: 2375").reports(Severity::Warning, 4, "Docker engine");
    with("# port: 2375\nid: 123756").lacks("Docker engine");
}

#[test]
fn extra_hosts_reach_the_app_and_those_that_use_its_network() {
    let expected = r#"extra_hosts = { nas = "10.0.0.1", six = "fd00::1", "host.docker.internal" = "host-gateway" }"#;
    for hosts in [
        "['nas:10.0.0.1', 'six=[fd00::1]', 'host.docker.internal:host-gateway']",
        "{nas: [10.0.0.1], six: 'fd00::1', host.docker.internal: host-gateway}",
    ] {
        let outcome = file(
            &(web(&format!("extra_hosts: {hosts}"))
                + "  b: {image: a, network_mode: 'service:web'}"),
        );
        assert_eq!(outcome.has(expected).hcl.matches(expected).count(), 2);
    }
    service("extra_hosts: ['nas:10.0.0.1', 'nas:fd00::1']")
        .has(r#"nas = "10.0.0.1""#)
        .reports(Severity::Warning, 4, "only its first address");
}

#[test]
fn the_name_of_the_docker_host_resolves_wherever_a_service_uses_it() {
    service("environment: {API: 'http://host.docker.internal:81'}")
        .has(r#""host.docker.internal" = "host-gateway""#);
    service("").lacks("extra_hosts");
}

#[test]
fn gluetun_gets_no_ipv6_unless_its_file_has_some() {
    let vpn = |more| file(&web(more).replace("nginx", "qmcgaw/gluetun:v3"));
    vpn("").has(r#""linux.sysctl.net.ipv6.conf.all.disable_ipv6" = "1""#);
    vpn("sysctls: [net.ipv6.conf.all.disable_ipv6=0]").has(r#"disable_ipv6" = "0""#);
    service("").lacks("ipv6");
}
