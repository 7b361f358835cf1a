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

pub(crate) struct Browser {
    _driver: Daemon,
    session: String,
}

impl Browser {
    pub(crate) fn start() -> Result<Browser> {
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
            // curl checks the certificates of the console.
            "acceptInsecureCerts": true,
            "timeouts": { "script": TIMEOUT.as_millis() },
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
    pub(crate) fn devtools(&self, command: &str, parameters: &Value) -> Result<Value> {
        self.command(
            "goog/cdp/execute",
            &json!({ "cmd": command, "params": parameters }),
        )
    }

    pub(crate) fn open(&self, address: &str) -> Result<()> {
        self.visit(&format!("http://{address}/"))
    }

    pub(crate) fn visit(&self, url: &str) -> Result<()> {
        self.command("url", &json!({ "url": url })).map(drop)
    }

    /// Waits until an element takes a command of the user, such as `click`. A covered or hidden element takes none.
    fn operate(&self, xpath: &str, command: &str, body: &Value) -> Result<()> {
        let attempt = || {
            let found = self.command("element", &json!({ "using": "xpath", "value": xpath }))?;
            let id = found
                .as_object()
                .and_then(|one| one.values().next()?.as_str());
            self.command(
                &format!("element/{}/{command}", id.context("no element")?),
                body,
            )
        };
        wait_until(&format!("{xpath} takes {command}"), TIMEOUT, || {
            Ok(attempt().is_ok())
        })
        .with_context(|| format!("{:?}: {}", attempt().err(), self.text().unwrap_or_default()))
    }

    /// Clicks the first button or link whose text begins with `label`. While a dialog is open, that is one of its own.
    pub(crate) fn click(&self, label: &str) -> Result<()> {
        let within = "ancestor::dialog[@open] or not(//dialog[@open] or ancestor::dialog)";
        let xpath = format!(
            "//*[self::a or self::button][starts-with(normalize-space(), '{label}')][not(@disabled or ancestor-or-self::*[@hidden])][{within}]"
        );
        self.operate(&xpath, "click", &json!({}))
    }

    /// Types into the field whose label has this text.
    pub(crate) fn fill(&self, label: &str, text: &str) -> Result<()> {
        let xpath = format!("//label[contains(., '{label}')]//input");
        self.operate(&xpath, "value", &json!({ "text": text }))
    }

    pub(crate) fn use_phone(&self) -> Result<()> {
        self.use_screen(SCREENS[0])
    }

    fn use_screen(&self, (screen, width, height): (&str, u32, u32)) -> Result<()> {
        let metrics = json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": screen == "phone" });
        self.devtools("Emulation.setDeviceMetricsOverride", &metrics)
            .map(drop)
    }

    /// Returns the value of a JavaScript expression, in which `$` finds an element by its selector.
    pub(crate) fn evaluate(&self, expression: &str) -> Result<Value> {
        let script = format!(
            "const $ = (selector) => document.querySelector(selector); return ({expression});"
        );
        self.command("execute/sync", &json!({ "script": script, "args": [] }))
    }

    pub(crate) fn expect(&self, condition: &str) -> Result<()> {
        ensure!(
            self.evaluate(condition)? == true,
            "{condition} is false on this page:\n{}",
            self.text()?
        );
        Ok(())
    }

    /// Returns the visible text, with single spaces between its words.
    pub(crate) fn text(&self) -> Result<String> {
        let text = self.evaluate("document.body.innerText")?;
        Ok(Vec::from_iter(text.as_str().unwrap_or_default().split_whitespace()).join(" "))
    }

    /// Waits until the page shows all of `texts`, without reloading it.
    pub(crate) fn wait_for(&self, texts: &[&str]) -> Result<()> {
        let shows = || {
            self.text()
                .map(|shown| texts.iter().all(|text| shown.contains(text)))
        };
        wait_until(&format!("the page shows {texts:?}"), TIMEOUT, shows)
            .with_context(|| self.text().unwrap_or_default())
    }

    /// Fails if the page has logged a warning or an error, such as a request that its policy has blocked.
    pub(crate) fn expect_empty_log(&self) -> Result<()> {
        let log = self.command("se/log", &json!({ "type": "browser" }))?;
        ensure!(log == json!([]), "the browser has logged {log:#}");
        Ok(())
    }

    /// Checks the page on each screen, in light and dark. With `SCREENSHOTS=1`, saves them in `target/screenshots`.
    pub(crate) fn check_screens(&self, name: &str) -> Result<()> {
        for (screen, width, height) in SCREENS {
            self.use_screen((screen, width, height))?;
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
        let height =
            self.evaluate("Math.min(Math.max(document.body.scrollHeight, innerHeight), 3000)")?;
        let clip = json!({ "x": 0, "y": 0, "width": width, "height": height, "scale": 1 });
        // A dialog belongs to the window, and not to the whole page.
        let area = match self.evaluate("$('dialog[open]')")? {
            Value::Null => json!({ "clip": clip, "captureBeyondViewport": true }),
            _ => json!({}),
        };
        let picture = self.devtools("Page.captureScreenshot", &area)?;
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
