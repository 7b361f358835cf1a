//! `homelabctl cert new`: creates the client certificates `break-glass` and `joiner`, without contacting a server. All
//! machines trust `break-glass`, the operator's certificate. Only machines that will join a cluster trust `joiner`.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write};
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use incus::certificate::{self, CertificateSpec, GeneratedCertificate, SelfSignedError};
use jiff::Timestamp;

use crate::gitignore;

/// The certificates to create. `joiner` yields `joiner.crt` and `joiner.key`, with a common name such as `home-joiner`.
const CERTIFICATES: [&str; 2] = ["break-glass", "joiner"];
/// The maximum length of a common name in X.509 (`ub-common-name` in RFC 5280).
const LONGEST_COMMON_NAME: usize = 64;

#[derive(clap::Args)]
pub(crate) struct New {
    /// A name for your deployment, such as home. The certificates are named NAME-break-glass and NAME-joiner
    #[arg(long, value_parser = name)]
    name: String,
    /// The folder for the two .crt and the two .key files. It is created if it is missing, and no file is overwritten
    #[arg(long, value_name = "FOLDER", default_value = ".")]
    output: PathBuf,
    /// How long the certificates are valid, such as 8760h for one year. The default is ten years
    #[arg(long, value_name = "DURATION", default_value = "87600h", value_parser = validity)]
    validity: Duration,
}

/// A failure of `cert new`. The command has deleted the files that it wrote before the failure.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CertError {
    #[error("Creating the folder {folder} failed")]
    Folder {
        folder: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error(
        "{path} already exists. Choose another folder with --output, or move the old files away"
    )]
    Exists { path: PathBuf },
    #[error("Creating the certificate {name} failed")]
    Make {
        name: String,
        #[source]
        source: SelfSignedError,
    },
    #[error("Writing {path} failed")]
    Write {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
}

fn name(text: &str) -> Result<String, String> {
    let longest = CERTIFICATES.iter().map(|kind| kind.len() + 1).max();
    let most = LONGEST_COMMON_NAME - longest.unwrap_or_default();
    let length = text.chars().count();
    if (1..=most).contains(&length) && !text.chars().any(char::is_control) {
        return Ok(text.to_owned());
    }
    Err(format!(
        "the name has {length} characters; expected 1 to {most}, without control characters"
    ))
}

fn validity(text: &str) -> Result<Duration, String> {
    match domain_spec::value::duration::parse(text) {
        Ok(validity) if validity >= Duration::from_secs(3600) => Ok(validity),
        Ok(_) => Err("expected at least 1h".to_owned()),
        Err(error) => Err(format!(
            "the duration {error}; expected a duration such as 8760h"
        )),
    }
}

/// Creates the certificate and key files. Returns a report with the fingerprints.
pub(crate) fn new(new: &New) -> Result<String, CertError> {
    create_at(new, Timestamp::now())
}

fn create_at(new: &New, now: Timestamp) -> Result<String, CertError> {
    let folder = &new.output;
    let files = CERTIFICATES
        .map(|kind| ["key", "crt"].map(|ending| folder.join(format!("{kind}.{ending}"))));
    if let Some(path) = files
        .iter()
        .flatten()
        .find(|path| path.symlink_metadata().is_ok())
    {
        let path = path.to_owned();
        return Err(CertError::Exists { path });
    }
    let mut report = format!("Wrote four files to {}:\n", folder.display());
    let mut pairs = Vec::new();
    for kind in CERTIFICATES {
        let common_name = format!("{}-{kind}", new.name);
        let pair = self_signed(&common_name, new.validity, now)?;
        report.push_str(&format!(
            "  {kind}.crt, {kind}.key   SHA-256 {}\n",
            pair.fingerprint
        ));
        pairs.push(pair);
    }
    report.push_str("Keep the .key files secret. The .gitignore beside them keeps them out of git. Use the .crt files in your seeds.");

    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    builder.mode(0o700);
    let made = builder.recursive(true).create(folder);
    made.map_err(|source| CertError::Folder {
        folder: folder.clone(),
        source,
    })?;
    gitignore::add(folder, "*.key\n").map_err(|source| CertError::Write {
        path: folder.join(gitignore::FILE),
        source,
    })?;
    let mut written: Vec<&Path> = Vec::new();
    for (pair, [key, certificate]) in pairs.iter().zip(&files) {
        for (path, text, mode) in [
            (key, &pair.private_key, 0o600),
            (certificate, &pair.certificate, 0o644),
        ] {
            if let Err(error) = write(path, text, mode) {
                // Delete the files written so far. A partial set could pass for a complete one, and would block a
                // retry.
                written.iter().for_each(|path| drop(fs::remove_file(path)));
                return Err(error);
            }
            written.push(path);
        }
    }
    Ok(report)
}

fn self_signed(
    name: &str,
    validity: Duration,
    now: Timestamp,
) -> Result<GeneratedCertificate, CertError> {
    let wanted = CertificateSpec {
        common_name: name.to_owned(),
        validity,
        now,
    };
    certificate::self_signed(&wanted).map_err(|source| CertError::Make {
        name: name.to_owned(),
        source,
    })
}

