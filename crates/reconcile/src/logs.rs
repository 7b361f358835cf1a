//! Reads kept logs through the Incus API. A kept log is a workload's console output, which LXC writes to a file (a
//! segment) in the instance's log folder.

pub(crate) mod lxc;
mod reader;

use std::collections::BTreeMap;

use domain_fleet::observation::{Observation, Workload};
use domain_fleet::store::rollout_record::crash::Crash;
use domain_spec::app::place::Place;
use domain_spec::app::secret::redact;
use domain_spec::logs;
use domain_spec::value::moment::Moment;
use domain_workloads::logs::{crash, parse};
use incus::instance;
use incus::log::{self, Part, Range};

use crate::clock;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::store::AppRecord;

pub use reader::Reader;

/// How many bytes to read from the end of a log. This is much more than an error quotes, so that redaction doesn't miss
/// a secret that is cut in half.
const LAST_OUTPUT: usize = 128 << 10;

/// The log of one generation.
#[derive(Debug, Clone)]
pub struct Segment {
    pub name: String,
    pub place: Place,
    pub generation: u64,
    /// The instance whose log folder has the files.
    pub holder: String,
    /// Whether `holder` itself writes to the segment. Otherwise the segment is complete and no longer grows.
    pub is_own: bool,
}

/// Lists the segments in the folders of `workloads`, by place and generation.
pub async fn segments(
    cluster: &Cluster,
    observation: &Observation,
    workloads: &[&Workload],
) -> Result<Vec<Segment>, Error> {
    let mut found = BTreeMap::new();
    for workload in workloads {
        let Some(own) = observation.kept_logs.get(&workload.name) else {
            continue;
        };
        let names = match cluster
            .client
            .send(log::list(&cluster.project, &workload.name))
            .await
        {
            Err(error) if error.is_not_found() => continue,
            names => names?,
        };
        for (generation, name) in names
            .into_iter()
            .filter_map(|name| Some((logs::generation(&name)?, name)))
        {
            let (key, is_own) = ((&workload.place, generation), name == *own);
            if is_own || !found.contains_key(&key) {
                found.insert(
                    key,
                    Segment {
                        name,
                        place: workload.place.clone(),
                        generation,
                        holder: workload.name.clone(),
                        is_own,
                    },
                );
            }
        }
    }
    Ok(found.into_values().collect())
}

/// Returns the end of a workload's output, or `None` if it has no kept log.
pub(crate) async fn last_output(
    cluster: &Cluster,
    workload: &str,
) -> Result<Option<String>, Error> {
    let config = match cluster
        .client
        .send(instance::get(&cluster.project, workload))
        .await
    {
        Err(error) if error.is_not_found() => None,
        instance => instance?.config,
    };
    let Some(segment) = config.and_then(|mut config| config.remove(logs::KEY)) else {
        return Ok(None);
    };
    let part = read(cluster, workload, &segment, Range::Last(LAST_OUTPUT)).await?;
    Ok(part.map(|part| {
        let text = parse::last_run(&parse::entries(&part.bytes, &[], Moment(0)));
        let is_whole_line = !text.is_empty() && part.bytes.ends_with(b"\n");
        text + if is_whole_line { "\n" } else { "" }
    }))
}

/// Returns the path of Incus's log folder on the member of a workload that has started with a kept log.
pub async fn folder(cluster: &Cluster, workload: &str) -> Result<Option<String>, Error> {
    let part = read(cluster, workload, logs::FOLDER_FILE, Range::From(0)).await?;
    Ok(part.and_then(|part| {
        Some(
            str::from_utf8(&part.bytes)
                .ok()?
                .rsplit_once('/')?
                .0
                .to_owned(),
        )
    }))
}

/// Returns the last crash of an app, with its last lines if a log still has them.
pub async fn last_crash(
    cluster: &Cluster,
    record: &AppRecord,
    observation: &Observation,
) -> Result<Option<(Crash, String)>, Error> {
    let current = unrepaired_crash(cluster, record, observation).await?;
    let Some(mut crash) = current
        .clone()
        .or_else(|| record.rollout_record.crashes.last.clone())
    else {
        return Ok(None);
    };
    let here = Vec::from_iter(
        observation
            .workloads
            .iter()
            .filter(|one| one.place == crash.place),
    );
    let output = match segments(cluster, observation, &here)
        .await?
        .iter()
        .find(|one| one.generation == crash.generation)
    {
        Some(segment) => {
            let entries = Reader::default().read(cluster, segment).await?;
            let run = crash::run(
                &entries,
                clock::parse(&crash.started_at).unwrap_or(crash.at),
                crash.at,
            );
            crash.at = run.last().map_or(crash.at, |exit| exit.at);
            parse::text(run)
        }
        None if current.is_some() => {
            cluster
                .client
                .send(instance::console_log(&cluster.project, &crash.workload))
                .await?
        }
        None => String::new(),
    };
    let redacted = record
        .secrets
        .values()
        .flatten()
        .fold(output, |text, secrets| redact(&text, secrets));
    Ok(Some((crash, tail(&redacted))))
}

async fn unrepaired_crash(
    cluster: &Cluster,
    record: &AppRecord,
    observation: &Observation,
) -> Result<Option<Crash>, Error> {
    let crash = |workload, exit| {
        Crash::of(
            workload,
            observation,
            &record.rollout_record,
            exit,
            clock::now(),
        )
    };
    let Some(workload) = observation
        .workloads
        .iter()
        .find(|one| crash(one, None).is_some())
    else {
        return Ok(None);
    };
    Ok(crash(
        workload,
        lxc::exit_code(cluster, &workload.name).await?,
    ))
}

/// Returns `None` if the instance or the file doesn't exist.
async fn read(
    cluster: &Cluster,
    instance: &str,
    file: &str,
    range: Range,
) -> Result<Option<Part>, Error> {
    match cluster
        .client
        .send(log::read(&cluster.project, instance, file, range))
        .await
    {
        Err(error) if error.is_not_found() => Ok(None),
        part => Ok(Some(part?)),
    }
}

/// The number of bytes kept from the end of a workload's output.
const LONGEST_OUTPUT: usize = 2000;

/// Returns about the last `LONGEST_OUTPUT` bytes of `output`, starting at a line boundary where possible.
pub(crate) fn tail(output: &str) -> String {
    let output = domain_spec::value::output::printable(output);
    let output = output.trim();
    let mut start = output.ceil_char_boundary(output.len().saturating_sub(LONGEST_OUTPUT));
    if start > 0
        && let Some(line_end) = output[start..].find('\n')
    {
        start += line_end + 1;
    }
    output[start..].to_owned()
}
