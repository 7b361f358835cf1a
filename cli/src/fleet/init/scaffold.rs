//! Chooses and renders the files of a project. It leaves out each part that the folder has already.

use std::io;
use std::path::Path;

use convert::outline::{self, Block};
use convert::quote;
use secrets::Passphrase;

use super::discover::{Agent, Target};
use super::modules::Module;
use crate::fleet::Result;
use crate::key::KEY_FILE;
use crate::key::encryption::{ENCRYPTION_FILE, Encryption, FOR_PASSPHRASE};
use crate::project::{self, ClusterConfig};
use crate::{gitignore, new_files};

#[derive(Default)]
pub(super) struct Scaffold {
    /// The path and the text of each new file.
    pub(super) files: Vec<(String, String)>,
    /// What the user reads about each file and module.
    pub(super) lines: Vec<String>,
    has_project: bool,
}

impl Scaffold {
    pub(super) fn add_project(&mut self, target: &Target) -> io::Result<()> {
        let blocks = existing_blocks()?;
        let has = |header: &[&str]| {
            blocks
                .iter()
                .any(|block| block.header().starts_with(header))
        };
        let declared = |is_declared: bool| is_declared.then_some("your .tf files have that part");
        let has_backup = blocks
            .iter()
            .any(|block| block.header() == ["locals"] && !block.code("backup").is_empty());
        // OpenTofu would refuse the plain state.
        let has_state = ["terraform.tfstate", "terraform.tfstate.d"]
            .iter()
            .any(|path| exists(path))
            || has(&["backend"]);
        let plain_state = has_state.then_some(
            "the project has a state. \"Encrypt the state\" in the reference page \"State\" has the steps",
        );
        let no_agent = match target.agent {
            Agent::Impossible(reason) => Some(reason),
            Agent::Needed | Agent::AfterCluster => {
                declared(blocks.iter().any(|block| block.code("type") == "\"agent\""))
            }
        };
        let config = serde_json::to_string_pretty(&target.config)? + "\n";
        for (name, purpose, text, obstacle) in [
            ("versions.tf", "the source of the provider", include_str!("versions.tf"), has(&["required_providers"]).then_some("you have `required_providers`. It needs `homelab = { source = \"homelab-ops/homelab\" }`")),
            ("providers.tf", "the provider block, which reads homelab.json", &provider(&target.config)?, has(&["provider", "homelab"]).then_some("you have a provider block. Check that homelab.json names the same cluster")),
            ("agent.tf", "the agent, with its console on port 9441", &agent(target), no_agent),
            (ENCRYPTION_FILE, "the encryption of the state", FOR_PASSPHRASE, declared(has(&["encryption"])).or(plain_state)),
            ("backup_settings.tf", "the backups of converted apps, which are still off", include_str!("backup_settings.tf"), declared(has_backup)),
            (project::FILE, "the cluster, for OpenTofu and homelabctl", &config, None),
        ] {
            self.add(name, purpose, obstacle, [(name.to_owned(), text.to_owned())]);
        }
        self.has_project = true;
        Ok(())
    }

    /// Adds the file of `key`, and lets the encryption demand that key.
    pub(super) fn add_key(&mut self, key: &Passphrase, passphrase: &Passphrase) {
        self.files.retain(|(name, _)| name != ENCRYPTION_FILE);
        let files = [
            (KEY_FILE.to_owned(), key.wrap(passphrase)),
            (ENCRYPTION_FILE.to_owned(), Encryption::FIRST.for_key(key)),
        ];
        self.add(
            KEY_FILE,
            "the key of the state, behind your passphrase",
            None,
            files,
        );
    }

    /// Writes all files, and completes the `.gitignore` and the `.gitattributes` of a project.
    pub(super) fn write(&mut self) -> Result<()> {
        let files = self.files.iter();
        let files = Vec::from_iter(files.map(|(path, text)| (path.into(), text.as_bytes())));
        new_files::write(&files)?;
        for (name, lines, purpose) in [
            (
                gitignore::FILE,
                include_str!("gitignore"),
                "keeps the state and private keys out of git",
            ),
            // With `core.autocrlf`, a clone would give the apps scripts and config files with CRLF.
            (
                ".gitattributes",
                "* -text\n",
                "keeps git from changing line endings",
            ),
        ] {
            if self.has_project
                && gitignore::add_to(Path::new(name), lines)
                    .map_err(|error| format!("{name} can't be written: {error}"))?
            {
                self.lines.push(format!("Wrote {name:19} {purpose}"));
            }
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
                self.lines.push(format!("Wrote {name:19} {purpose}"));
                self.files.extend(files);
            }
        }
    }
}

fn exists(path: &str) -> bool {
    Path::new(path).symlink_metadata().is_ok()
}

/// Returns the blocks of the folder's files, and those inside `terraform`.
fn existing_blocks() -> io::Result<Vec<Block>> {
    let files = outline::read_folder(Path::new("."))?;
    let blocks = files.values().flat_map(|text| outline::blocks(text));
    let open = |block: Block| {
        if block.header() == ["terraform"] {
            block.blocks()
        } else {
            vec![block]
        }
    };
    Ok(blocks.flat_map(open).collect())
}

/// The block reads the project's file. It also has a fallback, because a commit of only the `.tf` files must work in a clone.
fn provider(config: &ClusterConfig) -> serde_json::Result<String> {
    let fallback = quote(&serde_json::to_string(config)?);
    Ok(include_str!("providers.tf").replace("\"{}\"", &fallback))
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
                "console",
                Some(format!("{{ port = 9441, hosts = [{hosts}] }}")),
            ),
            (
                "depends_on",
                (target.agent == Agent::AfterCluster).then(|| "[module.cluster]".to_owned()),
            ),
        ],
    );
    format!(
        "# The agent keeps your apps running between applies.\n# Its console answers to IP addresses, and to the names in `hosts`. Sign in with `homelabctl console link NAME`.\n{block}"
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
