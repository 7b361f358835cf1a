//! Validates `install_disk`, which selects a disk without using device paths, because those can change between boots.
//! Applies the IncusOS installer's rules, and catches errors that would otherwise appear only on the machine's console.

use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step};
use domain_spec::value::size::parse_declared_size;
use serde::Deserialize;

/// The minimum disk size for IncusOS, in bytes.
pub const MIN_SIZE: u64 = 50 << 30;

/// The attribute `install_disk`. A disk must match every criterion that is set.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Declared {
    /// A substring of the disk's name in `/dev/disk/by-id`.
    pub id: Given<String>,
    /// A substring of the disk's bus, such as `nvme` or `usb`.
    pub bus: Given<String>,
    pub min_size: Given<String>,
    pub max_size: Given<String>,
    /// `smallest` or `largest`. Picks one disk if several match.
    pub sort_order: Given<String>,
}

pub(super) fn check(disk: &Declared) -> Vec<Issue> {
    let mut issues = Vec::new();
    check_id(disk, &mut issues);
    for (name, given) in [("bus", &disk.bus), ("sort_order", &disk.sort_order)] {
        let allowed = |text: &str| match name {
            "bus" => !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric()),
            _ => matches!(text, "smallest" | "largest"),
        };
        let expected = match name {
            "bus" => "Expected a word such as \"nvme\", \"scsi\", \"usb\", \"mmc\" or \"virtio\"",
            _ => "Expected \"smallest\" or \"largest\"",
        };
        if let Given::Known(text) = given
            && !allowed(text)
        {
            issues.push(issue(name, format!("It is {text:?}. {expected}.")));
        }
    }
    check_sizes(disk, &mut issues);
    issues
}

fn check_id(disk: &Declared, issues: &mut Vec<Issue>) {
    let Given::Known(id) = &disk.id else {
        return;
    };
    if id.is_empty() || id.contains('/') || is_device_name(id) {
        issues.push(issue(
            "id",
            format!(
                "It is {id:?}. Expected a part of the disk's name in /dev/disk/by-id, such as \"nvme-eui.0025385b\" or a \
                 serial number. Device names such as /dev/sda can change between boots, so they are not accepted."
            ),
        ));
    }
}

/// Whether `id` is a kernel device name such as `sda` or `nvme0n1`. Those depend on the order of detection.
fn is_device_name(id: &str) -> bool {
    let lettered = ["sd", "vd", "hd"]
        .iter()
        .filter_map(|kind| id.strip_prefix(kind));
    let numbered = ["nvme", "mmcblk", "loop", "sr"]
        .iter()
        .filter_map(|kind| id.strip_prefix(kind));
    let lettered = lettered.map(|rest| rest.trim_end_matches(|c: char| c.is_ascii_digit()));
    let is_letters = |rest: &str| {
        (1..=2).contains(&rest.len()) && rest.bytes().all(|byte| byte.is_ascii_lowercase())
    };
    let is_number = |rest: &str| {
        rest.starts_with(|c: char| c.is_ascii_digit())
            && rest
                .bytes()
                .all(|byte| byte.is_ascii_digit() || b"np".contains(&byte))
    };
    lettered.into_iter().any(is_letters) || numbered.into_iter().any(is_number)
}

fn check_sizes(disk: &Declared, issues: &mut Vec<Issue>) {
    let mut sizes = [None; 2];
    for (size, (name, given)) in sizes
        .iter_mut()
        .zip([("min_size", &disk.min_size), ("max_size", &disk.max_size)])
    {
        let Given::Known(text) = given else {
            continue;
        };
        *size = parse_declared_size(text);
        if size.is_none() {
            issues.push(issue(
                name,
                format!(
                    "It is {text:?}. Expected a whole number and a unit without a space, such as \"500GB\". The units \
                     are B, kB, MB, GB, TB, KiB, MiB, GiB and TiB."
                ),
            ));
        }
    }
    let [smallest, largest] = sizes;
    if let (Some(smallest), Some(largest)) = (smallest, largest)
        && smallest > largest
    {
        issues.push(issue(
            "max_size",
            "max_size is less than min_size, so no disk fits. Set a larger max_size or a smaller min_size."
                .to_owned(),
        ));
    }
    if largest.is_some_and(|largest| largest < MIN_SIZE) {
        issues.push(issue(
            "max_size",
            "max_size is below the 50 GiB that IncusOS needs. Expected at least \"50GiB\"."
                .to_owned(),
        ));
    }
}

fn issue(name: &'static str, detail: String) -> Issue {
    Issue::new(
        vec![Step::Attribute("install_disk"), Step::Attribute(name)],
        format!("The {name} of a machine's disk is not valid"),
        detail,
    )
}
