//! Reads the private networks, their names and the proxy that the output folder has already, also those that the user wrote.

mod outline;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fs;
use std::path::Path;

use crate::compose::context::Context;
use crate::compose::earlier;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::compose) enum Proxy {
    #[default]
    Missing,
    /// The user gives it its sites.
    Own,
    /// It serves `local.converted_sites`.
    Connected,
}

#[derive(Debug, Default)]
pub(in crate::compose) struct Existing {
    pub(in crate::compose) proxy: Proxy,
    /// Whether a conversion outside a project of `init` has left sites. Such a conversion records no facts.
    pub(in crate::compose) has_plain_routes: bool,
    pub(in crate::compose) has_proxy_variable: bool,
    pub(in crate::compose) has_proxy_output: bool,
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
    pub(in crate::compose) fn of<'a>(context: &Context<'a>) -> &'a Self {
        let read = || {
            context
                .options
                .out
                .as_deref()
                .map(Self::read)
                .unwrap_or_default()
        };
        context.neighbours.networks.get_or_init(read)
    }

    pub(in crate::compose) fn has_file(&self, name: &str) -> bool {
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

    fn read(folder: &Path) -> Self {
        let entries = fs::read_dir(folder).into_iter().flatten().flatten();
        let files =
            BTreeSet::from_iter(entries.filter_map(|one| one.file_name().into_string().ok()));
        let mut all = Self::default();
        for name in &files {
            let (stem, path) = (name.trim_end_matches(".json"), folder.join(name));
            if (stem.ends_with(".tf") || stem.ends_with(".tofu"))
                && !name.starts_with('.')
                && path.is_file()
            {
                all.add_file(&earlier::read_text(&path).unwrap_or_default());
            }
        }
        Self { files, ..all }
    }

    fn add_file(&mut self, text: &str) {
        let is_json = text.trim_start().starts_with('{');
        if !is_json {
            outline::items(text)
                .iter()
                .for_each(|block| self.add_block(block));
        } else if text.contains("\"module\"") && text.contains("proxy\"") {
            self.proxy = self.proxy.max(Proxy::Own);
        }
    }

    fn add_block(&mut self, block: &str) {
        let header = Vec::from_iter(outline::words(block.split('{').next().unwrap_or_default()));
        let attributes = BTreeMap::from_iter(outline::attributes(block));
        let code = |key| attributes.get(key).map_or("", String::as_str);
        let name = outline::strings(code("name")).next();
        match (&header[..], name) {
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
            (["resource", "homelab_app", _], Some(app)) => {
                self.add_app(app, code("private_networks"), code("private_aliases"))
            }
            (["locals"], _) => {
                self.has_plain_routes |= code("routes").contains("homelab_private_network.")
            }
            (["variable", "proxy_address"], _) => self.has_proxy_variable = true,
            (["output", "proxy"], _) => self.has_proxy_output = true,
            _ => {}
        }
    }

    fn add_app(&mut self, app: &str, networks: &str, aliases: &str) {
        if app == super::PROXY {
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
