//! The provider block's schema and configuration, and the list of resources. Configuring opens no connection, so an
//! unreachable cluster only fails the resources that need it.

use std::env;
use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use reconcile::member::Changes;
use tfplugin::{
    Attribute, Call, DataSource, Diagnostics, EphemeralResource, Function, Provider, Resource,
    Schema, Type, Value,
};

use crate::connection::{Connection, nats_block, registries};
use crate::data_sources::{AgentsSource, ClusterSource, RecoverySource};
use crate::ephemeral::{JoinToken, Keypair};
use crate::resources::guard::guard;
use crate::resources::{
    App, ClusterMember, Device, DeviceApp, Instance, Job, MemberPlanTracker, NatsServer, Network,
    Outputs, PrivateNetwork, RecordResource, Seed, Stack,
};
use crate::session::{NoCluster, Session};
use crate::spelling::Spelling;
use crate::{functions, strict};

#[derive(Default)]
pub(crate) struct Homelab {
    session: Arc<Session>,
    nats: Arc<NatsServer>,
    outputs: Arc<Outputs>,
    outlook: Arc<MemberPlanTracker>,
    changes: Arc<Changes>,
    spelling: OnceLock<Arc<Spelling>>,
}

impl Homelab {
    fn spelling(&self) -> &Arc<Spelling> {
        // OpenTofu starts providers in the folder of the root module, also with `-chdir`.
        self.spelling
            .get_or_init(|| Arc::new(Spelling::read(".".into(), self)))
    }
}

#[async_trait]
impl Provider for Homelab {
    fn schema(&self) -> Schema {
        Schema::new(
            0,
            "Describe your machines and the apps on them in HCL. The provider plans addresses, prepares install media, and \
             runs the apps on your Incus cluster with health-checked upgrades.\n\n\
             You can also set each attribute except `strict`, `registries` and `nats` with an environment variable: `HOMELAB_` and its name in \
             capitals, with commas between the entries of a list. If you set `endpoints` or `remote`, the provider ignores both `HOMELAB_ENDPOINTS` \
             and `HOMELAB_REMOTE`. The provider uses `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` for image servers, and \
             ignores them when it connects to a member. Networks, machines, \
             seeds, functions and key pairs need no provider configuration and no cluster.",
        )
        .attributes([
            Attribute::list("endpoints", Type::String).optional().describe(
                "The addresses of your Incus servers, as `https://host[:8443]` or `unix:///path`. The provider uses \
                 the first one that answers, and connects only when a resource needs Incus. If you set neither \
                 `endpoints` nor `remote`, it uses the Incus on this machine: `$INCUS_DIR/unix.socket`, then \
                 `/var/lib/incus/unix.socket`. If the addresses come from a `homelab_network` of the same provider \
                 block, OpenTofu reports a cycle. In that case, use a second provider block with an `alias` for the \
                 apps.",
            ),
            Attribute::string("remote").optional().describe(
                "A remote of your Incus client (`incus remote list`), instead of `endpoints`. The provider uses all of its \
                 addresses, your client certificate and the server certificate that you accepted. It ignores the remote's \
                 project.",
            ),
            Attribute::string("client_certificate").optional().describe(
                "Your client certificate in PEM form. `https://` endpoints need one. Add it to the cluster first: \
                 `incus config trust add-certificate client.crt`.",
            ),
            Attribute::string("client_key").optional().sensitive().describe(
                "The private key of the client certificate, in PEM form. You can pass an ephemeral value.",
            ),
            Attribute::list("server_fingerprints", Type::String).optional().describe(
                "The SHA-256 fingerprints of the server certificates that you accept, even if a certificate has \
                 expired. They override the certificate that the provider remembers from its first connection. List \
                 the new fingerprint here after you renew the certificate or replace the cluster. You don't need \
                 fingerprints if a CA in this machine's trust store, such as Let's Encrypt, issued the certificate for \
                 the host name in `endpoints`. The provider accepts renewals of such a certificate. Without \
                 fingerprints the provider trusts the first server that answers, prints its fingerprint in a warning, \
                 and later accepts only that cluster. Set fingerprints if an endpoint might be someone else's server, \
                 because the provider could create new apps there.",
            ),
            Attribute::string("project").optional().describe(
                "The Incus project that the apps run in; `default` if unset. Apps don't move to another project: \
                 destroy them before you change `project`.",
            ),
            Attribute::string("fleet_project").optional().describe(
                "The Incus project in which the provider keeps its own records; `homelab` if unset. The first apply \
                 creates this project, and forbids instances in it unless it is also `project`. The provider never deletes it.",
            ),
            Attribute::string("storage_pool").optional().describe(
                "The storage pool for root disks and local volumes. If unset, the provider uses the pool `local` if it exists, \
                 and otherwise the pool of the root disk in the project's `default` profile. If one of an app's \
                 profiles has a root disk, that disk's pool is used instead.",
            ),
            Attribute::string("shared_pool").optional().describe(
                "The storage pool for replicated volumes. All members must share this pool, so its driver must be \
                 `linstor`, `truenas`, `lvmcluster` or `ceph`.",
            ),
            strict::attribute(),
            registries::attribute(),
            nats_block::attribute(),
        ])
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        let variable = |name: &str| env::var_os(name);
        diagnostics.extend(Connection::read(config, &variable).check());
        diagnostics.extend(nats_block::check(config.attr("nats")));
        diagnostics.extend(self.spelling().take_hints());
    }