/// Writes a new file. Fails if the file exists.
fn write(path: &Path, text: &str, mode: u32) -> Result<(), CertError> {
    create(path, mode, |file| {
        file.write_all(text.as_bytes())?;
        file.sync_all()
    })
}

/// Creates a new file and calls `fill`. Deletes the file if `fill` fails, but never deletes a file that existed before.
fn create(
    path: &Path,
    #[cfg_attr(
        windows,
        expect(unused, reason = "Windows files inherit their folder's permissions")
    )]
    mode: u32,
    fill: impl FnOnce(&mut File) -> io::Result<()>,
) -> Result<(), CertError> {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    options.mode(mode);
    let file = options.write(true).create_new(true).open(path);
    let written =
        file.and_then(|mut file| fill(&mut file).inspect_err(|_| drop(fs::remove_file(path))));
    written.map_err(|source| match source.kind() {
        io::ErrorKind::AlreadyExists => CertError::Exists {
            path: path.to_owned(),
        },
        _ => CertError::Write {
            path: path.to_owned(),
            source,
        },
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use incus::{Fingerprint, Identity};

    use super::*;

    fn wanted(output: &Path) -> New {
        New {
            name: "home".into(),
            output: output.to_owned(),
            validity: Duration::from_secs(7200),
        }
    }

    /// Each certificate loads with its key as a client identity, and the report contains both fingerprints.
    #[test]
    fn creates_break_glass_and_joiner_certificates() {
        let home = tempfile::tempdir().expect("a folder");
        let folder = home.path().join("keys/home");
        let report = new(&wanted(&folder)).expect("certificates");
        let ignored = fs::read_to_string(folder.join(gitignore::FILE)).expect("a file");
        assert_eq!(ignored, "*.key\n");
        let mut fingerprints = Vec::new();
        for kind in CERTIFICATES {
            let path = |ending| folder.join(format!("{kind}.{ending}"));
            let text = |ending| fs::read_to_string(path(ending)).expect("a file");
            let mode = |ending| {
                let metadata = fs::metadata(path(ending)).expect("a file");
                metadata.permissions().mode() & 0o777
            };
            assert_eq!(mode("key"), 0o600);
            let identity = Identity::from_pem(Some(&text("crt")), Some(&text("key")));
            let identity = identity.expect("the key fits").expect("an identity");
            assert!(
                report.contains(&identity.fingerprint().to_string()),
                "{report}"
            );
            assert!(!report.contains("PRIVATE"), "{report}");
            fingerprints.push(identity.fingerprint());
        }
        assert_ne!(fingerprints[0], fingerprints[1]);
        let metadata = fs::metadata(&folder).expect("a folder");
        assert_eq!(metadata.permissions().mode() & 0o777, 0o700);
    }

    #[test]
    fn writes_no_file_if_one_already_exists() {
        for name in [
            "break-glass.key",
            "break-glass.crt",
            "joiner.key",
            "joiner.crt",
        ] {
            let home = tempfile::tempdir().expect("a folder");
            fs::write(home.path().join(name), "mine").expect("a file");
            let refused = new(&wanted(home.path())).expect_err(name).to_string();
            assert!(
                refused.contains(name) && refused.contains("--output"),
                "{refused}"
            );
            let names = fs::read_dir(home.path()).expect("a folder").count();
            assert_eq!(names, 1);
            let text = fs::read_to_string(home.path().join(name)).expect("a file");
            assert_eq!(text, "mine");
        }
    }

    /// A full disk leaves no partial key, and deletes no other file.
    #[test]
    fn a_failed_write_deletes_only_the_new_file() {
        let home = tempfile::tempdir().expect("a folder");
        let (ours, theirs) = (home.path().join("ours"), home.path().join("theirs"));
        fs::write(&theirs, "mine").expect("a file");
        let fill = |file: &mut File| {
            file.write_all(b"half")?;
            Err(io::ErrorKind::StorageFull.into())
        };
        for (path, expected, part) in [
            (&ours, None, "Writing"),
            (&theirs, Some("mine"), "already exists"),
        ] {
            let told = create(path, 0o600, fill).expect_err(part).to_string();
            assert!(told.contains(part), "{told}");
            assert_eq!(fs::read_to_string(path).ok().as_deref(), expected);
        }
    }

    #[test]
    fn each_run_creates_different_certificates() {
        let home = tempfile::tempdir().expect("a folder");
        let fingerprints = ["a", "b"].map(|folder| {
            let folder = home.path().join(folder);
            new(&wanted(&folder)).expect("certificates");
            let text = fs::read_to_string(folder.join("joiner.crt")).expect("a file");
            Fingerprint::of_pem(&text).expect("a certificate")
        });
        assert_ne!(fingerprints[0], fingerprints[1]);
    }

    #[test]
    fn names_and_validities_have_limits() {
        assert!(name("Käthe's home").is_ok() && name(&"n".repeat(52)).is_ok());
        for text in ["", "a\nb", &"n".repeat(53)] {
            let refused = name(text).expect_err(text);
            assert!(refused.contains("expected 1 to 52"), "{refused}");
        }
        assert_eq!(validity("1h30m"), Ok(Duration::from_secs(5400)));
        for text in ["59m", "ten years", "-1h", ""] {
            let refused = validity(text).expect_err(text);
            assert!(refused.contains("expected"), "{refused}");
        }
    }
}
