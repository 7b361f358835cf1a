//! The provider's resources.

mod app;
mod cluster_member;
mod deposed;
mod devices;
pub(crate) mod guard;
mod import;
mod instance;
mod job;
mod network;
mod private_network;
mod private_state;
mod protection;
mod seed;
mod share;
mod stack;
mod trust;
mod unfinished;
mod warnings;

pub(crate) use app::App;
pub(crate) use cluster_member::ClusterMember;
pub(crate) use devices::{Device, DeviceApp, NatsServer, RecordResource};
pub(crate) use instance::Instance;
pub(crate) use job::Job;
pub(crate) use network::Network;
pub(crate) use private_network::PrivateNetwork;
pub(crate) use seed::{Outputs, Seed};
pub(crate) use stack::Stack;
pub(crate) use trust::Trust;
pub(crate) use warnings::members::MemberPlanTracker;

#[cfg(test)]
mod tests {
    use tfplugin::{Attribute, Provider as _};

    use crate::provider::Homelab;

    /// Returns the path and description of every attribute, including nested ones.
    fn all(attributes: &[Attribute], under: &str) -> Vec<(String, String)> {
        let one = |attribute: &Attribute| {
            let path = format!("{under}.{}", attribute.name);
            let inner = attribute
                .nested_attributes()
                .map_or(Vec::new(), |(_, inner)| all(inner, &path));
            [vec![(path, attribute.description.clone())], inner].concat()
        };
        attributes.iter().flat_map(one).collect()
    }

    #[test]
    fn schemas_are_sound_and_every_attribute_is_described() {
        let provider = Homelab::default();
        assert_eq!(tfplugin::testing::check(&provider), []);
        let resources = provider.resources().into_iter();
        let data_sources = provider.data_sources().into_iter();
        let ephemeral = provider.ephemeral_resources().into_iter();
        let schemas = resources
            .map(|(name, kind)| (name, kind.schema()))
            .chain(data_sources.map(|(name, kind)| (name, kind.schema())))
            .chain(ephemeral.map(|(name, kind)| (name, kind.schema())));
        for (name, schema) in schemas.chain([("provider", provider.schema())]) {
            assert!(!schema.description.is_empty(), "{name}");
            for (path, description) in all(&schema.attributes, name) {
                assert!(
                    description.ends_with('.'),
                    "{path} is not described: {description:?}"
                );
            }
        }
    }
}
