//! Chooses and renders the files of a project. It leaves out each part that the folder has already.

use std::fs;
use std::path::Path;

use convert::quote;

use super::discover::{Agent, Target};
use super::modules::Module;
use crate::project::{self, ClusterConfig};

pub(super) const ENCRYPTION_FILE: &str = "encryption.tf";

#[derive(Default)]
pub(super) struct Scaffold {
    /// The path and the text of each new file.
    pub(super) files: Vec<(String, String)>,
    /// What the user reads about each file and module.
    pub(super) lines: Vec<String>,
}

impl Scaffold {
    pub(super) fn add_project(&mut self, target: &Target) -> serde_json::Result<()> {
        let hcl = existing_hcl();
        let declared = |text: &str| {
            hcl.contains(text)
                .then_some("your .tf files have that part")
        };
        // OpenTofu would refuse the plain state.
        let has_state = ["terraform.tfstate", "terraform.tfstate.d"]
            .iter()
            .any(|path| exists(path))
            || hcl.contains("backend\"");
        let plain_state = has_state.then_some(
            "the project has a state. The guide \"Keep the state safe\" shows how to encrypt it",
        );
        let no_agent = match target.agent {
            Agent::Impossible(reason) => Some(reason),
            Agent::Needed | Agent::AfterCluster => declared("type=\"agent\""),
        };
        let config = serde_json::to_string_pretty(&target.config)? + "\n";
        for (name, purpose, text, obstacle) in [
            ("versions.tf", "the source of the provider", include_str!("versions.tf"), hcl.contains("required_providers{").then_some("you have `required_providers`. It needs `homelab = { source = \"homelab-ops/homelab\" }`")),
            ("providers.tf", "the connection to Incus", &provider(&target.config), hcl.contains("provider\"homelab\"").then_some("you have a provider block. Add `strict = true` to it, and check that homelab.json names the same cluster")),
            ("agent.tf", "the agent, with its status page on port 9440", &agent(target), no_agent),
            (ENCRYPTION_FILE, "the encryption of the state", include_str!("encryption.tf"), declared("encryption{").or(plain_state)),
            (".gitignore", "keeps the state and private keys out of git", include_str!("gitignore"), exists(".gitignore").then_some("it exists. Make sure that it lists .terraform/, *.tfstate* and your private keys")),
            (project::FILE, "the cluster for homelabctl in this folder", &config, None),
        ] {
            self.add(name, purpose, obstacle, [(name.to_owned(), text.to_owned())]);
        }
        Ok(())
    }

    /// Leaves an existing folder alone, so that it never has files of two releases.
    pub(super) fn add_module(&mut self, module: Module) {
        let (folder, files) = module.files();
        let files = files
            .iter()
            .map(|(name, text)| (format!("{folder}/{name}"), (*text).to_owned()));
        self.add(folder, &format!("for source = \"./{folder}\""), None, files);
    }

    fn add(
        &mut self,
        name: &str,
        purpose: &str,
        obstacle: Option<&str>,
        files: impl IntoIterator<Item = (String, String)>,
    ) {
        match obstacle.or(exists(name).then_some("it exists")) {
            Some(reason) => self
                .lines
                .push(format!("Skipped {name}, because {reason}.")),
            None => {
                self.lines.push(format!("Wrote {name:16} {purpose}"));
                self.files.extend(files);
            }
        }
    }
}

fn exists(path: &str) -> bool {
    Path::new(path).symlink_metadata().is_ok()
}

/// Returns the `.tf` files of the folder as one text, without comment lines and white space.
fn existing_hcl() -> String {
    let paths = fs::read_dir(".")
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    let texts = paths
        .filter(|path| {
            path.extension()
                .is_some_and(|end| end == "tf" || end == "tofu")
        })
        .filter_map(|path| fs::read_to_string(path).ok());
    let all = Vec::from_iter(texts).join("\n");
    let code = all
        .lines()
        .filter(|line| !line.trim_start().starts_with(['#', '/']));
    code.flat_map(str::split_whitespace).collect()
}

fn provider(config: &ClusterConfig) -> String {
    let text = |value: &Option<String>| value.as_deref().map(quote);
    let list = |values: &[String]| {
        (!values.is_empty()).then(|| {
            format!(
                "[{}]",
                Vec::from_iter(values.iter().map(|one| quote(one))).join(", ")
            )
        })
    };
    let block = block(
        "provider \"homelab\"",
        [
            ("remote", text(&config.remote)),
            ("endpoints", list(&config.endpoints)),
            ("server_fingerprints", list(&config.server_fingerprints)),
            (
                "client_certificate",
                text(&config.client_certificate_file).map(|path| format!("file({path})")),
            ),
            (
                "client_key",
                text(&config.client_key_file).map(|path| {
                    format!(
                        "try(file({path}), null) # a clone without the file uses HOMELAB_CLIENT_KEY"
                    )
                }),
            ),
            ("project", text(&config.project)),
            ("fleet_project", text(&config.fleet_project)),
            ("strict", Some("true".to_owned())),
        ],
    );
    format!(
        "# {} has the same connection for homelabctl.\n# With `strict`, an apply refuses to lose a volume or to ignore a misspelled setting.\n{block}",
        project::FILE
    )
}

fn agent(target: &Target) -> String {
    let hosts = Vec::from_iter(target.hosts.iter().map(|host| quote(host))).join(", ");
    let block = block(
        "resource \"homelab_app\" \"agent\"",
        [
            ("name", Some(quote("agent"))),
            ("type", Some(quote("agent"))),
            ("replicas", Some(quote("per-node"))),
            (
                "status_page",
                Some(format!("{{ port = 9440, hosts = [{hosts}] }}")),
            ),
            (
                "depends_on",
                (target.agent == Agent::AfterCluster).then(|| "[module.cluster]".to_owned()),
            ),
        ],
    );
    format!(
        "# The agent keeps your apps running between applies.\n# Its status page answers to IP addresses, and to the names in `hosts`.\n{block}"
    )
}

/// Aligns the attributes that are set, as `tofu fmt` does.
fn block<const N: usize>(header: &str, attributes: [(&str, Option<String>); N]) -> String {
    let set = Vec::from_iter(
        attributes
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?))),
    );
    let width = set.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    let lines = String::from_iter(
        set.iter()
            .map(|(name, value)| format!("  {name:width$} = {value}\n")),
    );
    format!("{header} {{\n{lines}}}\n")
}
