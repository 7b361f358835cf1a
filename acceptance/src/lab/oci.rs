//! Builds reproducible OCI images of the test app: one layer, a configuration and a manifest. The same version has the
//! same digest in every lab.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::image;

pub(super) const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

pub(super) const INDEX: &str = "application/vnd.oci.image.index.v1+json";

/// Registry content, addressed by its digest.
#[derive(Debug)]
pub(super) struct Blob {
    /// `sha256:` and 64 hexadecimal digits.
    pub(super) digest: String,
    pub(super) content: Vec<u8>,
}

impl Blob {
    fn new(content: Vec<u8>) -> Blob {
        let digest = Sha256::digest(&content);
        let digits: String = digest.iter().map(|byte| format!("{byte:02x}")).collect();
        Blob {
            digest: format!("sha256:{digits}"),
            content,
        }
    }

    fn describe(&self, kind: &str) -> Value {
        json!({
            "mediaType": format!("application/vnd.oci.image.{kind}"),
            "digest": self.digest,
            "size": self.content.len(),
        })
    }
}

/// The behaviour of an image's workload.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    /// Serves its version on port 80.
    App,
    /// Serves its version on port 80 and on this port.
    On(u16),
    /// Serves like [`Kind::App`], and declares this path as a VOLUME.
    WithVolume(&'static str),
    /// Serves like [`Kind::App`], and has this `HOME`.
    WithHome(&'static str),
    /// Records the Alloy files that exist at its start, then serves like [`Kind::App`].
    Collector,
    /// Appends the query of `/cgi-bin/write` to `/data/log`, after each app in the variable `BEHIND` has done so.
    Logbook,
    /// Prints a line and exits.
    Broken,
}

/// An image for this machine's architecture.
#[derive(Debug)]
pub(super) struct Image {
    /// The layer and the configuration, which must be pushed before the manifest.
    pub(super) parts: [Blob; 2],
    pub(super) manifest: Blob,
}

impl Image {
    /// Builds an image whose workload prints `line` and then serves `version`. `line` affects only the configuration,
    /// and `version` only the layer.
    pub(super) fn build(folder: &Path, kind: Kind, version: &str, line: &str) -> Result<Image> {
        let root = folder.join(version);
        let archive = folder.join(format!("{version}.tar"));
        super::remove_folder(&root)?;
        let init = match kind {
            Kind::App | Kind::On(_) | Kind::WithVolume(_) | Kind::WithHome(_) => image::INIT,
            Kind::Collector => image::COLLECTOR_INIT,
            Kind::Logbook => image::LOGBOOK_INIT,
            Kind::Broken => "#!/bin/sh\necho broken on purpose\nsleep 1\nexit 1\n",
        };
        image::lay_out(&root, version, init)?;
        if let Kind::WithHome(_) = kind {
            // Incus replaces `HOME` only if the user has an entry.
            fs::write(root.join("etc/passwd"), "root:x:0:0::/root:/bin/sh\n")?;
        }
        image::pack(&root, &["."], &archive)?;
        let layer = fs::read(&archive).with_context(|| format!("reading {}", archive.display()))?;
        Image::of(Blob::new(layer), kind, line)
    }

    fn of(layer: Blob, kind: Kind, line: &str) -> Result<Image> {
        let mut environment = vec!["PATH=/sbin:/bin".to_owned()];
        if let Kind::On(port) = kind {
            environment.push(format!("PORT={port}"));
        }
        if let Kind::WithHome(path) = kind {
            environment.push(format!("HOME={path}"));
        }
        let start = ["/bin/sh", "-c", "echo \"$0\" && exec /sbin/init", line];
        let mut process = json!({ "Entrypoint": start, "Env": environment });
        if let Kind::Collector = kind {
            process["Cmd"] = json!(["run", "/etc/alloy/config.alloy"]);
        }
        if let Kind::WithVolume(path) = kind {
            process["Volumes"] = json!({ path: {} });
        }
        let config = json!({
            "architecture": architecture()?,
            "os": "linux",
            "config": process,
            "rootfs": { "type": "layers", "diff_ids": [layer.digest] },
        });
        let config = Blob::new(config.to_string().into_bytes());
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": MANIFEST,
            "config": config.describe("config.v1+json"),
            "layers": [layer.describe("layer.v1.tar")],
        });
        Ok(Image {
            manifest: Blob::new(manifest.to_string().into_bytes()),
            parts: [layer, config],
        })
    }
}

/// Returns a multi-architecture index, with `own` for this machine and `other` for another architecture.
pub(super) fn list(own: &Image, other: &Image) -> Result<Blob> {
    let own_architecture = architecture()?;
    let other_architecture = if own_architecture == "amd64" {
        "arm64"
    } else {
        "amd64"
    };
    let entry = |image: &Image, architecture| {
        let mut entry = image.manifest.describe("manifest.v1+json");
        entry["platform"] = json!({ "architecture": architecture, "os": "linux" });
        entry
    };
    // List the other architecture first, so that a client that just takes the first entry fails the test.
    let list = json!({
        "schemaVersion": 2,
        "mediaType": INDEX,
        "manifests": [entry(other, other_architecture), entry(own, own_architecture)],
    });
    Ok(Blob::new(list.to_string().into_bytes()))
}

/// Returns the OCI name of this machine's architecture.
fn architecture() -> Result<&'static str> {
    match std::env::consts::ARCH {
        "x86_64" => Ok("amd64"),
        "aarch64" => Ok("arm64"),
        other => bail!("the lab can't build OCI images for {other}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn image(layer: &str, line: &str) -> Image {
        Image::of(Blob::new(layer.into()), Kind::App, line).expect("an image")
    }

    #[test]
    fn an_image_names_its_parts_by_their_digests() {
        let image = image("abc", "hello");
        let [layer, config] = &image.parts;
        let abc = "sha256:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!(layer.digest, abc);
        let read = |blob: &Blob| -> Value { serde_json::from_slice(&blob.content).expect("JSON") };
        let manifest = read(&image.manifest);
        assert_eq!(manifest["layers"][0]["digest"], abc);
        assert_eq!(manifest["layers"][0]["size"], 3);
        assert_eq!(manifest["config"]["digest"], config.digest);
        assert_eq!(read(config)["rootfs"]["diff_ids"], json!([abc]));
    }

    #[test]
    fn a_change_of_layer_or_line_is_another_digest() {
        let digest = |layer, line| image(layer, line).manifest.digest;
        assert_eq!(digest("abc", "hello"), digest("abc", "hello"));
        assert_ne!(digest("abc", "hello"), digest("xyz", "hello"));
        assert_ne!(digest("abc", "hello"), digest("abc", "goodbye"));
    }
}
