//! Validates and renders install seeds: the JSON files that configure IncusOS at first boot. Validation is stricter
//! than IncusOS, whose errors appear only on the machine's console. The provider generates the keys and packs the
//! files.

mod advice;
pub(crate) mod check;
mod declared;
mod extra;
pub(crate) mod files;
mod json;
mod release;
pub(crate) mod secret;

use std::collections::BTreeMap;

use domain_spec::value::given::Given;
use domain_spec::value::issue::Issue;

use crate::install::seed::files::trust;

pub use advice::Advice;
pub use declared::{
    Declared, DeclaredProxy, DeclaredTailscale, DeclaredTime, DeclaredUpdate, DeclaredWindow,
    DeclaredWireguard, Keys,
};
pub use extra::file_names;
pub use files::incus::{SOCKET_PATH, SOCKET_PROFILE};
pub use files::network::tunnel_key;
pub use release::{NEWEST_FIELDS, OLDEST_SUPPORTED};

/// The server key for the lifetime of join tokens.
pub const TOKEN_EXPIRY_KEY: &str = "cluster.join_token_expiry";

/// Join tokens of a cluster that we create last ten minutes. A token lets any machine join, so Incus's default of three
/// hours is too long.
pub const TOKEN_EXPIRY: &str = "10M";

impl Declared {
    /// Validates the known values and returns all issues. The path of an issue about the machine starts at `machine`.
    pub fn check(&self) -> Vec<Issue> {
        check::check(self)
    }

    /// Returns warnings about settings that are valid but probably unintended.
    pub fn advice(&self) -> Vec<Advice> {
        advice::advice(self)
    }

    /// Renders the files by name, such as `install.json`. A file is unknown while any value in it is unknown. `keys` is
    /// `None` until the keys are generated. Don't use the result if `check` reports issues.
    ///
    /// If an unknown attribute, such as `update`, decides whether a file exists, the file is listed as unknown.
    /// [`Declared::file_names_are_known`] says whether the list of files is final.
    pub fn render(&self, keys: Option<&Keys>) -> BTreeMap<String, Given<String>> {
        files::render(self, keys)
    }

    /// If the machine runs an IncusOS application other than Incus, returns the file that makes this application trust
    /// the break-glass certificate, such as `operations-center.json`. Early provider versions didn't write the file.
    pub fn trust_file(&self) -> Option<String> {
        let application = trust::application(self);
        application.known().map(|name| format!("{name}.json"))
    }

    /// Whether the set of file names is final, even if some contents are unknown.
    pub fn file_names_are_known(&self) -> bool {
        let others_are_known = match &self.extra_files {
            Given::Unknown => false,
            Given::Absent => true,
            Given::Known(files) => files.values().all(|text| !text.is_unknown()),
        };
        !self.update.is_unknown()
            && !self.tailscale.is_unknown()
            && !trust::application(self).is_unknown()
            && others_are_known
    }

    /// Renders the `[Peer]` section for the hub's `wg-quick` configuration, if the machine has an overlay. It allows
    /// only the machine's own address, and has no endpoint because the machine connects to the hub.
    pub fn hub_peer(&self, public_key: &str) -> Given<String> {
        let wireguard = match &self.wireguard {
            Given::Absent => return Given::Absent,
            Given::Unknown => return Given::Unknown,
            Given::Known(wireguard) => wireguard,
        };
        let (Given::Known(name), Given::Known(address)) = (&self.machine.name, &wireguard.address)
        else {
            return Given::Unknown;
        };
        Given::Known(format!(
            "[Peer]\n# {name}\nPublicKey = {public_key}\nAllowedIPs = {address}/32\n"
        ))
    }
}
