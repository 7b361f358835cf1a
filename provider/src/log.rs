//! Forwards the events of `reconcile` to OpenTofu, which shows them under `TF_LOG`.

use std::io;

use tracing::{Level, Metadata};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::prelude::*;

/// Installs the `tracing` subscriber. It logs only events from `reconcile`, as other crates' events may hold secrets.
pub(crate) fn listen() {
    let format = tracing_subscriber::fmt::layer()
        .without_time()
        .with_level(false)
        .with_target(false)
        .with_writer(Host(Level::INFO));
    let ours = Targets::new().with_target("reconcile", Level::TRACE);
    tracing_subscriber::registry()
        .with(format)
        .with(ours)
        .init();
}

/// A writer that sends each `tracing` event to OpenTofu as one log line, at the given `Level`.
struct Host(Level);

impl MakeWriter<'_> for Host {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        Self(self.0)
    }

    fn make_writer_for(&self, metadata: &Metadata<'_>) -> Self {
        Self(*metadata.level())
    }
}

impl io::Write for Host {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let write = match self.0 {
            Level::ERROR => tfplugin::log::error,
            Level::WARN => tfplugin::log::warn,
            Level::INFO => tfplugin::log::info,
            Level::DEBUG => tfplugin::log::debug,
            Level::TRACE => tfplugin::log::trace,
        };
        write(String::from_utf8_lossy(line).trim(), &[]);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
