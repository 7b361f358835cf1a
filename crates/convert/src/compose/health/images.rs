//! The well-known images that open a port at their first start, with empty volumes and before any setup.
//!
//! VPN clients, proxies, AdGuard Home and Mosquitto don't belong here: their ports depend on other apps or on a config.

#[derive(Clone, Copy)]
pub(super) enum Server {
    Web(u16),
    /// Its image must have `grep`.
    Database(u16),
}

/// The first words of a `command` that still starts the database.
pub(super) const DATABASE_PROGRAMS: [&str; 6] = [
    "postgres",
    "mysqld",
    "mariadbd",
    "mongod",
    "redis-server",
    "valkey-server",
];

/// The public registries. In another one, the same name may be any image.
const REGISTRIES: [&str; 5] = [
    "docker.io/",
    "ghcr.io/",
    "lscr.io/",
    "quay.io/",
    "codeberg.org/",
];

pub(super) fn server(reference: &str) -> Option<Server> {
    let path = REGISTRIES
        .iter()
        .find_map(|registry| reference.strip_prefix(registry))
        .unwrap_or(reference);
    let (name, tag) = path.split_once([':', '@']).unwrap_or((path, ""));
    // These variants of PHP apps have no web server.
    if tag.contains("fpm") || tag.contains("cli") {
        return None;
    }
    let name = name.trim_start_matches("library/");
    database_port(name)
        .map(Server::Database)
        .or_else(|| web_port(name).map(Server::Web))
}

fn database_port(name: &str) -> Option<u16> {
    Some(match name {
        "mariadb" | "mysql" => 3306,
        "postgres" | "pgvector/pgvector" | "postgis/postgis" | "immich-app/postgres" => 5432,
        "redis" | "valkey/valkey" => 6379,
        "mongo" => 27017,
        _ => return None,
    })
}

fn web_port(name: &str) -> Option<u16> {
    Some(match name {
        "advplyr/audiobookshelf"
        | "freshrss/freshrss"
        | "gotify/server"
        | "linuxserver/bookstack"
        | "linuxserver/heimdall"
        | "matomo"
        | "nextcloud"
        | "vaultwarden/server"
        | "wallabag/wallabag"
        | "wordpress" => 80,
        "jc21/nginx-proxy-manager" => 81,
        "nodered/node-red" => 1880,
        "immich-app/immich-server" => 2283,
        "ghost" => 2368,
        "forgejo/forgejo"
        | "gethomepage/homepage"
        | "gitea/gitea"
        | "grafana/grafana"
        | "grafana/grafana-oss"
        | "redmine"
        | "requarks/wiki" => 3000,
        "louislam/uptime-kuma" => 3001,
        "deluan/navidrome" => 4533,
        "dgtlmoon/changedetection.io" => 5000,
        "actualbudget/actual-server" => 5006,
        "fallenbagel/jellyseerr" | "linuxserver/overseerr" => 5055,
        "n8nio/n8n" => 5678,
        "linuxserver/bazarr" => 6767,
        "linuxserver/radarr" => 7878,
        "paperless-ngx/paperless-ngx" => 8000,
        "adminer"
        | "fireflyiii/core"
        | "linuxserver/qbittorrent"
        | "linuxserver/sabnzbd"
        | "miniflux/miniflux"
        | "open-webui/open-webui" => 8080,
        "alexta69/metube" => 8081,
        "linuxserver/calibre-web" => 8083,
        "influxdb" => 8086,
        "jellyfin/jellyfin" | "linuxserver/jellyfin" => 8096,
        "home-assistant/home-assistant"
        | "homeassistant/home-assistant"
        | "linuxserver/homeassistant" => 8123,
        "linuxserver/tautulli" => 8181,
        "flaresolverr/flaresolverr" => 8191,
        "linuxserver/syncthing" | "syncthing/syncthing" => 8384,
        "linuxserver/lidarr" => 8686,
        "linuxserver/sonarr" => 8989,
        "mealie-recipes/mealie" => 9000,
        "prom/prometheus" => 9090,
        "linuxserver/transmission" => 9091,
        "prom/alertmanager" => 9093,
        "linuxserver/jackett" => 9117,
        "linuxserver/prowlarr" => 9696,
        "ollama/ollama" => 11434,
        "linuxserver/plex" | "plexinc/pms-docker" => 32400,
        _ => return None,
    })
}
