//! Writes a conversion into the output folder.

use std::error::Error;
use std::path::{Path, PathBuf};

use convert::Conversion;

use crate::secret::Import;
use crate::{new_files, project};

/// Writes the files, the secrets, and `report` with its path. Returns what to tell the user.
pub(crate) fn save(
    conversion: Conversion,
    folder: &Path,
    import: Option<Import>,
    report: Option<(PathBuf, &[u8])>,
) -> Result<String, Box<dyn Error>> {
    // A project of `init` has its own `versions.tf`.
    let hcl = conversion
        .files
        .iter()
        .filter(|file| file.name != "versions.tf" || !project::exists(folder))
        .map(|file| (folder.join(&file.name), file.text.as_bytes()));
    let copies = conversion
        .copies
        .iter()
        .map(|copy| (folder.join(&copy.path), copy.content.as_slice()));
    let files = Vec::from_iter(hcl.chain(copies).chain(report));
    new_files::check(&files)?;
    let secrets = conversion
        .secrets
        .into_iter()
        .map(|one| (one.name, one.value));
    let mut text = import
        .map(|import| import.finish(secrets))
        .transpose()?
        .unwrap_or_default();
    new_files::write(&files)?;
    for file in &conversion.updates {
        new_files::replace(&folder.join(&file.name), file.text.as_bytes())?;
        text.push_str(&format!("Updated {}.\n", file.name));
    }
    let written = match &conversion.files[..] {
        [only] if files.len() == 1 => only.name.clone(),
        _ => format!("{} files", files.len()),
    };
    let place = if folder == Path::new(".") {
        "this folder".into()
    } else {
        folder.to_string_lossy()
    };
    Ok(format!(
        "{text}Wrote {written} to {place}. Run `tofu init` and `tofu plan` there.\n"
    ))
}

/// Returns a free path for the full report. A later run skips the converted projects, so it can't print theirs again.
pub(crate) fn report_path(folder: &Path) -> PathBuf {
    let (mut path, mut number) = (folder.join("convert-report.txt"), 1);
    while path.symlink_metadata().is_ok() {
        number += 1;
        path = folder.join(format!("convert-report-{number}.txt"));
    }
    path
}
