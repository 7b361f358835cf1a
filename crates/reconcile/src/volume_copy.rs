//! Executes the rounds of a `domain::volume_copy::VolumeCopy`, and clones its last snapshots.

use crate::context::fence::Fence;
use crate::error::Error;
use domain::volume_copy::{Role, Source, VolumeCopy};
use futures_util::future::try_join_all;
use incus::storage::copy::{self, CopySource};
use incus::storage::volume;

/// Takes the snapshots of the next round, and refreshes the copies. The snapshots of several volumes show the same
/// moment only if the caller has stopped or frozen the workloads.
pub(crate) async fn run_round(fence: &Fence<'_>, job: &VolumeCopy) -> Result<(), Error> {
    let (project, snapshot) = (&fence.cluster().project, &job.snapshot(job.rounds + 1));
    let copy_one = |(index, source): (usize, _)| async move {
        let source: &Source = source;
        fence
            .finish(copy::snapshot(project, &source.pool, &source.name, snapshot).target(&job.from))
            .await?;
        let from = CopySource {
            name: &source.name,
            member: &job.from,
            refresh: true,
        };
        create(fence, job, (Role::Copy, index), from).await
    };
    try_join_all(
        job.volumes
            .iter()
            .enumerate()
            .map(copy_one)
            .collect::<Vec<_>>(),
    )
    .await
    .map(drop)
}

/// Clones the snapshots of `round` on the new member.
pub(crate) async fn clone(fence: &Fence<'_>, job: &VolumeCopy, round: u32) -> Result<(), Error> {
    let clone_one = |index| async move {
        let name = format!("{}/{}", job.name(Role::Copy, index), job.snapshot(round));
        create(
            fence,
            job,
            (Role::Clone, index),
            CopySource {
                name: &name,
                member: &job.to,
                refresh: false,
            },
        )
        .await
    };
    try_join_all((0..job.volumes.len()).map(clone_one))
        .await
        .map(drop)
}

async fn create(
    fence: &Fence<'_>,
    job: &VolumeCopy,
    (role, index): (Role, usize),
    from: CopySource<'_>,
) -> Result<(), Error> {
    let (cluster, source) = (fence.cluster(), &job.volumes[index]);
    let live = cluster
        .client
        .send(volume::get(&cluster.project, &source.pool, &source.name).target(&job.from))
        .await?;
    let config = job.config(role, source, live.config);
    let request = copy::copy(
        &cluster.project,
        &source.pool,
        &job.name(role, index),
        &config,
        from,
    );
    fence.finish(request.target(&job.to)).await.map(drop)
}
