//! The `homelab_cluster` data source: lists the members, computes the fault tolerance and warns about risky settings.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use domain_fleet::member::quorum::{self, Voter};
use domain_machines::member::observation::{Roles, Status};
use futures_util::future::join_all;
use incus::cluster::{self, Member};
use incus::server::{self, Server};
use reconcile::cluster::Cluster;
use reconcile::error::Error;
use tfplugin::{Attribute, Call, DataSource, Diagnostics, Schema, Type, Value};

use crate::diagnose;
use crate::session::{NoCluster, Session};

/// The timeout for reading a member's version. It limits the wait for a dead member that Incus still lists as online.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct ClusterSource {
    session: Arc<Session>,
}

impl ClusterSource {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self { session }
    }
}

/// The server and its members, as read from Incus.
struct ClusterInfo {
    server: Arc<Server>,
    members: Vec<Member>,
    /// The Incus version of each member, in the order of `members`. `None` if the member doesn't answer.
    versions: Vec<Option<String>>,
}

#[async_trait]
impl DataSource for ClusterSource {
    fn schema(&self) -> Schema {
        Schema::new(
            0,
            "Reads the members of the cluster and how many of them may fail. It warns about settings that put the cluster at risk. \
             A server that is not clustered has no members.",
        )
        .attributes([
            Attribute::nested_list("members", member_attributes())
                .computed()
                .describe("The cluster members, sorted by name."),
            Attribute::bool("clustered")
                .computed()
                .describe("Whether the server is part of a cluster."),
            Attribute::number("fault_tolerance").computed().describe(
                "How many more members can fail before the cluster loses its quorum and accepts no changes. Three members survive \
                 the loss of one; two survive none.",
            ),
            Attribute::string("server_version")
                .computed()
                .describe("The Incus version of the server that the provider is connected to."),
        ])
    }

    async fn read(&self, mut config: Value, _call: &Call) -> (Value, Diagnostics) {
        let cluster = match self.session.cluster() {
            Ok(cluster) => cluster,
            Err(none) => return (Value::Null, NoCluster::diagnostic(none).into()),
        };
        let seen = read_cluster(&cluster).await;
        let mut diagnostics: Diagnostics = self.session.notices(&cluster).into_iter().collect();
        match seen {
            Ok(seen) => {
                diagnostics.extend(self.session.warn_conflicting_settings(&seen.server));
                fill(&mut config, &seen);
                (config, diagnostics)
            }
            Err(error) => {
                diagnostics.push(diagnose::cluster(&error));
                (Value::Null, diagnostics)
            }
        }
    }
}

fn member_attributes() -> [Attribute; 8] {
    let text = |name: &str, what: &str| Attribute::string(name).computed().describe(what);
    let texts = |name: &str, what: &str| {
        Attribute::list(name, Type::String)
            .computed()
            .describe(what)
    };
    [
        text("name", "The name of the member."),
        text(
            "address",
            "The address at which the other members reach this member, as `host:port`.",
        ),
        text(
            "status",
            "The member's status: `Online`, `Offline`, `Evacuated`, `Blocked`, `Evacuating` or `Restoring`.",
        ),
        texts(
            "roles",
            "The member's roles in the cluster. Members with `database` or `database-leader` count towards the quorum.",
        ),
        text(
            "architecture",
            "The architecture of the machine, such as `x86_64`.",
        ),
        text(
            "server_version",
            "The member's Incus version; null if the member does not answer.",
        ),
        texts("groups", "The cluster groups that the member belongs to."),
        text(
            "failure_domain",
            "The member's failure domain. Members that are likely to fail together, such as those in one rack, share a \
             domain.",
        ),
    ]
}

async fn read_cluster(cluster: &Cluster) -> Result<ClusterInfo, Error> {
    let server = cluster.server().await?;
    let mut members = if server.environment.server_clustered {
        cluster.client.send(cluster::members()).await?
    } else {
        Vec::new()
    };
    members.sort_by(|one, other| one.server_name.cmp(&other.server_name));
    let versions = join_all(members.iter().map(|member| version(cluster, member))).await;
    Ok(ClusterInfo {
        server,
        members,
        versions,
    })
}

/// Asks a member for its Incus version, which the member list doesn't include. Returns `None` if it doesn't answer.
async fn version(cluster: &Cluster, member: &Member) -> Option<String> {
    if is_offline(member) {
        return None;
    }
    let question = server::get()
        .target(&member.server_name)
        .with_timeout(MEMBER_TIMEOUT);
    let server = cluster.client.send(question).await;
    server.ok().map(|server| server.environment.server_version)
}

fn is_offline(member: &Member) -> bool {
    Status::read(&member.status) == Status::Offline
}

fn fill(state: &mut Value, seen: &ClusterInfo) {
    let members = seen.members.iter().zip(&seen.versions);
    let members = members.map(|(member, version)| {
        let texts =
            |list: &[String]| Value::List(list.iter().map(|text| text.as_str().into()).collect());
        let address = member.url.strip_prefix("https://").unwrap_or(&member.url);
        Value::object([
            ("name", member.server_name.as_str().into()),
            ("address", address.into()),
            ("status", member.status.as_str().into()),
            ("roles", texts(&member.roles)),
            ("architecture", member.architecture.as_str().into()),
            ("server_version", version.as_deref().into()),
            ("groups", texts(&member.groups)),
            ("failure_domain", member.failure_domain.as_str().into()),
        ])
    });
    state.set_attr("members", Value::List(members.collect()));
    state.set_attr("clustered", seen.server.environment.server_clustered);
    state.set_attr("fault_tolerance", tolerance(seen) as u64);
    state.set_attr(
        "server_version",
        seen.server.environment.server_version.as_str(),
    );
}

fn tolerance(seen: &ClusterInfo) -> usize {
    let voter = |member: &Member| Voter {
        votes: Roles::read(&member.roles).votes,
        online: !is_offline(member),
    };
    let voters: Vec<Voter> = seen.members.iter().map(voter).collect();
    quorum::fault_tolerance(&voters)
}
