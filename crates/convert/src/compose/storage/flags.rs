//! Applies `--mount` and `--volume`, which override the guess about an absolute folder.

use domain_spec::app::mount::is_within;

use super::classify::on_member;
use super::places::place;
use crate::compose::context::Context;
use crate::compose::facts::mounts::{KEPT, REPLACED};
use crate::compose::neighbours::Neighbours;
use crate::compose::options::Options;
use crate::compose::text::Text;
use crate::report::{Location, Report};

/// Returns `None` if no flag covers the folder. The innermost flag wins.
pub(super) fn stays_on_member(source: &Text, context: &Context<'_>) -> Option<bool> {
    let [mount, volume] = [&context.options.mounts, &context.options.volumes].map(|folders| {
        let covering = folders.iter().filter(|folder| {
            on_member(source, context).is_some() && is_within(&place(source, context), folder)
        });
        covering
            .map(|folder| folder.trim_end_matches('/').len())
            .max()
    });
    mount.or(volume).map(|_| mount >= volume)
}

/// Refuses a flag that covers no mount. A typo would otherwise leave a wrong guess in the result.
pub(in crate::compose) fn check_flags(
    options: &Options,
    neighbours: &Neighbours,
) -> Result<(), Report> {
    let mut report = Report::default();
    let is_used = |folder: &str| {
        [&neighbours.all, &neighbours.failed]
            .into_iter()
            .flat_map(|index| {
                [KEPT, REPLACED].map(|kind| index.with_prefix(kind, folder.trim_end_matches('/')))
            })
            .flatten()
            .any(|(place, _)| is_within(place, folder))
    };
    let location = Location::of_file(options.out.as_ref().unwrap_or(&options.file));
    for (flag, folders) in [("mount", &options.mounts), ("volume", &options.volumes)] {
        for folder in folders.iter().filter(|folder| !is_used(folder)) {
            report.error(&location, format!("`--{flag} {folder}` covers no folder that a service mounts. Check its spelling."));
        }
    }
    if report.has_errors() {
        Err(report)
    } else {
        Ok(())
    }
}
