//! Runs the checks of `homelabctl doctor --try` in a project of their own. `domain_automation::self_test` chooses them.

mod apps;
mod checks;
mod network;
pub mod project;

use core::time::Duration;

use domain_automation::self_test::specs::Specs;
use domain_automation::self_test::{Check, Results, Subject};
use domain_fleet::facts::Facts;
use futures_util::future::join_all;
use incus::server::{self, Environment};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::deadline::Deadline;
use crate::error::Error;
use crate::observe::facts;
use crate::snapshot::read_basic;
use apps::Apps;

/// The timeout for one check on all members. It includes the image download at the first start.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// The timeout for a request to a member. If the member is off, the request would hang until Incus lists it as offline.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(20);

/// A self-test. Creating one only reads the cluster.
pub struct SelfTest {
    pub results: Results,
    pub facts: Facts,
    /// The server environment that each member reports, in the order of `results.members`.
    pub environments: Vec<Option<Environment>>,
    /// Whether an earlier run has left its project behind.
    pub is_left_over: bool,
    specs: Specs,
    cluster: Cluster,
}

impl SelfTest {
    /// Prepares a self-test. `user` is the cluster as configured for the user's own apps.
    pub async fn read(user: &Cluster, image: String, first_port: u16) -> Result<Self, Error> {
        user.server().await?;
        let facts = Facts::clone(&*facts::read(user).await?);
        let snapshot = read_basic(user).await?;
        let names = snapshot.listing.machine_names();
        let results = Results::new(names.clone(), &snapshot.listing.members, &facts)
            .map_err(Error::refused)?;
        let environments = join_all(names.iter().map(async |name| {
            let read = user.client.send(snapshot.aim(server::get(), name));
            Some(timeout(MEMBER_TIMEOUT, read).await.ok()?.ok()?.environment)
        }));
        let specs = Specs {
            image,
            first_port,
            is_clustered: facts.server.is_clustered,
        };
        let any = Subject {
            index: 0,
            member: "any".to_owned(),
        };
        specs
            .job(&any)
            .map_err(|error| Error::refused(apps::describe_invalid(error)))?;
        Ok(Self {
            environments: environments.await,
            results,
            is_left_over: project::is_left_over(user).await?,
            cluster: project::cluster(user),
            specs,
            facts,
        })
    }

    /// Creates the project, and runs the checks until `stop` is cancelled. The caller must call [`project::remove`] afterwards.
    pub async fn run(
        &mut self,
        stop: &CancellationToken,
        on_result: &dyn Fn(Check, &Results),
    ) -> Result<(), Error> {
        project::create(&self.cluster, &self.facts).await?;
        for check in Check::ALL {
            let subjects = self.results.begin(check);
            let deadline = Deadline::new(stop.clone(), CHECK_TIMEOUT);
            let apps = Apps {
                context: &Context::new(&self.cluster, &deadline),
                specs: &self.specs,
                results: &self.results,
            };
            let outcomes = Box::pin(checks::run(apps, check, &subjects)).await;
            // The failures of an interrupted check say nothing about the members.
            if stop.is_cancelled() {
                break;
            }
            for (subject, outcome) in subjects.iter().zip(outcomes) {
                self.results.record(check, subject.index, outcome);
            }
            on_result(check, &self.results);
        }
        Ok(())
    }
}
