//! The few calls of Podman's API that the agent needs. Each error names what has failed.

mod archive;
mod create;
mod http;
mod list;
mod record;
mod storage;
mod volume;

use core::time::Duration;
use std::path::PathBuf;

use bytes::Bytes;
use domain_devices::config::Config;
use domain_devices::image::{ImageInfo, ImageName};
use domain_devices::pass::{Observed, STOP_GRACE};
use hyper::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};
use tokio::sync::OnceCell;

use http::{Call, Error};

/// The labels are the only record of what the agent has created.
const DEVICE_LABEL: &str = "io.homelab-ops.device";
const APP_LABEL: &str = "io.homelab-ops.app";
const HASH_LABEL: &str = "io.homelab-ops.hash";

const PULL_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// The lines of output that explain an exit.
const LAST_LINES: usize = 5;

pub(crate) struct Podman {
    socket: PathBuf,
    device: String,
    /// The folder of the images and containers. Podman needs seconds to name it on a slow machine.
    storage: OnceCell<PathBuf>,
}

impl Podman {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            socket: config.podman_socket.clone(),
            device: config.name.clone(),
            storage: OnceCell::new(),
        }
    }

    /// Pulls an image unless Podman has it. Returns whether it has pulled.
    pub(crate) async fn pull(&self, image: &ImageName) -> Result<bool, String> {
        let (name, what) = (escape(&image.name), format!("pull {}", image.name));
        if self
            .exists(&format!("images/{name}"))
            .await
            .map_err(failed(&what))?
        {
            return Ok(false);
        }
        let verify = if image.is_plain_http {
            "&tlsVerify=false"
        } else {
            ""
        };
        let call = Call::post(format!("images/pull?reference={name}&quiet=true{verify}"))
            .timeout(PULL_TIMEOUT);
        let answer = self.send(call).await.map_err(failed(&what))?;
        // The status is 200 also after a failure.
        let mut reports = serde_json::Deserializer::from_slice(&answer)
            .into_iter::<Json>()
            .map_while(Result::ok);
        match reports.find_map(|report| Some(report["error"].as_str()?.to_owned())) {
            Some(error) => Err(format!("Podman can't {what}: {error}")),
            None => Ok(true),
        }
    }

    /// Removes the name of an image, unless a user has given that name to another image. Podman deletes an image with its
    /// last name, and refuses that while a container uses it.
    pub(crate) async fn remove_image(&self, name: &str, id: &str) -> Result<(), String> {
        let path = format!("images/{}", escape(name));
        let result = match self.json::<Json>(Call::get(format!("{path}/json"))).await {
            Ok(image) if image["Id"] == id => {
                self.send_unless_gone(Call::new(Method::DELETE, path)).await
            }
            Ok(_) | Err(Error::NotFound(_)) => Ok(()),
            Err(error) => Err(error),
        };
        result.map_err(failed(&format!("delete the image {name}")))
    }

    pub(crate) async fn image(&self, image: &ImageName) -> Result<ImageInfo, String> {
        let call = Call::get(format!("images/{}/json", escape(&image.name)));
        let image: Json = self
            .json(call)
            .await
            .map_err(failed(&format!("inspect {}", image.name)))?;
        let text = |value: &Json| value.as_str().unwrap_or_default().to_owned();
        let volumes = image["Config"]["Volumes"].as_object().into_iter().flatten();
        Ok(ImageInfo {
            id: text(&image["Id"]),
            architecture: text(&image["Architecture"]),
            user: text(&image["Config"]["User"]),
            volumes: volumes.map(|(path, _)| path.clone()).collect(),
        })
    }

    pub(crate) async fn stop(&self, container: &Observed) -> Result<(), String> {
        let call = Call::post(format!(
            "containers/{}/stop?timeout={}",
            container.id,
            STOP_GRACE.as_secs()
        ));
        self.send_unless_gone(call)
            .await
            .map_err(failed(&format!("stop container {}", container.name)))
    }

    /// Removes a container, and keeps its volumes.
    pub(crate) async fn remove(&self, id: &str) -> Result<(), String> {
        let call = Call::new(Method::DELETE, format!("containers/{id}?force=true"));
        self.send_unless_gone(call)
            .await
            .map_err(failed("remove a container"))
    }

    pub(crate) async fn start(&self, name: &str) -> Result<(), String> {
        let started = self
            .send(Call::post(format!("containers/{}/start", escape(name))))
            .await;
        started
            .map(drop)
            .map_err(failed(&format!("start container {name}")))
    }

    /// Fails unless the container runs.
    pub(crate) async fn inspect(&self, name: &str) -> Result<(), String> {
        let container = self
            .json::<Json>(Call::get(format!("containers/{name}/json")))
            .await;
        let state = &container.map_err(failed(&format!("inspect container {name}")))?["State"];
        if state["Running"] == true {
            return Ok(());
        }
        Err(format!(
            "container {name} has exited with code {} right after its start",
            state["ExitCode"]
        ))
    }

    /// Runs a command in a container, and returns its exit code and output.
    pub(crate) async fn exec(
        &self,
        id: &str,
        command: &[String],
        timeout: Duration,
    ) -> Result<(i64, String), String> {
        let run = async {
            let settings = json!({ "Cmd": command, "AttachStdout": true, "AttachStderr": true });
            let created = self
                .json::<Json>(Call::post(format!("containers/{id}/exec")).json(&settings))
                .await?;
            let session = format!("exec/{}", created["Id"].as_str().unwrap_or_default());
            let output = self
                .send(
                    Call::post(format!("{session}/start"))
                        .json(&json!({}))
                        .timeout(timeout),
                )
                .await;
            if output.is_err() {
                // Each check that hangs would leave a process behind. Podman 4 may lack this call.
                let _ = self
                    .send(Call::post(format!("{session}/remove")).json(&json!({ "Force": true })))
                    .await;
            }
            let output = output?;
            let code = self
                .json::<Json>(Call::get(format!("{session}/json")))
                .await?["ExitCode"]
                .as_i64();
            Ok((code.unwrap_or(-1), demultiplex(&output)))
        };
        run.await.map_err(failed("run the health command"))
    }

    /// Returns the last lines that a container has printed, or nothing after an error.
    pub(crate) async fn last_output(&self, id: &str) -> String {
        let logs = self
            .send(Call::get(format!(
                "containers/{id}/logs?stdout=true&stderr=true&tail={LAST_LINES}"
            )))
            .await;
        demultiplex(&logs.unwrap_or_default())
    }

    async fn exists(&self, path: &str) -> Result<bool, Error> {
        match self.send(Call::get(format!("{path}/exists"))).await {
            Err(Error::NotFound(_)) => Ok(false),
            answer => answer.map(|_| true),
        }
    }

    async fn send_unless_gone(&self, call: Call) -> Result<(), Error> {
        match self.send(call).await {
            Err(Error::NotFound(_)) => Ok(()),
            answer => answer.map(drop),
        }
    }

    async fn json<T: DeserializeOwned>(&self, call: Call) -> Result<T, Error> {
        serde_json::from_slice(&self.send(call).await?)
            .map_err(|_| Error::Failed("its answer is malformed".to_owned()))
    }

    async fn send(&self, call: Call) -> Result<Bytes, Error> {
        Ok(call.send(&self.socket).await?.into_body())
    }
}

fn failed(what: &str) -> impl Fn(Error) -> String {
    move |error| format!("Podman can't {what}: {error}")
}

fn escape(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

/// Joins the frames of stdout and stderr. Each has a header of eight bytes, which ends with its length.
fn demultiplex(mut frames: &[u8]) -> String {
    let mut text = Vec::new();
    while let Some((&[_, _, _, _, length @ ..], rest)) = frames.split_first_chunk::<8>() {
        let (frame, rest) = rest.split_at((u32::from_be_bytes(length) as usize).min(rest.len()));
        text.extend(frame);
        frames = rest;
    }
    String::from_utf8_lossy(&text).trim().to_owned()
}
