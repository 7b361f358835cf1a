//! A client for the Miniflux API, which logs in as `admin` from the LAN.

use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::scenarios::service::client::Client;
use crate::{http, process};

/// The password of `admin`.
pub(crate) const PASSWORD: &str = "battery-staple";

const PATIENCE: Duration = Duration::from_secs(30);

pub(crate) fn add_category(client: &Client, title: &str) -> Result<()> {
    categories(client, "POST", &json!({ "title": title }).to_string()).map(drop)
}

/// Checks that Miniflux has this category, its own "All", and no other.
pub(crate) fn expect_category(client: &Client, title: &str) -> Result<()> {
    let listed = categories(client, "GET", "")?;
    let listed = listed.as_array().into_iter().flatten();
    let titles: Vec<&str> = listed.filter_map(|one| one["title"].as_str()).collect();
    ensure!(titles == ["All", title], "Miniflux has {titles:?}");
    Ok(())
}

fn categories(client: &Client, method: &str, body: &str) -> Result<Value> {
    let login = format!("Basic {}", STANDARD.encode(format!("admin:{PASSWORD}")));
    let (head, answer) = process::in_network(&client.network, || {
        let stream = TcpStream::connect_timeout(&client.address, PATIENCE)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        let (request, headers) = ((method, "/v1/categories"), [("Authorization", &*login)]);
        Ok(http::ask(stream, request, &headers, body.as_bytes())?)
    })?;
    ensure!(
        head.status() < 300,
        "Miniflux answers {method} with status {}: {}",
        head.status(),
        String::from_utf8_lossy(&answer)
    );
    Ok(serde_json::from_slice(&answer)?)
}
