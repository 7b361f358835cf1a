//! The provider block, whose settings are shared with the resource, the data source and the ephemeral resource.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use tfplugin::{
    Attribute, Call, DataSource, Diagnostic, Diagnostics, EphemeralResource, Function, Provider,
    Resource, Schema, Value, parse_duration, validate_duration,
};

use crate::boxes::Boxes;
use crate::count::Count;
use crate::keys::Keys;
use crate::label::Label;

/// A shared handle to the provider's settings. Their `path` is `None` until `configure` receives a known `folder`.
#[derive(Clone, Default)]
pub(crate) struct Folder(Arc<Mutex<Settings>>);

#[derive(Clone, Default)]
struct Settings {
    path: Option<PathBuf>,
    /// The simulated latency of accessing the folder.
    latency: Duration,
}

impl Folder {
    /// Returns the folder's path. An unknown path fails here, at first use, instead of in `configure`.
    pub(crate) fn path(&self) -> Result<PathBuf, Diagnostic> {
        self.settings().path.ok_or_else(|| {
            Diagnostic::error("The folder of the boxes is not known").detail(
                "The provider's `folder` was unknown, or the provider was never configured.",
            )
        })
    }

    /// Sleeps for the simulated latency. Returns an error at once if the call is cancelled.
    pub(crate) async fn simulate_latency(&self, call: &Call) -> Result<(), Diagnostic> {
        tokio::select! {
            () = tokio::time::sleep(self.settings().latency) => Ok(()),
            () = call.until_stopped() => {
                Err(Diagnostic::error("Access to the folder was broken off"))
            }
        }
    }

    fn settings(&self) -> Settings {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    fn set(&self, settings: Settings) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = settings;
    }
}

#[derive(Default)]
pub(crate) struct Toy {
    folder: Folder,
}

#[async_trait]
impl Provider for Toy {
    fn schema(&self) -> Schema {
        Schema::new(0, "Keeps boxes in a folder.").attributes([
            Attribute::string("folder")
                .required()
                .describe("The folder, which has to exist."),
            Attribute::string("way")
                .optional()
                .validate(validate_duration)
                .describe("The simulated latency of accessing the folder, such as `100ms`."),
        ])
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        if config.attr("folder").as_str() == Some("") {
            diagnostics.push(Diagnostic::error("The folder has no name").at("folder"));
        }
    }

    async fn configure(&self, config: Value, _: &Call) -> Diagnostics {
        // Settings may be unknown during a plan. Accept that here: `Folder::path` fails later if the path is needed.
        let way = config.attr("way").as_str();
        self.folder.set(Settings {
            path: config.attr("folder").as_str().map(PathBuf::from),
            latency: way
                .and_then(|text| parse_duration(text).ok())
                .unwrap_or_default(),
        });
        Diagnostics::new()
    }

    fn resources(&self) -> Vec<(&'static str, Arc<dyn Resource>)> {
        vec![("toy_box", Arc::new(Boxes::new(self.folder.clone())))]
    }

    fn data_sources(&self) -> Vec<(&'static str, Arc<dyn DataSource>)> {
        vec![("toy_count", Arc::new(Count::new(self.folder.clone())))]
    }

    fn ephemeral_resources(&self) -> Vec<(&'static str, Arc<dyn EphemeralResource>)> {
        vec![("toy_key", Arc::new(Keys::new(self.folder.clone())))]
    }

    fn functions(&self) -> Vec<(&'static str, Arc<dyn Function>)> {
        vec![("label", Arc::new(Label))]
    }
}