    fn validate_resource(&self, type_name: &str, config: &Value, diagnostics: &mut Diagnostics) {
        diagnostics.extend(self.spelling().take_diagnostics(type_name, config));
        diagnostics.extend(self.spelling().take_hints());
    }

    async fn configure(&self, mut config: Value, _call: &Call) -> Diagnostics {
        self.outputs.reset();
        self.outlook.reset();
        let variable = |name: &str| env::var_os(name);
        self.nats
            .configure(nats_block::read(config.attr("nats"), &variable));
        self.session
            .strict
            .configure(config.attr("strict"), self.spelling());
        // The cluster doesn't depend on these, so an unknown value there must not keep it from connecting.
        config.set_attr("nats", Value::Null);
        config.set_attr("strict", Value::Null);
        let connection = Connection::read(&config, &variable);
        let diagnostics = connection.check();
        self.session.configure(match config.is_wholly_known() {
            _ if diagnostics.has_errors() => Err(NoCluster::NotConfigured),
            false => Err(NoCluster::NotKnownYet),
            true => connection
                .cluster(&variable)
                .map_err(|diagnostic| NoCluster::Unusable(Box::new(diagnostic))),
        });
        diagnostics
    }

    fn resources(&self) -> Vec<(&'static str, Arc<dyn Resource>)> {
        let all: Vec<(_, Arc<dyn Resource>)> = vec![
            ("homelab_network", Arc::new(Network)),
            ("homelab_instance", Arc::new(Instance)),
            (
                "homelab_seed",
                Arc::new(Seed::new(Arc::clone(&self.outputs))),
            ),
            (
                "homelab_cluster_member",
                Arc::new(ClusterMember::new(
                    Arc::clone(&self.session),
                    Arc::clone(&self.outlook),
                    Arc::clone(&self.changes),
                )),
            ),
            ("homelab_app", Arc::new(App::new(Arc::clone(&self.session)))),
            (
                "homelab_trust",
                Arc::new(crate::resources::Trust::new(Arc::clone(&self.session))),
            ),
            ("homelab_job", Arc::new(Job::new(Arc::clone(&self.session)))),
            (
                "homelab_private_network",
                Arc::new(PrivateNetwork::new(Arc::clone(&self.session))),
            ),
            (
                "homelab_stack",
                Arc::new(Stack::new(Arc::clone(&self.session))),
            ),
            (
                "homelab_device",
                Arc::new(RecordResource::<Device>::new(&self.session, &self.nats)),
            ),
            (
                "homelab_device_app",
                Arc::new(RecordResource::<DeviceApp>::new(&self.session, &self.nats)),
            ),
        ];
        let guard = |(name, one)| (name, guard(&self.session, name, one));
        all.into_iter().map(guard).collect()
    }

    fn data_sources(&self) -> Vec<(&'static str, Arc<dyn DataSource>)> {
        let session = Arc::clone(&self.session);
        vec![
            (
                "homelab_agents",
                Arc::new(AgentsSource::new(Arc::clone(&session))),
            ),
            (
                "homelab_recovery",
                Arc::new(RecoverySource::new(Arc::clone(&session))),
            ),
            ("homelab_cluster", Arc::new(ClusterSource::new(session))),
        ]
    }

    fn ephemeral_resources(&self) -> Vec<(&'static str, Arc<dyn EphemeralResource>)> {
        let session = Arc::clone(&self.session);
        vec![
            ("homelab_join_token", Arc::new(JoinToken::new(session))),
            ("homelab_keypair", Arc::new(Keypair)),
            ("homelab_secrets", Arc::new(crate::ephemeral::Secrets)),
        ]
    }

    fn functions(&self) -> Vec<(&'static str, Arc<dyn Function>)> {
        functions::all()
    }
}

#[cfg(test)]
mod tests {
    /// `tfplugin` can't depend on `domain`, so it has its own duration parser for `timeouts`. The two parsers must
    /// agree.
    #[test]
    fn tfplugin_and_domain_parse_durations_alike() {
        for text in [
            "0", "30s", "1h30m", "1.5h", "100ms", "3us", "3\u{b5}s", "1d", "-1s", "", "s", "1",
            "1 s", " 1s", ".5s", "1.s", "+1s", "1h-1m", "9999999h", "soon", "1.2.3s",
        ] {
            let ours = domain_spec::value::duration::parse(text).ok();
            assert_eq!(tfplugin::parse_duration(text).ok(), ours, "{text:?}");
        }
    }
}
