//! Gives a new container its files, and its volumes their owners.

use std::collections::BTreeSet;
use std::io;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE;
use domain_devices::spec::Container;
use domain_devices::volumes::Volume;
use domain_spec::app::Owner;
use hyper::Method;
use serde_json::Value as Json;
use tar::{Builder, EntryType, Header};

use super::http::{Call, Error};
use super::{Podman, escape};

/// The bits of Go's file modes for setgid and sticky, each with that of Unix.
const SPECIAL_BITS: [(u32, u32); 2] = [(1 << 22, 0o2000), (1 << 20, 0o1000)];

impl Podman {
    pub(super) async fn populate(
        &self,
        name: &str,
        container: &Container,
        volumes: &[Volume],
    ) -> Result<(), Error> {
        let mut owners = Vec::from_iter(
            volumes
                .iter()
                .filter_map(|one| Some((one.path.as_str(), one.owner?))),
        );
        let mut groups = container.files_by_mount_point(volumes);
        // Podman may set an owner of its own after the first copy into a volume, so an empty copy comes first.
        for (path, _) in &owners {
            groups.entry(path).or_default();
        }
        if groups.keys().any(|point| *point != "/") {
            // This copies the image's files into new volumes. Podman does that only while a volume is empty.
            self.send(Call::post(format!("containers/{name}/init")))
                .await?;
        }
        for (point, paths) in groups {
            let owner = volumes
                .iter()
                .find(|one| one.path == point)
                .and_then(|one| one.initial_owner);
            let created = match owner {
                Some(_) => self.missing_folders(name, point, &paths).await?,
                None => Vec::new(),
            };
            self.extract(name, point, files(container, point, &paths))
                .await?;
            owners.extend(created.into_iter().filter_map(|path| Some((path, owner?))));
        }
        for (path, owner) in owners {
            self.extract(name, path, folder(owner, self.mode(name, path).await?))
                .await?;
        }
        Ok(())
    }

    /// Returns the folders that Podman creates for these files. They would belong to root.
    async fn missing_folders<'a>(
        &self,
        name: &str,
        mount_point: &str,
        files: &[&'a str],
    ) -> Result<Vec<&'a str>, Error> {
        let parents = files
            .iter()
            .flat_map(|path| path.match_indices('/').map(|(end, _)| &path[..end]));
        let mut missing = Vec::new();
        for path in BTreeSet::from_iter(parents.filter(|path| path.len() > mount_point.len())) {
            match self.mode(name, path).await {
                Ok(_) => {}
                Err(Error::NotFound(_)) => missing.push(path),
                Err(error) => return Err(error),
            }
        }
        Ok(missing)
    }

    async fn extract(
        &self,
        name: &str,
        path: &str,
        archive: io::Result<Vec<u8>>,
    ) -> Result<(), Error> {
        let archive = archive.map_err(|error| Error::Failed(error.to_string()))?;
        self.send(call(Method::PUT, name, path).body(archive))
            .await
            .map(drop)
    }

    async fn mode(&self, name: &str, path: &str) -> Result<u32, Error> {
        let response = call(Method::HEAD, name, path).send(&self.socket).await?;
        let read = || {
            let json = URL_SAFE
                .decode(response.headers().get("X-Docker-Container-Path-Stat")?)
                .ok()?;
            u32::try_from(serde_json::from_slice::<Json>(&json).ok()?["mode"].as_u64()?).ok()
        };
        let mode = read().ok_or_else(|| Error::Failed(format!("it names no mode for {path}")))?;
        let special = SPECIAL_BITS.iter().filter(|(go, _)| mode & go != 0);
        Ok(special.fold(mode & 0o777, |mode, (_, unix)| mode | unix))
    }
}

fn call(method: Method, name: &str, path: &str) -> Call {
    Call::new(
        method,
        format!(
            "containers/{name}/archive?path={}&copyUIDGID=false",
            escape(path)
        ),
    )
}

fn files(container: &Container, mount_point: &str, paths: &[&str]) -> io::Result<Vec<u8>> {
    let mut archive = Builder::new(Vec::new());
    for path in paths {
        let file = &container.files[*path];
        let content = file.source.bytes(&container.secrets).unwrap_or_default();
        let relative = path
            .strip_prefix(mount_point)
            .unwrap_or(path)
            .trim_start_matches('/');
        archive.append_data(
            &mut header(file.owner, file.mode.0, content.len()),
            relative,
            content.as_slice(),
        )?;
    }
    archive.into_inner()
}

/// Returns an archive that changes only the folder into which it is extracted.
fn folder(owner: Owner, mode: u32) -> io::Result<Vec<u8>> {
    let (mut archive, mut header) = (Builder::new(Vec::new()), header(owner, mode, 0));
    header.set_entry_type(EntryType::Directory);
    archive.append_data(&mut header, ".", io::empty())?;
    archive.into_inner()
}

fn header(owner: Owner, mode: u32, size: usize) -> Header {
    let (mut header, (uid, gid)) = (Header::new_gnu(), owner.ids());
    header.set_size(size as u64);
    header.set_mode(mode);
    header.set_uid(uid.into());
    header.set_gid(gid.into());
    header
}
