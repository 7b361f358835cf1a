//! Drives headless Chromium through ChromeDriver.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use super::TIMEOUT;
use super::network::{Daemon, ask};
use crate::process::{tool, wait_until};
use crate::tofu::{on_path, target};

const DRIVER: &str = "127.0.0.1:9515";

/// The name, width and height of each screen.
const SCREENS: [(&str, u32, u32); 2] = [("phone", 360, 740), ("desktop", 1280, 800)];

pub(super) struct Browser {
    _driver: Daemon,
    session: String,
}

impl Browser {
    pub(super) fn start() -> Result<Browser> {
        let mut driver =
            Daemon::start(tool("chromedriver", &["--port=9515"]), tempfile::tempdir()?)?;
        driver.wait_until_ready(DRIVER, "/status")?;
        let mut arguments = vec![
            "--headless",
            "--disable-gpu",
            "--disable-quic",
            "--no-first-run",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
            "--disable-dev-shm-usage",
            "--hide-scrollbars",
        ];
        // Chromium refuses to start its sandbox as root.
        arguments.extend(
            rustix::process::geteuid()
                .is_root()
                .then_some("--no-sandbox"),
        );
        let wanted = json!({
            "goog:chromeOptions": { "binary": on_path("chromium"), "args": arguments },
            "goog:loggingPrefs": { "browser": "WARNING" },
        });
        let session = post(
            "/session",
            &json!({ "capabilities": { "alwaysMatch": wanted } }),
        )?;
        let session = session["sessionId"]
            .as_str()
            .context("a session")?
            .to_owned();
        Ok(Browser {
            _driver: driver,
            session,
        })
    }

    fn command(&self, path: &str, body: &Value) -> Result<Value> {
        post(&format!("/session/{}/{path}", self.session), body)
    }

    /// Sends a command of the DevTools protocol.
    pub(super) fn devtools(&self, command: &str, parameters: &Value) -> Result<Value> {
        self.command(
            "goog/cdp/execute",
            &json!({ "cmd": command, "params": parameters }),
        )
    }

    pub(super) fn open(&self, address: &str) -> Result<()> {
        self.command("url", &json!({ "url": format!("http://{address}/") }))
            .map(drop)
    }

    /// Returns the value of a JavaScript expression, in which `$` finds an element by its selector.
    pub(super) fn evaluate(&self, expression: &str) -> Result<Value> {
        let script = format!(
            "const $ = (selector) => document.querySelector(selector); return ({expression});"
        );
        self.command("execute/sync", &json!({ "script": script, "args": [] }))
    }

    pub(super) fn expect(&self, condition: &str) -> Result<()> {
        ensure!(
            self.evaluate(condition)? == true,
            "{condition} is false on this page:\n{}",
            self.text()?
        );
        Ok(())
    }

    /// Returns the visible text, with single spaces between its words.
    pub(super) fn text(&self) -> Result<String> {
        let text = self.evaluate("document.body.innerText")?;
        Ok(Vec::from_iter(text.as_str().unwrap_or_default().split_whitespace()).join(" "))
    }

    /// Waits until the page shows all of `texts`, without reloading it.
    pub(super) fn wait_for(&self, texts: &[&str]) -> Result<()> {
        let shows = || {
            self.text()
                .map(|shown| texts.iter().all(|text| shown.contains(text)))
        };
        wait_until(&format!("the page shows {texts:?}"), TIMEOUT, shows)
            .with_context(|| self.text().unwrap_or_default())
    }

    /// Fails if the page has logged a warning or an error, such as a request that its policy has blocked.
    pub(super) fn expect_empty_log(&self) -> Result<()> {
        let log = self.command("se/log", &json!({ "type": "browser" }))?;
        ensure!(log == json!([]), "the browser has logged {log:#}");
        Ok(())
    }

    /// Checks the page on each screen, in light and dark. With `SCREENSHOTS=1`, saves them in `target/screenshots`.
    pub(super) fn check_screens(&self, name: &str) -> Result<()> {
        for (screen, width, height) in SCREENS {
            let metrics = json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": screen == "phone" });
            self.devtools("Emulation.setDeviceMetricsOverride", &metrics)?;
            for scheme in ["dark", "light"] {
                let features =
                    json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] });
                self.devtools("Emulation.setEmulatedMedia", &features)?;
                let name = format!("{name}-{screen}-{scheme}");
                if std::env::var_os("SCREENSHOTS").is_some() {
                    self.save_screenshot(&name, width)?;
                }
                let is_dark = scheme == "dark";
                self.expect(&format!(
                    "document.documentElement.scrollWidth === {width} && \
                     (getComputedStyle(document.body).backgroundColor.match(/\\d+/)[0] < 128) === {is_dark}"
                ))
                .context(name)?;
            }
        }
        Ok(())
    }

    fn save_screenshot(&self, name: &str, width: u32) -> Result<()> {
        let height = self.evaluate("Math.min(document.body.scrollHeight, 3000)")?;
        let clip = json!({ "x": 0, "y": 0, "width": width, "height": height, "scale": 1 });
        let picture = self.devtools(
            "Page.captureScreenshot",
            &json!({ "clip": clip, "captureBeyondViewport": true }),
        )?;
        let picture = BASE64_STANDARD.decode(picture["data"].as_str().context("a picture")?)?;
        let folder = target().join("screenshots");
        fs::create_dir_all(&folder)?;
        Ok(fs::write(folder.join(format!("{name}.png")), picture)?)
    }
}

fn post(path: &str, body: &Value) -> Result<Value> {
    let (head, answer) = ask(
        DRIVER,
        ("POST", path),
        "application/json",
        &body.to_string(),
    )?;
    let value = serde_json::from_str::<Value>(&answer)?["value"].take();
    ensure!(head.status() == 200, "{body}: {}", value["message"]);
    Ok(value)
}
