//! Install seeds: the files that make a machine a member at its first start, checked and rendered.
//!
//! ```text
//! provider/src/resources/seed.rs    reads the configuration, makes the keys, writes the output
//!   ├─ check (seed/check.rs)        everything that is wrong, stricter than IncusOS, which fails in front of the machine
//!   ├─ advice (seed/advice.rs)       what probably goes wrong on the machine, as warnings
//!   ├─ render (seed/files.rs)       one file of JSON each; what is not known yet is not rendered
//!   └─ hub_peer                     what the other end of the overlay needs to know
//! ```
//!
//! Both know which fields a release has: `seed/release.rs`, and `seed/extra/fields.rs` for the files that are passed
//! through. Not here: how keys are made, how files are packed, and whom the output is encrypted to.

use std::collections::BTreeMap;

use crate::value::given::Given;
use crate::value::issue::Issue;

mod advice;
mod check;
mod declared;
mod extra;
mod files;
mod json;
mod release;
pub(crate) mod secret;

pub use advice::Advice;
pub use declared::{
    Declared, DeclaredProxy, DeclaredTailscale, DeclaredTime, DeclaredUpdate, DeclaredWindow,
    DeclaredWireguard, Keys,
};
pub use extra::file_names;
pub use files::{SOCKET_PATH, SOCKET_PROFILE, tunnel_key};
pub use release::{NEWEST_FIELDS, OLDEST_SUPPORTED};

impl Declared {
    /// Everything that is wrong, as far as it is known; the machine's own issues are at `machine`.
    pub fn check(&self) -> Vec<Issue> {
        check::check(self)
    }

    /// What is accepted, and probably not what the user wants.
    pub fn advice(&self) -> Vec<Advice> {
        advice::advice(self)
    }

    /// The files by name (`install.json`, …), each as far as everything in it is known. `keys` is absent where they are
    /// still to be made. What `check` refuses is rendered as far as it can be, and must not be used.
    ///
    /// A file that may not exist, for example while `update` is unknown, is listed as unknown. [`Declared::knows_its_files`]
    /// says whether the names are final.
    pub fn render(&self, keys: Option<&Keys>) -> BTreeMap<String, Given<String>> {
        files::render(self, keys)
    }

    /// The file by which an application that runs instead of Incus knows the operator, such as `operations-center.json`.
    /// Seeds of the first versions lack it.
    pub fn trust_file(&self) -> Option<String> {
        let application = files::trusting_application(self);
        application.known().map(|name| format!("{name}.json"))
    }

    /// Whether it is known which files there are, be their content known or not.
    pub fn knows_its_files(&self) -> bool {
        let others_are_known = match &self.extra_files {
            Given::Unknown => false,
            Given::Absent => true,
            Given::Known(files) => files.values().all(|text| !text.is_unknown()),
        };
        !self.update.is_unknown()
            && !self.tailscale.is_unknown()
            && !files::trusting_application(self).is_unknown()
            && others_are_known
    }

    /// What the hub needs to know of this machine: a peer of `wg-quick`'s configuration, absent without an overlay. It
    /// has the machine's own address alone, and no endpoint: the machine dials.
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
