//! Lets a test prepare the members' networks, and read the true cards and hosts files.

use super::super::instance::card::Card;
use super::super::network::Bridge;
use super::super::state::key;
use super::Control;

impl Control {
    /// Adds a bridge without a subnet. An agent that finds it as its own configures no NIC on the test's machine.
    pub fn add_bare_bridge(&self, name: &str) {
        let bridge = Bridge::with_address("none");
        self.0.state().networks.insert(name.to_owned(), bridge);
    }

    /// Puts each member's address on the unmanaged bridge `br0`.
    pub fn add_lan_bridge(&self) {
        self.0.state().uplink = Some("br0");
    }

    /// Claims the API extensions of Incus 7.0.2 that the product checks for, except SFTP for volumes. No port
    /// can be forwarded all the same, because no program listens.
    pub fn claim_incus_7(&self) {
        self.0.state().later_extensions.extend([
            "instance_oci",
            "instance_oci_entrypoint",
            "container_disk_tmpfs",
            "oci_network_config",
            "disk_initial_copy",
            "instance_port_forward",
        ]);
    }

    /// Returns the cards of an instance of the default project.
    pub fn cards(&self, instance: &str) -> Vec<Card> {
        let state = self.0.state();
        let instance = state.instances.get(&key("default", instance));
        instance.iter().flat_map(|one| one.cards()).collect()
    }

    /// Returns the text of a file in an instance of the default project.
    pub fn file(&self, instance: &str, path: &str) -> Option<String> {
        let state = self.0.state();
        let file = state
            .instances
            .get(&key("default", instance))?
            .files
            .get(path)?;
        Some(String::from_utf8_lossy(&file.content).into_owned())
    }

    /// Overwrites a file in an instance of the default project, as its program would. Returns whether the file exists.
    pub fn edit_file(&self, instance: &str, path: &str, text: &str) -> bool {
        let mut state = self.0.state();
        let instance = state.instances.get_mut(&key("default", instance));
        let file = instance.and_then(|instance| instance.files.get_mut(path));
        file.map(|file| file.content = text.to_owned().into())
            .is_some()
    }
}
