//! Reads the stacks, the private networks, their names and the proxy that the output folder has already, also those that the user wrote.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::variables::sharing;
use crate::outline::{self, Block};

/// The name of the proxy's app, and of the network on which it reaches its sites.
pub(super) const PROXY: &str = "proxy";

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Proxy {
    #[default]
    Missing,
    /// The user gives it its sites.
    Own,
    /// It serves `local.converted_sites`.
    Connected,
}

#[derive(Debug, Clone)]
pub(super) struct ExistingStack {
    pub(super) label: String,
    pub(super) volumes: BTreeSet<String>,
    pub(super) may_be_isolated: bool,
}

#[derive(Debug, Default, Clone)]
pub(super) struct Existing {
    /// The stacks by their name.
    pub(super) stacks: HashMap<String, ExistingStack>,
    /// A word in the `stack` of some apps → their names and aliases.
    stack_names: HashMap<String, Vec<String>>,
    /// Whether `local.backup` is a whole value for the attribute `backup`.
    pub(super) has_backup_local: bool,
    pub(super) proxy: Proxy,
    /// Whether a conversion outside a project of `init` has left sites. Such a conversion records no facts.
    pub(super) has_plain_routes: bool,
    pub(super) has_proxy_variable: bool,
    pub(super) has_proxy_output: bool,
    /// The variables that several projects may use → their defaults.
    pub(super) shared_variables: BTreeMap<String, String>,
    files: BTreeSet<String>,
    /// The labels of all private networks.
    labels: BTreeSet<String>,
    /// The name of a network → its label.
    networks: HashMap<String, String>,
    /// The name of an app → the words in its `private_networks`.
    apps: HashMap<String, BTreeSet<String>>,
    /// An alias → a network → the app that has it there.
    aliases: HashMap<String, BTreeMap<String, String>>,
}

impl Existing {
    /// Returns the names and the aliases of the apps in a stack.
    pub(super) fn host_names(&self, name: &str, stack: &ExistingStack) -> BTreeSet<&str> {
        let lists = [name, &stack.label]
            .into_iter()
            .filter_map(|word| self.stack_names.get(word));
        lists.flatten().map(String::as_str).collect()
    }

    pub(super) fn has_file(&self, name: &str) -> bool {
        self.files.contains(name)
    }

    pub(super) fn has_network_label(&self, label: &str) -> bool {
        self.labels.contains(label)
    }

    pub(super) fn network_label(&self, name: &str) -> Option<&str> {
        self.networks.get(name).map(String::as_str)
    }

    /// Returns an app that has `name` as an alias on some network.
    pub(super) fn alias_holder(&self, name: &str) -> Option<&str> {
        self.aliases
            .get(name)?
            .values()
            .map(String::as_str)
            .find(|app| *app != name)
    }

    /// Returns the app that answers to `name` on `network`.
    pub(super) fn holder(&self, network: &str, name: &str) -> Option<&str> {
        let label = self.network_label(network)?;
        match self.apps.get_key_value(name) {
            Some((app, words)) if words.contains(label) || words.contains(network) => Some(app),
            _ => self.aliases.get(name)?.get(network).map(String::as_str),
        }
    }

    pub(super) fn add_file(&mut self, name: &str, text: &str) {
        self.files.insert(name.to_owned());
        let is_json = text.trim_start().starts_with('{');
        if !is_json {
            outline::blocks(text)
                .iter()
                .for_each(|block| self.add_block(block));
        } else if text.contains("\"module\"") && text.contains("proxy\"") {
            self.proxy = self.proxy.max(Proxy::Own);
        }
    }

    fn add_block(&mut self, block: &Block) {
        let code = |key| block.code(key);
        let name = outline::strings(code("name")).next();
        match (&block.header()[..], name) {
            (["module", label], _)
                if *label == "proxy" || code("source").contains("modules/proxy") =>
            {
                let is_connected = code("sites").contains("local.converted_sites");
                self.proxy = self.proxy.max(if is_connected {
                    Proxy::Connected
                } else {
                    Proxy::Own
                });
            }
            (["resource", "homelab_private_network", label], _) => {
                self.labels.insert((*label).to_owned());
                self.networks
                    .extend(name.map(|name| (name.to_owned(), (*label).to_owned())));
            }
            (["resource", "homelab_stack", label], Some(name)) => {
                let volumes = outline::attributes(code("volumes"));
                let stack = ExistingStack {
                    label: (*label).to_owned(),
                    volumes: volumes.into_iter().map(|(name, _)| name).collect(),
                    may_be_isolated: !matches!(code("isolated"), "" | "false" | "null"),
                };
                self.stacks.insert(name.to_owned(), stack);
            }
            (["resource", "homelab_app", _], Some(app)) => {
                for word in outline::words(code("stack")).take(2) {
                    let names = outline::strings(code("aliases")).chain([app]);
                    self.stack_names
                        .entry(word.to_owned())
                        .or_default()
                        .extend(names.map(str::to_owned));
                }
                self.add_app(app, code("private_networks"), code("private_aliases"))
            }
            (["locals"], _) => {
                self.has_backup_local |=
                    code("backup") == "null" || code("backup").contains("secrets_wo");
                self.has_plain_routes |= code("routes").contains("homelab_private_network.")
            }
            (["variable", "proxy_address"], _) => self.has_proxy_variable = true,
            (["variable", name], _) if name.starts_with(sharing::PREFIX) => {
                self.shared_variables
                    .insert((*name).to_owned(), code("default").to_owned());
            }
            (["output", "proxy"], _) => self.has_proxy_output = true,
            _ => {}
        }
    }

    fn add_app(&mut self, app: &str, networks: &str, aliases: &str) {
        if app == PROXY {
            self.proxy = self.proxy.max(Proxy::Own);
        }
        self.apps.insert(
            app.to_owned(),
            outline::words(networks).map(str::to_owned).collect(),
        );
        for (network, list) in outline::attributes(aliases) {
            for alias in outline::strings(&list) {
                self.aliases
                    .entry(alias.to_owned())
                    .or_default()
                    .insert(network.clone(), app.to_owned());
            }
        }
    }
}
