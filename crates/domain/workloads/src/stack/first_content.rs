//! Decides whether to fill a stack's new shared volume from the image of a starting OCI container.
//!
//! As under Docker, the first image with files at the mount path fills the volume, if the volume is still empty. Incus
//! attempts its copy only once for each volume, so we must not request it for an image without files there.

use domain_spec::app::{Mode, Owner};

use super::observed::ObservedVolume;

/// The top folder of a volume, or the folder of an image at the mount path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Folder {
    pub owner: Owner,
    pub is_empty: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FirstContent {
    /// The volume has data, and is no longer new.
    Present,
    /// Copy the image's folder. The volume's top folder must then have this owner and mode.
    Copy(Owner, Option<Mode>),
    /// The image's folder is empty, so only copy its owner to the volume.
    OwnerOnly(Owner),
    /// Do nothing. A later image may still fill the volume.
    Nothing,
}

/// `top` is the volume's top folder. `in_image` is `None` if the image has no folder at the mount path.
/// An owner that the provider has set, from `owner` or for a writer, takes precedence over the image's.
pub fn decide(volume: &ObservedVolume, top: Folder, in_image: Option<Folder>) -> FirstContent {
    let is_roots = |folder: Folder| folder.owner.ids() == Owner::ROOT.ids();
    match in_image {
        _ if !top.is_empty => FirstContent::Present,
        Some(folder) if !folder.is_empty => {
            FirstContent::Copy(volume.owner.unwrap_or(folder.owner), volume.mode)
        }
        Some(folder) if volume.owner.is_none() && is_roots(top) && !is_roots(folder) => {
            FirstContent::OwnerOnly(folder.owner)
        }
        _ => FirstContent::Nothing,
    }
}

#[cfg(test)]
mod tests {
    use super::FirstContent::{Copy, Nothing, OwnerOnly, Present};
    use super::*;

    #[test]
    fn an_image_fills_only_an_empty_volume_and_replaces_no_owner() {
        let user = |uid| Owner {
            uid,
            gid: Some(uid),
        };
        let folder = |uid, is_empty| Folder {
            owner: user(uid),
            is_empty,
        };
        let (empty, full) = (|uid| folder(uid, true), |uid| folder(uid, false));
        let mode = Some(Mode(0o2775));
        for (owner, top, in_image, expected) in [
            (None, empty(0), Some(full(33)), Copy(user(33), mode)),
            (Some(7), empty(7), Some(full(33)), Copy(user(7), mode)),
            (None, full(0), Some(full(33)), Present),
            (None, empty(0), Some(empty(33)), OwnerOnly(user(33))),
            (Some(0), empty(0), Some(empty(33)), Nothing),
            // A program has changed the owner.
            (None, empty(7), Some(empty(33)), Nothing),
            (None, empty(0), None, Nothing),
        ] {
            let volume = ObservedVolume {
                owner: owner.map(user),
                mode,
                ..ObservedVolume::default()
            };
            assert_eq!(decide(&volume, top, in_image), expected);
        }
    }
}
