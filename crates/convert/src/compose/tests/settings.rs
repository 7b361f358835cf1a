//! Tests what the settings of a service become.

use super::*;

#[test]
fn a_string_command_is_split_without_a_shell_and_a_string_check_gets_one() {
    service("command: a \"b c\" $$HOME\nhealthcheck: {test: a || b}")
        .has(r#"command = ["a", "b c", "$HOME"]"#)
        .has(r#"command = ["/bin/sh", "-c", "a || b"]"#);
    service("command: [sh, -c, \"a\\nb\"]")
        .has(r#"["sh", "-c", ". /etc/homelab/command.sh"]"#)
        .has(r#"content = "a\nb""#);
}

#[test]
fn private_ports_stay_out_of_the_service() {
    service("expose: [81]\nports: ['127.0.0.1:82:80', '[::1]:83:80', {host_ip: 10.0.0.1, published: 84, target: 80}, '${IP}:85:80']")
        .has(r#"listen = "tcp:127.0.0.1:82""#)
        .has(r#"listen = "tcp:[::1]:83""#)
        .has(r#"listen = "tcp:10.0.0.1:84""#)
        .has(r#"listen = "tcp:${var.ip}:85""#)
        .lacks("service =");
}

#[test]
fn port_22_needs_an_address_and_a_lone_port_is_a_guess() {
    service("ports:\n- 22:22\n- 80")
        .has(r#"service = { address = var.web_address, ports = ["22:22", "80:80"] }"#)
        .reports(Severity::Guess, 6, "random port");
}

#[test]
fn mounts_are_told_apart_and_each_guess_is_reported() {
    let compose = web(
        "volumes:\n- ./data/:/data\n- ./conf:/etc/app\n- /mnt/media:/media:ro\n- /etc/localtime:/etc/localtime:ro\n- ./gone.yml:/gone.yml",
    );
    project(
        &[("compose.yaml", &compose), ("conf/sub/a.yml", "")],
        |_| {},
    )
    .has(r#"`mounts`. data = { path = "/data" }"#)
    .has(r#""/etc/app/sub/a.yml" = { content = file("${path.module}/files/conf/sub/a.yml")"#)
    .has(r#"media = { source = "/mnt/media" path = "/media" read_only = true shift = true }"#)
    .has("TZ = var.time_zone")
    .has("file(var.gone_yml_path)")
    .reports(Severity::Todo, 5, "into the volume demo-web-data")
    .reports(Severity::Guess, 6, "config files")
    .reports(Severity::Guess, 7, "folder of the member");
}

#[test]
fn services_share_a_stack_their_volumes_and_their_names() {
    file("services:\n  My_App:\n    image: a\n    container_name: box\n    volumes: ['files:/a']\n    depends_on: [db]\n  db:\n    image: b\n    volumes: ['files:/b:ro']\n")
        .has(r#"name = "demo" isolated = true volumes = { files = {} }"#)
        .has(r#"name = "demo-my-app""#)
        .has(r#"aliases = ["box", "my_app"]"#)
        .has(r#"{ path = "/b", from_stack = "files", read_only = true }"#)
        .has("needs = [homelab_app.db.name]");
}

#[test]
fn raw_keys_and_devices_take_what_has_no_attribute() {
    for (settings, hcl) in [
        ("mem_limit: 1.5g", r#""limits.memory" = "1536MiB""#),
        (
            "deploy: {resources: {limits: {cpus: '0.5'}}}",
            r#""limits.cpu.allowance" = "50ms/100ms""#,
        ),
        ("cpuset: '1'", r#""limits.cpu" = "1-1""#),
        ("privileged: true", r#""security.privileged" = "true""#),
        ("cap_drop: [NET_RAW]", "lxc.cap.drop = net_raw"),
        ("devices: ['/dev/dri:/dev/dri']", r#"type = "gpu""#),
        (
            "network_mode: host\nports: ['80']",
            "lan = { parent = var.lan_interface }",
        ),
        ("user: www-data", r#"user = "www-data""#),
    ] {
        service(settings).has(hcl).lacks("service =");
    }
}

#[test]
fn a_dropped_restriction_is_a_warning() {
    for settings in [
        "read_only: true",
        "security_opt: ['apparmor:strict']",
        "cpu_quota: 5000",
        "tmpfs: /tmp:noexec",
        "runtime: runsc",
        "devices: ['/dev/sda:/dev/sda:r']",
    ] {
        service(settings)
            .has("demo-web")
            .reports(Severity::Warning, 4, "");
    }
    file(&(web("networks: [back]") + "networks:\n  back:\n    internal: true\n")).reports(
        Severity::Warning,
        7,
        "internal",
    );
    file(&(web("networks: [back]") + "  other: {image: a}\n")).reports(
        Severity::Warning,
        4,
        "keep some services apart",
    );
}

#[test]
fn labels_become_sites_without_opening_a_port() {
    let site = r#"{ "a.example.org" = ["${homelab_app.web.workloads["0"].addresses[0]}:81"] }"#;
    let traefik = "labels:\n- traefik.http.routers.a.rule=Host(`a.example.org`)\n- traefik.http.services.a.loadbalancer.server.port=81";
    for labels in [
        traefik,
        "labels: {caddy: a.example.org, caddy.reverse_proxy: '{{upstreams 81}}'}",
    ] {
        service(labels)
            .has(r#"var.web_address == null ? "${homelab_app.web.workloads["0"].addresses[0]}:81" : "${var.web_address}:81""#)
            .has(r#"service = var.web_address == null ? null : { address = var.web_address, ports = ["81"] }"#)
            .has("default = null");
    }
    service(&format!(
        "{traefik}\n- traefik.http.routers.a.middlewares=auth-redirect"
    ))
    .has(&format!("restricted_sites = {site}"))
    .lacks("proxy_sites")
    .lacks("service =")
    .reports(Severity::Warning, 5, "middlewares");
    service(&traefik.replace("a.example.org", "${HOST}")).has("(var.host) = [");
}

#[test]
fn a_route_with_an_address_uses_the_published_port_or_adds_one() {
    let labels = "labels: {caddy: a.example.org, caddy.reverse_proxy: '{{upstreams 81}}'}";
    service(&format!("{labels}\nports: ['8081:81']"))
        .has(r#": "${var.web_address}:8081""#)
        .has(r#"service = { ports = ["8081:81"], address = var.web_address }"#);
    service(&format!("{labels}\nports: ['${{PORT:-8081}}:81']"))
        .has(r#": "${var.web_address}:${var.port}""#);
    service(&format!("{labels}\nports: ['81:81/udp']"))
        .has(r#"concat(["81:81/udp"], var.web_address == null ? [] : ["81"])"#);
}

#[test]
fn what_cannot_work_is_an_error_with_its_line_and_all_come_at_once() {
    let settings = "volumes: ['/var/run/docker.sock:/var/run/docker.sock:ro']\nnetwork_mode: service:vpn\nscale: 2\nprivilged: true\nenvironment: {A: \"a\\nb\"}\nstop_signal: NOPE\ndepends_on: [gone]";
    let outcome = file(&(web(settings) + "  init: {image: a, depends_on: [init]}\n"));
    for (line, text) in (4..).zip([
        "Docker socket",
        "past a VPN",
        "`--skip web`",
        "`privileged`?",
        "line break",
        "stop signal",
        "no service gone",
        "circle",
    ]) {
        outcome.reports(Severity::Error, line, text);
    }
}

#[test]
fn the_usual_port_of_incus_gets_a_warning() {
    service("ports: ['8443:443']").reports(
        Severity::Warning,
        4,
        "Incus usually listens on port 8443",
    );
}

#[test]
fn the_host_name_and_the_init_are_kept() {
    service("hostname: broker\ninit: true")
        .has(r#"hostname = "broker""#)
        .has("init = true");
    service("hostname: a b").reports(Severity::Error, 4, "host name");
}

#[test]
fn the_check_of_the_image_runs_where_compose_relies_on_it() {
    let waiting = |condition| {
        format!("  other: {{image: a, depends_on: {{web: {{condition: service_{condition}}}}}}}\n")
    };
    file(&(web("") + &waiting("healthy"))).has("check = { image = {} }");
    file(&(web("") + &waiting("started")))
        .has("needs = [homelab_app.web.name]")
        .lacks("depends_on")
        .lacks("check =");
    file(&(web("healthcheck: {test: a}") + &waiting("healthy")))
        .has("exec = {")
        .lacks("image = {}");
    service("healthcheck: {interval: 7s}")
        .has("check = { image = {} }")
        .has(r#"interval = "7s""#);
    for off in ["disable: true", "test: [NONE]"] {
        service(&format!("healthcheck: {{{off}}}")).has("check = { running = {} }");
    }
}

#[test]
fn the_dns_server_of_docker_gets_a_warning() {
    service("environment: {RESOLVER: '127.0.0.11:53'}").reports(
        Severity::Warning,
        4,
        "no DNS server",
    );
    service("environment: {HOST: 127.0.0.110}")
        .has("HOST")
        .lacks("no DNS server");
}

#[test]
fn a_refused_traefik_names_its_successor() {
    file("services:\n  t:\n    image: traefik:3\n    volumes: ['/var/run/docker.sock:/var/run/docker.sock']")
        .reports(Severity::Error, 4, "module `proxy`");
}

#[test]
fn a_tmpfs_needs_no_value_for_an_option_that_is_left_out() {
    service("tmpfs: ['/run:uid=${OWNER},size=8m']")
        .has(r#"size = "8MiB""#)
        .reports(Severity::Warning, 4, "keeps only its size");
    for options in ["size=${SIZE}", "${OPTIONS}"] {
        service(&format!("tmpfs: ['/run:{options}']")).reports(Severity::Error, 4, "unset");
    }
}

#[test]
fn a_hook_before_the_start_is_left_out_with_a_warning() {
    service("pre_start: [{command: [prepare]}]")
        .has("homelab_app")
        .reports(Severity::Warning, 4, "No hooks run");
}

#[test]
fn further_groups_stay_unless_their_capabilities_are_dropped() {
    let groups = "group_add: [video, 109]";
    for capabilities in ["", "cap_drop: [ALL]\ncap_add: [CHOWN, SETGID, SETUID]"] {
        service(&format!("{groups}\n{capabilities}")).has(r#"groups = ["video", "109"]"#);
    }
    service(&format!("{groups}\ncap_drop: [ALL]"))
        .lacks("groups =")
        .reports(Severity::Warning, 4, "`group_add` is left out");
}

#[test]
fn a_service_with_an_open_input_gets_a_terminal() {
    for settings in ["tty: true", "stdin_open: true\ntty: false"] {
        service(settings).has("tty = true");
    }
    service("tty: false").lacks("tty =");
}
