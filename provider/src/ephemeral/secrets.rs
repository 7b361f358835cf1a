//! The `homelab_secrets` ephemeral resource: decrypts the secrets file of a project, in memory.

use async_trait::async_trait;
use secrets::{Error, Passphrase, SealedFile};
use tfplugin::{Attribute, Call, Diagnostic, EphemeralResource, Opened, Schema, Type, Value};

pub(crate) struct Secrets;

#[async_trait]
impl EphemeralResource for Secrets {
    fn schema(&self) -> Schema {
        Schema::new(
            0,
            "Decrypts the secrets file of a project.\n\n`homelabctl secret` writes that file, and declares this resource in \
             `secrets.tf`; see [Secrets](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/apps.md#give-it-secrets). OpenTofu stores the values neither in the plan nor in the \
             state. The resource needs no cluster.",
        )
        .attributes([
            Attribute::string("content").required().describe("The text of `secrets.json`."),
            Attribute::string("passphrase").required().sensitive().describe("The key of the file, or its passphrase if the project has no key. Pass it from an ephemeral variable."),
            Attribute::map("values", Type::String).computed().sensitive().describe("The secrets by name."),
        ])
    }

    async fn open(&self, mut config: Value, _call: &Call) -> Opened {
        let text = |name| config.attr(name).as_str().unwrap_or_default();
        let (file, passphrase) = (
            SealedFile::parse(text("content").as_bytes()),
            Passphrase::new(text("passphrase")),
        );
        // With a passphrase in place of a key, this takes about a second.
        let opened = tokio::task::spawn_blocking(move || file?.open(&passphrase)).await;
        match opened.expect("the decryption doesn't panic, and nothing aborts it") {
            Ok(secrets) => {
                let values = secrets
                    .iter()
                    .map(|(name, value)| (name.to_owned(), Value::from(value)));
                config.set_attr("values", Value::Map(values.collect()));
                Opened::new(config)
            }
            Err(error) => Opened::failed(diagnose(&error)),
        }
    }
}

fn diagnose(error: &Error) -> Diagnostic {
    match error {
        Error::WrongPassphrase => Diagnostic::error("The passphrase doesn't open the secrets file")
            .detail("Check TF_VAR_state_key. If you have changed the passphrase of the state, run `homelabctl secret rekey`.")
            .at("passphrase"),
        Error::WrongKey => Diagnostic::error("The key doesn't open the secrets file")
            .detail("TF_VAR_state_key needs the key of the project, not its passphrase. Run: export TF_VAR_state_key=$(homelabctl key)")
            .at("passphrase"),
        _ => Diagnostic::error("The secrets file can't be read")
            .detail(format!("The provider has found that {error}."))
            .at("content"),
    }
}
