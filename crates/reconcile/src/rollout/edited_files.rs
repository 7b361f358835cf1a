//! Reads the declared files that an app has edited at run time, inside its workloads.

use std::collections::BTreeSet;

use domain_fleet::observation::edits::Editor;
use domain_fleet::store::AppRecord;
use domain_spec::app::file::MAX_FILE_BYTES;
use domain_spec::app::secret::Secrets;
use domain_spec::app::{AppSpec, key};
use domain_workloads::edited_files::{self, Editable, editable, editors, has_editable, to_inherit};
use domain_workloads::render::Target;
use incus::file::{self, Content};

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::observe::facts;
use crate::volume::root_disk::machine;
use crate::{observe, store};

/// The size limit for reading an edited file. An app may grow a file beyond the limit for declared files.
const MAX_EDITED_BYTES: usize = 16 * MAX_FILE_BYTES;

/// Returns the content of a file, if the app has edited it in the workload `name`.
pub(crate) async fn read(
    cluster: &Cluster,
    name: &str,
    file: &Editable,
) -> Result<Option<Vec<u8>>, Error> {
    let request = file::get(&cluster.project, name, &file.stored).with_size_limit(MAX_EDITED_BYTES);
    let content = match cluster.client.send(request).await {
        Err(error) if error.is_not_found() => return Ok(None),
        answer => answer?.content,
    };
    Ok(match content {
        Content::Regular(bytes) if file.is_edit(&bytes) => Some(bytes.to_vec()),
        Content::Regular(_) | Content::Link(_) | Content::Folder(_) => None,
    })
}

/// Returns the workloads that have edited one of their files. After a failed rollout, they don't run `spec`.
pub(crate) async fn edited_workloads(
    cluster: &Cluster,
    spec: &AppSpec,
    record: &AppRecord,
) -> Result<BTreeSet<String>, Error> {
    let mut names = BTreeSet::new();
    for spec in [Some(spec), record.last_good()] {
        let Some(spec) = spec.filter(|spec| has_editable(spec)) else {
            continue;
        };
        let observation = observe::list(cluster)
            .await?
            .of_app(&spec.name, &record.rollout_record);
        for editor in editors(spec, &observation) {
            if has_edits(cluster, (spec, record), &editor).await? {
                names.insert(editor.name);
            }
        }
    }
    Ok(names)
}

/// Returns the instances whose edits the successor of `app` should get, each with the files that it may have edited.
/// Call this before the destroy, which deletes the app's secrets.
pub(crate) async fn to_offer(
    cluster: &Cluster,
    app: &str,
) -> Result<Vec<(Editor, Vec<Editable>)>, Error> {
    cluster.server().await?;
    let record = store::read_fleet(cluster).await?.app(app);
    let Some(spec) = record.last_good().filter(|spec| has_editable(spec)) else {
        return Ok(Vec::new());
    };
    let target = Target::new(spec, &*facts::known(cluster).await?);
    let observation = observe::list(cluster)
        .await?
        .of_app(app, &record.rollout_record);
    let secrets = record.secrets_of(spec).cloned().unwrap_or_default();
    let with_files = |editor: Editor| {
        let secrets = secrets.for_place(&editor.place);
        let files = editable((spec, &secrets), (spec, &secrets), &target);
        (editor, files)
    };
    Ok(to_inherit(spec, &observation).map(with_files).collect())
}

/// Marks each of these instances that the destroy has kept for its edits, so that the next create takes them.
pub(crate) async fn offer(
    fence: &Fence<'_>,
    instances: Vec<(Editor, Vec<Editable>)>,
) -> Result<(), Error> {
    for (editor, files) in instances {
        let mut edited = Vec::new();
        for file in files {
            if retry_transient(|| read(fence.cluster(), &editor.name, &file))
                .await?
                .is_some()
            {
                edited.push(file);
            }
        }
        if !edited.is_empty() {
            let keys = edited_files::offer(&editor, &edited);
            retry_transient(|| Box::pin(machine::patch(fence, &editor.name, |_| keys.clone())))
                .await?;
        }
    }
    Ok(())
}

/// Turns an instance that was kept for its edits into an ordinary rescue, which no rollout deletes.
pub(crate) async fn keep_as_rescue(fence: &Fence<'_>, name: &str) -> Result<(), Error> {
    let unmarked = |_: &_| [(key::EDITS_OF.to_owned(), String::new())].into();
    machine::patch(fence, name, unmarked).await
}

/// Whether the app has edited one of the files of `spec` in that instance.
pub(crate) async fn has_edits(
    cluster: &Cluster,
    (spec, record): (&AppSpec, &AppRecord),
    editor: &Editor,
) -> Result<bool, Error> {
    let target = Target::new(spec, &*facts::known(cluster).await?);
    let secrets = record
        .secrets_of(spec)
        .map(|all| all.for_place(&editor.place));
    let secrets = secrets.unwrap_or_default();
    for file in editable((spec, &secrets), (spec, &secrets), &target) {
        if read(cluster, &editor.name, &file).await?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the path of each edited file that a change to `spec` would overwrite. `secrets` is `None` if they don't
/// change.
pub async fn overwritten(
    cluster: &Cluster,
    spec: &AppSpec,
    secrets: Option<&Secrets>,
) -> Result<Vec<String>, Error> {
    let record = store::read_fleet(cluster).await?.app(&spec.name);
    let Some(before) = record.last_good().filter(|_| !record.is_destroyed()) else {
        return Ok(Vec::new());
    };
    let target = Target::new(spec, &*facts::known(cluster).await?);
    let observation = observe::list(cluster)
        .await?
        .of_app(&spec.name, &record.rollout_record);
    let old_secrets = record.secrets_of(before).cloned().unwrap_or_default();
    let mut paths = Vec::new();
    for editor in editors(before, &observation) {
        let [old, new] = [&old_secrets, secrets.unwrap_or(&old_secrets)]
            .map(|secrets| secrets.for_place(&editor.place));
        for file in editable((before, &old), (spec, &new), &target) {
            if file.carried_to().is_none()
                && !paths.contains(&file.path)
                && read(cluster, &editor.name, &file).await?.is_some()
            {
                paths.push(file.path);
            }
        }
    }
    Ok(paths)
}
