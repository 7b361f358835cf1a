//! Tests when the stack is isolated.

use super::*;

const DB: &str = "  db: {image: b}\n";

#[test]
fn a_stack_without_published_ports_is_isolated() {
    file(&(web("") + DB)).has("isolated = true");
}

#[test]
fn published_ports_need_addresses_before_the_stack_is_isolated() {
    file(&(web("ports: ['8080:80']") + "  db: {image: b, ports: ['5432:5432']}\n"))
        .has("isolated = var.web_address != null && var.db_address != null")
        .has("address = var.db_address");
    file(&(web("labels: {caddy: a.example.org, caddy.reverse_proxy: '{{upstreams 80}}'}") + DB))
        .has("isolated = var.web_address != null");
}

#[test]
fn a_card_on_the_lan_keeps_the_stack_open() {
    file(&(web("network_mode: host") + DB)).lacks("isolated");
}

#[test]
fn a_lone_database_on_a_shared_network_is_isolated() {
    file(&(web("networks: [backend]") + "networks: {backend: {external: true}}"))
        .has("isolated = true");
}
