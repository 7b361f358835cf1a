//! Tests the check of a service without `healthcheck`.

use super::*;

fn app(settings: &str) -> Outcome {
    file(&format!("services:\n  app: {{image: {settings}}}\n"))
}

#[test]
fn a_known_server_gets_a_check_of_the_port_that_the_file_uses() {
    for settings in [
        "'lscr.io/linuxserver/sonarr:${TAG}', ports: ['9898:9898', '80:8989']",
        "linuxserver/sonarr, ports: ['80:8989'], environment: {DB_PORT: 5432}",
        "linuxserver/sonarr, labels: [traefik.http.services.a.loadbalancer.server.port=8989]",
    ] {
        app(settings)
            .has("tcp = { port = 8989 }")
            .reports(Severity::Guess, 2, "usual port");
    }
}

#[test]
fn a_database_gets_a_check_that_opens_no_connection() {
    app("'docker.io/library/mariadb:11'").has(":0CEA [0:]* 0A");
    app("redis, command: redis-server --save 60 1").has(":18EB [0:]* 0A");
}

#[test]
fn a_port_that_may_stay_closed_gets_no_check() {
    for settings in [
        "qmcgaw/gluetun, ports: ['8080:8080']",
        "adguard/adguardhome, ports: ['80:80']",
        "linuxserver/sonarr, ports: ['8989:8990']",
        "linuxserver/qbittorrent, ports: ['8080:8080'], environment: {WEBUI_PORT: 8081}",
        "'nextcloud:fpm', ports: ['80:80']",
        "nextcloud, ports: ['80:80'], entrypoint: /cron.sh",
        "registry.example.org/postgres",
        "postgres, command: sleep 1000",
        "postgres, command: -p 5433",
        "postgres, environment: {PGPORT: 5433}",
        "redis, command: redis-server /data/redis.conf",
        "mariadb, volumes: ['./my.cnf:/etc/mysql/my.cnf']",
        "postgres, restart: 'no'",
    ] {
        app(settings).has("demo-app").lacks("check =");
    }
    app("a, ports: ['80:80']").reports(Severity::Todo, 2, "`health.check`");
}

#[test]
fn a_disabled_check_stays_disabled() {
    app("postgres, healthcheck: {disable: true}")
        .has("running = {}")
        .lacks("exec");
}

#[test]
fn the_suggested_check_has_a_tcp_port_of_the_service() {
    let with = |ports| {
        file(&format!(
            "services: {{app: {{image: own, ports: [{ports}]}}}}"
        ))
    };
    with("'53:53/udp', '81:8096'").reports(Severity::Todo, 1, "{ tcp = { port = 8096 } }");
    with("'53:53/udp'").reports(Severity::Todo, 1, "{ exec = ");
}
