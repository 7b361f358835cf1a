//! `homelabctl image write`: writes a machine's seed into an install image, or to a separate volume.
//! The command validates the seed, the base image and the output before it writes. Afterwards it verifies the output by
//! reading it back.

mod base;
mod copy;
mod gpt;
mod refuse;
mod seed;
#[cfg_attr(target_os = "linux", path = "image/linux.rs")]
#[cfg_attr(not(target_os = "linux"), path = "image/portable.rs")]
mod system;
mod target;
mod temp_output;

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use clap::ValueEnum;
use media::{Files, Format};

use crate::progress::{Progress, size, time};
use base::{Base, BaseError};
use copy::{CopyError, Seed, Sink};
use refuse::{PlannedWrite, Refusal, check_target, is_same_device};
use seed::SeedError;
use target::{Device, KernelPaths, Kind, inspect};
use temp_output::TempOutput;

#[derive(clap::Args)]
#[command(group(clap::ArgGroup::new("medium").required(true).args(["base", "seed_data"])))]
pub(crate) struct Write {
    /// The machine's seed: the tar file that homelab_seed writes, plain or encrypted with age. Use - for standard input
    #[arg(long, value_name = "FILE|-")]
    seed: PathBuf,
    /// The IncusOS image to copy and write the seed into: .img or .iso, optionally compressed as .gz
    #[arg(long, value_name = "IMAGE")]
    base: Option<PathBuf>,
    /// Write only the seed, to a small volume that you attach next to an unmodified IncusOS image
    #[arg(long)]
    seed_data: bool,
    /// The format of the volume that --seed-data writes
    #[arg(
        long,
        requires = "seed_data",
        conflicts_with = "base",
        default_value = "seed-data-img"
    )]
    format: Volume,
    /// The file or the device to write to. A device is erased. Writing to a device works only on Linux
    #[arg(long, value_name = "FILE|DEVICE")]
    output: PathBuf,
    /// The age identity file that decrypts the seed
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
    /// Confirm that the output device may be erased. Give its name, such as sdb for /dev/sdb
    #[arg(long, value_name = "NAME")]
    yes: Option<String>,
    /// How much of the image to read back and compare. The default is full for a device, and seed for a file
    #[arg(long)]
    verify: Option<Verify>,
    /// Show the progress even if standard error is not a terminal
    #[arg(long)]
    progress: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Volume {
    /// A FAT volume
    SeedDataImg,
    /// An ISO 9660 volume, for virtual drives
    SeedDataIso,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Verify {
    /// Compare only the seed
    Seed,
    /// Compare every byte with the base image and the seed
    Full,
}

/// A failure of `image write`. Nothing was written unless the message says so.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ImageError {
    #[error(transparent)]
    Seed(#[from] SeedError),
    #[error(transparent)]
    Base(#[from] BaseError),
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error(
        "homelabctl writes to devices only on Linux. Write a file (--output machine.img, without --yes), then copy it to the \
             stick with a tool such as dd, Rufus or balenaEtcher"
    )]
    DeviceNeedsLinux,
    #[error("Inspecting the output {path} failed")]
    Look {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("Packing the seed failed")]
    Pack(#[source] media::PackError),
    #[error("Opening {path} failed; another program may be using it")]
    OpenDevice {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error(
        "{path} is not {name} any more: the path now leads to a different device. Nothing was written"
    )]
    Changed { path: PathBuf, name: String },
    #[error("Creating a temporary file next to {path} failed")]
    Make {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("Writing {path} failed; the old file is unchanged")]
    File {
        path: PathBuf,
        #[source]
        source: CopyError,
    },
    #[error("Writing {path} failed; run this command again before you use the device")]
    Device {
        path: PathBuf,
        #[source]
        source: CopyError,
    },
    #[error("Moving the finished file to {path} failed")]
    Place {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error(transparent)]
    Output(#[from] media::OutputError),
}

/// Runs `image write` and returns its report.
pub(crate) fn write(write: &Write) -> Result<String, ImageError> {
    let output = write.output.to_string_lossy().replace('\\', "/");
    let is_device =
        write.yes.is_some() || output.starts_with("/dev/") || output.starts_with("//./");
    if is_device && !cfg!(target_os = "linux") {
        return Err(ImageError::DeviceNeedsLinux);
    }
    let files = seed::read(&write.seed, write.identity.as_deref())?;
    match &write.base {
        Some(base) => write_image(write, &Base::open(base)?, &files),
        None => write_volume(write, &files),
    }
}

fn write_image(write: &Write, base: &Base, files: &Files) -> Result<String, ImageError> {
    let bytes = pack_seed(files, Format::Tar)?;
    let seed = Seed {
        at: base.layout.seed_start,
        bytes: &bytes,
    };
    let size = base.size.unwrap_or(base.layout.image_size);
    let verb = match check_output(write, size, Some(base.layout.sector))? {
        Kind::Device(judged) => {
            let path = &write.output;
            let device = open_device(path, &judged)?;
            let failed = |source| ImageError::Device {
                path: path.clone(),
                source,
            };
            write_and_verify(write, base, seed, Sink::Device(&device), Verify::Full)
                .map_err(failed)?
        }
        _ => {
            let path = &write.output;
            let made = TempOutput::create(path);
            let beside = made.map_err(|source| ImageError::Make {
                path: path.clone(),
                source,
            })?;
            let sink = Sink::File(beside.file());
            let copied = write_and_verify(write, base, seed, sink, Verify::Seed);
            let done = copied.map_err(|source| ImageError::File {
                path: path.clone(),
                source,
            })?;
            let placed = beside.persist(path);
            placed.map_err(|source| ImageError::Place {
                path: path.clone(),
                source,
            })?;
            done
        }
    };
    Ok(format!(
        "Wrote {}: {verb}.\nIt contains the {} files of the seed: {}.\nThe installer uses a whole disk of the \
         machine. That disk needs at least 50 GiB and must have no partition table.",
        write.output.display(),
        files.len(),
        names(files)
    ))
}

/// Writes the image and verifies it. Returns a summary of size, time and verification for the report.
fn write_and_verify(
    write: &Write,
    base: &Base,
    seed: Seed<'_>,
    sink: Sink<'_>,
    usual: Verify,
) -> Result<String, CopyError> {
    let total = base.size.unwrap_or(base.layout.image_size);
    let mut progress = Progress::begin("writing", total, write.progress);
    let count = copy::write(base, seed, sink, &mut progress)?;
    let took = progress.end(count);
    let (Sink::File(file) | Sink::Device(file)) = sink;
    let compared = match write.verify.unwrap_or(usual) {
        Verify::Seed => {
            copy::compare_seed(seed, file)?;
            "the seed"
        }
        Verify::Full => {
            let mut progress = Progress::begin("reading back", count, write.progress);
            copy::compare_all(base, seed, file, &mut progress)?;
            progress.end(count);
            "every byte"
        }
    };
    Ok(format!(
        "{} in {}, {compared} compared after reading it back",
        size(count),
        time(took)
    ))
}

fn write_volume(write: &Write, files: &Files) -> Result<String, ImageError> {
    let format = match write.format {
        Volume::SeedDataImg => Format::SeedDataImg,
        Volume::SeedDataIso => Format::SeedDataIso,
    };
    let bytes = pack_seed(files, format)?;
    match check_output(write, bytes.len() as u64, None)? {
        Kind::Device(judged) => {
            let device = open_device(&write.output, &judged)?;
            write_volume_to_device(&device, judged.size, &bytes).map_err(|source| {
                ImageError::Device {
                    path: write.output.clone(),
                    source,
                }
            })?;
        }
        _ => media::write_output(&write.output, format, files, &[])?,
    }
    Ok(format!(
        "Wrote {}: a volume labelled {} with the files {}.\nDetach it after the installation, or the machine runs \
         the installer again. The installer uses a whole disk of the machine. That disk needs at least 50 GiB and must \
         have no partition table.",
        write.output.display(),
        media::VOLUME_LABEL,
        names(files)
    ))
}

/// The number of bytes at each end of a device in which file systems keep their signatures.
const SIGNATURE_AREA: u64 = 1 << 20;

/// Writes a seed volume to a device and verifies all of it.
///
/// Also zeroes the signatures of older file systems, because Linux does not recognise a device that has two signatures.
fn write_volume_to_device(device: &File, size: u64, bytes: &[u8]) -> Result<(), CopyError> {
    let end = bytes.len() as u64;
    let tail = size.saturating_sub(SIGNATURE_AREA).max(end);
    let put = |at: u64, bytes: &[u8]| copy::write_at(device, at, bytes);
    for (from, to) in [(end, SIGNATURE_AREA.min(size)), (tail, size)] {
        put(from, &vec![0; to.saturating_sub(from) as usize])?;
    }
    put(0, bytes)?;
    device.sync_all().map_err(CopyError::Sync)?;
    system::forget(device, 0, None);
    copy::compare(device, 0, bytes, &mut vec![0; bytes.len()])
}

fn pack_seed(files: &Files, format: Format) -> Result<Vec<u8>, ImageError> {
    let mut bytes = Vec::new();
    media::pack(files, format, &mut bytes).map_err(ImageError::Pack)?;
    Ok(bytes)
}

/// Fails if `--output` must not be overwritten. `sector` is the image's sector size, or `None` for a seed volume.
fn check_output(write: &Write, size: u64, sector: Option<u64>) -> Result<Kind, ImageError> {
    let inputs = [
        Some(&write.seed),
        write.base.as_ref(),
        write.identity.as_ref(),
    ];
    let inputs = inputs.into_iter().flatten().filter_map(|path| {
        // Skip inputs that aren't files, such as `-`. The output can't overwrite them.
        Some((path.clone(), system::identity(path).ok()?))
    });
    let intent = PlannedWrite {
        size,
        is_disk: sector.is_some(),
        sector,
        confirmed: write.yes.clone(),
        inputs: inputs.collect(),
    };
    let looked = inspect(&write.output, &KernelPaths::running());
    let target = looked.map_err(|source| ImageError::Look {
        path: write.output.clone(),
        source,
    })?;
    check_target(&target, &intent)?;
    Ok(target.kind)
}

/// Opens a device exclusively, so that nothing can mount it. Fails if the device is already mounted, or if `path` no
/// longer leads to `judged`, the device that passed the safety checks.
fn open_device(path: &Path, judged: &Device) -> Result<File, ImageError> {
    let failed = |source| ImageError::OpenDevice {
        path: path.to_owned(),
        source,
    };
    let device = system::open_exclusively(path).map_err(failed)?;
    let there = device.metadata().map_err(failed)?;
    if is_same_device(judged, system::device_numbers(&there)) {
        return Ok(device);
    }
    Err(ImageError::Changed {
        path: path.to_owned(),
        name: judged.name.clone(),
    })
}

fn names(files: &Files) -> String {
    let names: Vec<&str> = files.keys().map(String::as_str).collect();
    names.join(", ")
}

#[cfg(test)]
mod tests;
