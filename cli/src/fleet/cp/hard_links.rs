//! Finds the names of a tree that are hard links to the same file.

use std::collections::HashMap;

use crate::fleet::files::entry::{Entry, FileType};

/// A file with several names.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(in crate::fleet) struct Inode {
    /// The numbers of its device and its inode, if the file system tells them.
    pub(in crate::fleet) id: Option<(u64, u64)>,
}

/// The files and symbolic links of a tree.
#[derive(Default)]
pub(super) struct Files {
    /// For each file, the indexes of its entries. None is empty.
    pub(super) names: Vec<Vec<usize>>,
    /// How many names look like a link to an earlier one, without an id that proves it. Each counts as a file.
    pub(super) unproven_links: usize,
}

impl Files {
    /// The keys of `inodes` are indexes of `entries`.
    pub(super) fn group(entries: &[Entry], inodes: &HashMap<usize, Inode>) -> Self {
        let (mut files, mut seen) = (Self::default(), HashMap::new());
        for (index, entry) in entries.iter().enumerate() {
            match (&entry.r#type, inodes.get(&index)) {
                (FileType::File, Some(inode)) => {
                    // A network share can repeat an inode number, so the size and the time must match too.
                    let next = files.names.len();
                    let file = *seen.entry((inode, entry.size, entry.mtime)).or_insert(next);
                    if file != next && inode.id.is_some() {
                        files.names[file].push(index);
                    } else {
                        files.unproven_links += usize::from(file != next);
                        files.names.push(vec![index]);
                    }
                }
                (FileType::File | FileType::Link, _) => files.names.push(vec![index]),
                _ => {}
            }
        }
        files
    }
}
