//! Starts restic's container with the network share that holds the repository, and explains the cause if the member
//! can't mount it.

use domain_spec::app::Kind;
use domain_spec::app::oci::raw_lxc;
use domain_spec::app::secret::redact;
use domain_spec::app::share::failure;
use domain_workloads::render::{ShareMount, share_hooks};
use incus::instance::{self, InstancePost};

use super::Restic;
use crate::error::{Error, RolloutError};
use crate::logs::lxc;
use crate::workload;

impl Restic<'_> {
    pub(super) async fn create_with_share(
        &self,
        mut post: InstancePost,
        member: &str,
        mount: ShareMount<'_>,
    ) -> Result<(), Error> {
        let (cluster, name, share) = (self.fence.cluster(), &self.name, mount.share);
        let hooks = share_hooks(vec![mount], &self.secrets.shared, &cluster.project, name);
        post.config.insert(raw_lxc::KEY.to_owned(), hooks);
        // After a failed start, Incus would delete an ephemeral container, and with it the log that has the cause.
        (post.start, post.ephemeral) = (false, false);
        self.create(&post, member).await?;
        if let Err(error) = workload::start(self.fence, name).await {
            let log = lxc::of_start(cluster, name, Kind::Container).await;
            let cause = failure::explain_one(share, &log.unwrap_or_default());
            return Err(cause.map_or(error, |cause| {
                RolloutError::Share(redact(&cause, self.secrets)).into()
            }));
        }
        let request = instance::make_ephemeral(&cluster.project, name, &post.description);
        self.fence.send(request).await
    }
}
