//! Discovers a provider's types at the start of a conformance run. Checks that the schemas are valid, and that the
//! schema, identity, function and metadata RPCs agree with each other.

use std::collections::{BTreeMap, BTreeSet};

use super::Rule;
use super::calls::ResourceClient;
use super::finding::Finding;
use super::others::{Category, Function, SchemaClient};
use crate::testing::client::Client;
use crate::testing::from_wire;
use crate::wire::tfplugin6 as message;
use crate::{Schema, Type};

/// Clients for all types and functions that the provider registers.
pub(super) struct Registered {
    pub(super) provider: SchemaClient,
    pub(super) resources: Vec<ResourceClient>,
    pub(super) others: Vec<SchemaClient>,
    pub(super) functions: Vec<Function>,
}

/// Calls the schema, identity, function and metadata RPCs, and checks that they agree.
pub(super) async fn registered(client: &Client) -> Result<Registered, Finding> {
    let broke_off = |status: tonic::Status| Finding::new(Rule::CallBrokeOff, status.to_string());
    let request = message::get_provider_schema::Request {};
    let schemas = client
        .provider()
        .get_provider_schema(request)
        .await
        .map_err(broke_off)?
        .into_inner();
    let request = message::get_resource_identity_schemas::Request {};
    let identities = client
        .provider()
        .get_resource_identity_schemas(request)
        .await
        .map_err(broke_off)?
        .into_inner();
    let request = message::get_functions::Request {};
    let functions = client
        .provider()
        .get_functions(request)
        .await
        .map_err(broke_off)?
        .into_inner();

    let provider_schema = schemas.provider.clone().unwrap_or_default();
    let mut registered = Registered {
        provider: SchemaClient {
            client: client.clone(),
            name: "provider".to_owned(),
            schema: checked_schema("the provider block", &provider_schema)?,
            is: Category::Provider,
        },
        resources: Vec::new(),
        others: Vec::new(),
        functions: Vec::new(),
    };
    // Sort by name, because protobuf maps have a random order.
    let mut names = BTreeSet::new();
    let resources: BTreeMap<_, _> = schemas.resource_schemas.iter().collect();
    for (name, wire) in resources {
        names.insert(name.clone());
        let schema = checked_schema(name, wire)?;
        registered.resources.push(ResourceClient {
            client: client.clone(),
            name: name.clone(),
            of: schema.object_type(),
            schema,
            identity: identities
                .identity_schemas
                .get(name)
                .and_then(identity_type),
        });
    }
    for (is, schemas) in [
        (Category::DataSource, &schemas.data_source_schemas),
        (Category::Ephemeral, &schemas.ephemeral_resource_schemas),
    ] {
        let schemas: BTreeMap<_, _> = schemas.iter().collect();
        for (name, wire) in schemas {
            names.insert(name.clone());
            registered.others.push(SchemaClient {
                client: client.clone(),
                name: name.clone(),
                schema: checked_schema(name, wire)?,
                is,
            });
        }
    }
    let described: BTreeMap<_, _> = schemas.functions.iter().collect();
    for (name, wire) in described {
        names.insert(name.clone());
        let function = Function::described(client, name, wire);
        let unsound = || {
            Finding::new(
                Rule::SchemaUnsound,
                format!("The signature of {name} is invalid."),
            )
        };
        registered.functions.push(function.ok_or_else(unsound)?);
    }
    let listed = client.metadata().await;
    let listed = listed.map_err(|error| Finding::new(Rule::CallBrokeOff, error.to_string()))?;
    let listed: BTreeSet<String> = listed.into_iter().collect();
    if listed != names || functions.functions != schemas.functions {
        let seen =
            format!("The schema lists the names {names:?}, and the metadata lists {listed:?}.");
        return Err(Finding::new(Rule::RegistryDisagrees, seen));
    }
    Ok(registered)
}

/// Decodes a schema, and fails on its first problem.
fn checked_schema(name: &str, wire: &message::Schema) -> Result<Schema, Finding> {
    let unsound = |what: String| Finding::new(Rule::SchemaUnsound, format!("{name}: {what}."));
    let schema = from_wire::schema(wire)
        .ok_or_else(|| unsound("OpenTofu would reject the schema".to_owned()))?;
    let faults = schema.check();
    match faults.first() {
        None => Ok(schema),
        Some(fault) => {
            let at = fault.path.clone().unwrap_or_default();
            Err(unsound(fault.summary.clone()).at(&at))
        }
    }
}

fn identity_type(wire: &message::ResourceIdentitySchema) -> Option<Type> {
    let attributes = wire.identity_attributes.iter().map(|attribute| {
        Some((
            attribute.name.clone(),
            from_wire::type_of(&attribute.r#type)?,
        ))
    });
    attributes.collect::<Option<_>>().map(Type::Object)
}
