//! Reads the names that the shell completes.

use std::ffi::OsString;
use std::time::Duration;

use clap::{Args as _, Command, FromArgMatches as _};
use domain_fleet::store::Progress;
use reconcile::snapshot;

use super::connection::Connection;
use crate::arguments::CONNECTION;

/// The shell is blocked meanwhile.
const TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Names {
    pub(crate) apps: Vec<String>,
    pub(crate) jobs: Vec<String>,
    pub(crate) stacks: Vec<String>,
    pub(crate) members: Vec<String>,
}

impl Names {
    /// Asks the cluster that the unfinished command line `words` would use. Prints nothing, even after an error.
    pub(crate) fn read(words: impl Iterator<Item = OsString>) -> Option<Self> {
        let command = Connection::augment_args(Command::new("").no_binary_name(true));
        let matches = command
            .try_get_matches_from(connection_options(words))
            .ok()?;
        let (cluster, _) = Connection::from_arg_matches(&matches)
            .ok()?
            .cluster_with_warnings()
            .ok()?;
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let read = async { tokio::time::timeout(TIMEOUT, snapshot::read_basic(&cluster)).await };
        let seen = runtime
            .enable_all()
            .build()
            .ok()?
            .block_on(read)
            .ok()?
            .ok()?;
        let fleet = &seen.fleet;
        let apps = fleet
            .apps
            .iter()
            .filter(|(_, record)| record.progress() != Progress::Gone);
        let stacks = fleet
            .stacks
            .keys()
            .filter(|name| fleet.stack(name).is_some());
        Some(Self {
            apps: apps.map(|(name, _)| name.clone()).collect(),
            jobs: fleet.live_jobs().map(|(name, _)| name.to_owned()).collect(),
            stacks: stacks.cloned().collect(),
            members: seen.listing.machine_names(),
        })
    }
}

fn connection_options(mut words: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut options = Vec::new();
    while let Some(word) = words.next() {
        let text = word.to_string_lossy().into_owned();
        match text.split_once('=') {
            Some((name, _)) if CONNECTION.contains(&name) => options.push(word),
            None if CONNECTION.contains(&text.as_str()) => {
                options.extend([word].into_iter().chain(words.next()))
            }
            _ => {}
        }
    }
    options
}
