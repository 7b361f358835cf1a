//! Parses a backup from restic's snapshot list, and builds the restic tags that describe a backup.

use std::collections::BTreeMap;

use domain_spec::app::key;
use domain_spec::image::{Image, ImageReference, ImageServer, Protocol};
use domain_spec::value::moment::Moment;
use serde::Deserialize;

use crate::data::point::{Images, Point, PointKind};
use crate::volume_copy::{DATA_ID, MOUNT_PATH, Source};

const DATA_TAG: &str = "data:";
const FLEET_TAG: &str = "fleet:";
const IMAGE_TAG: &str = "image:";
const PATH_TAG: &str = "path:";
const FORK_TAG: &str = "fork";
const CTIME_TAG: &str = "compared:ctime";
const SHORT_ID: usize = 8;

/// An element of `restic snapshots --json`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct ResticSnapshot {
    pub id: String,
    pub time: String,
    pub hostname: String,
    pub paths: Vec<String>,
    pub tags: Vec<String>,
    pub summary: ResticSummary,
}

/// The last line of `restic backup --json`. A listed snapshot has the same summary, without the id.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct ResticSummary {
    pub snapshot_id: Option<String>,
    pub total_bytes_processed: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredBackup {
    pub point: Point,
    /// The time of `point` in RFC 3339.
    pub time: String,
    /// The key of the app or the stack, such as `app-db`.
    pub host: String,
    pub data_id: String,
    /// The id of the fleet that has made the backup. Release 0.2 wrote none.
    pub fleet: Option<String>,
    /// Whether that fleet had restored its data from another fleet's backups, without taking those backups over.
    pub is_fork: bool,
    /// Release 0.2 didn't compare the ctime of files, and may have stored a new ctime with old content.
    pub has_compared_ctime: bool,
}

impl StoredBackup {
    /// Returns `None` if homelab didn't make the snapshot. `at` is its parsed time.
    pub fn parse(listed: &ResticSnapshot, at: Moment) -> Option<Self> {
        let values = |prefix| {
            listed
                .tags
                .iter()
                .filter_map(move |tag| tag.strip_prefix(prefix))
        };
        let has = |wanted: &str| listed.tags.iter().any(|tag| tag == wanted);
        let data_id = values(DATA_TAG).next()?;
        let images: Images = values(IMAGE_TAG).filter_map(parse_image).collect();
        let paths = BTreeMap::from_iter(values(PATH_TAG).filter_map(|tag| tag.split_once(' ')));
        let source = |stored: &String| {
            let name = stored.strip_prefix(&backup_path(""))?;
            let (app, volume) = split_name(name, &images);
            let keys = [
                (DATA_ID, Some(data_id)),
                (key::APP, app),
                (key::VOLUME, volume),
                (MOUNT_PATH, paths.get(name).copied()),
            ];
            Some(Source {
                pool: String::new(),
                name: name.to_owned(),
                keys: keys
                    .into_iter()
                    .filter_map(|(key, value)| Some((key.to_owned(), value?.to_owned())))
                    .collect(),
            })
        };
        let point = Point {
            snapshot: Some(listed.id.clone()),
            volumes: listed.paths.iter().filter_map(source).collect(),
            bytes: listed.summary.total_bytes_processed,
            images,
            ..Point::new(short_id(&listed.id), PointKind::Backup, at)
        };
        let is_id =
            !listed.id.is_empty() && listed.id.bytes().all(|digit| digit.is_ascii_hexdigit());
        is_id.then(|| Self {
            point,
            time: listed.time.clone(),
            host: listed.hostname.clone(),
            data_id: data_id.to_owned(),
            fleet: values(FLEET_TAG).next().map(str::to_owned),
            is_fork: has(FORK_TAG),
            has_compared_ctime: has(CTIME_TAG),
        })
    }

    /// Returns the backup's restic tags. Omits those that contain a comma, because restic would split them there.
    pub fn tags(&self) -> Vec<String> {
        let mut tags = vec![format!("{DATA_TAG}{}", self.data_id)];
        tags.extend(self.fleet.iter().map(|id| format!("{FLEET_TAG}{id}")));
        tags.extend(self.is_fork.then(|| FORK_TAG.to_owned()));
        tags.extend(self.has_compared_ctime.then(|| CTIME_TAG.to_owned()));
        tags.extend(
            self.point
                .images
                .iter()
                .filter_map(|(app, image)| image_tag(app, image)),
        );
        tags.extend(self.point.volumes.iter().filter_map(|source| {
            Some(format!(
                "{PATH_TAG}{} {}",
                source.name,
                source.keys.get(MOUNT_PATH)?
            ))
        }));
        tags.retain(|tag| !tag.contains(','));
        tags
    }
}

/// Returns the id that restic shows for a snapshot.
pub fn short_id(id: &str) -> String {
    id.chars().take(SHORT_ID).collect()
}

/// Splits the name of a volume into its app and its key in `volumes`. A shared volume has no app.
fn split_name<'a>(name: &'a str, images: &'a Images) -> (Option<&'a str>, Option<&'a str>) {
    if let Some((_, volume)) = name.rsplit_once('.') {
        return (None, Some(volume));
    }
    let split = |app: &'a String| Some((app.as_str(), name.strip_prefix(app)?.strip_prefix('-')?));
    images.keys().filter_map(split).next_back().unzip()
}

/// Returns `image:APP NAME DIGEST [PROTOCOL SERVER]`.
fn image_tag(app: &str, image: &Image) -> Option<String> {
    let mut parts = vec![app, image.reference.as_str(), image.digest.as_deref()?];
    parts.extend(
        image
            .server
            .iter()
            .flat_map(|server| [server.protocol.as_str(), &server.url]),
    );
    parts
        .iter()
        .all(|part| !part.contains(' '))
        .then(|| format!("{IMAGE_TAG}{}", parts.join(" ")))
}

fn parse_image(tag: &str) -> Option<(String, Image)> {
    let parts: Vec<&str> = tag.split(' ').collect();
    let [app, name, digest, server @ ..] = parts.as_slice() else {
        return None;
    };
    let server = match server {
        [] => None,
        [protocol, url] => Some(ImageServer::parse(Protocol::parse(protocol)?, url).ok()?),
        _ => return None,
    };
    let reference = if digest.starts_with(name) {
        ImageReference::Fingerprint
    } else {
        ImageReference::Alias
    };
    let image = Image {
        server,
        digest: Some((*digest).to_owned()),
        ..Image::local(reference((*name).to_owned()))
    };
    Some(((*app).to_owned(), image))
}

/// Returns the path of a volume in restic's container.
pub fn backup_path(volume: &str) -> String {
    format!("/data/{volume}")
}
