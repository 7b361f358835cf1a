//! Packs the rendered files of an IncusOS seed into a tar archive, a FAT volume or an ISO 9660 volume, optionally
//! encrypts the result with age, and writes it atomically to a file.
//!
//! All output is streamed into a `Write`, and is reproducible unless it is encrypted. This is a separate crate, with no
//! workspace dependencies, because the crate that renders seeds must not depend on libraries such as age.
//!
//! [`disk`] converts the disk images of virtual machines.

mod archive;
mod cipher;
pub mod disk;
mod fat;
mod format;
mod iso;
mod output;
mod pack;

pub use archive::{UnpackError, unpack};
pub use cipher::{
    CipherError, EncryptingWriter, Identities, IdentitiesError, Recipient, RecipientError,
    SeedReader, decrypt, encrypt,
};
pub use format::{Format, FormatError};
pub use output::{OutputError, Step, sync_folder, write_output};
pub use pack::{Files, LARGEST_SEED, PackError, pack};

/// The volume label by which IncusOS finds a seed.
pub const VOLUME_LABEL: &str = "SEED_DATA";
