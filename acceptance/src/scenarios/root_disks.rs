//! Tests that an appliance without incus-agent and a system container keep a note on their root disk.

mod changes;
mod data;
pub(crate) mod machine;

use self::machine::Guest::{Appliance, Container};
use crate::scenario::{Need, Scenario, Tier};

const ONE_SERVER: &[Need] = &[Need::Incus7, Need::X86];
const CLUSTER: &[Need] = &[Need::Images, Need::LoopDevices, Need::X86];

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "an_appliance_keeps_its_disk_with_more_memory_and_space",
        proves: "A real virtual machine gets more memory while it runs, and a larger disk with a restart, as the plans \
                 have said. The note on its root disk stays.",
        group: "vms",
        needs: ONE_SERVER,
        seconds: 110,
        tier: Tier::Scenarios,
        run: changes::appliance_grows,
    },
    Scenario {
        name: "a_system_container_becomes_kept_and_outlives_its_app",
        proves: "An imported container keeps its disk without a restart. A failed change takes its files back. A destroy \
                 keeps the disk for the next app, unless `on_destroy` says otherwise. Strict mode asks for `root_disk`.",
        group: "vms",
        needs: &[],
        seconds: 40,
        tier: Tier::Test,
        run: changes::imported_container,
    },
    Scenario {
        name: "a_system_container_keeps_its_disk_through_killed_applies",
        proves: "The provider is killed after each write of a change that needs a restart. The next apply finishes it \
                 in the same instance.",
        group: "vms",
        needs: ONE_SERVER,
        seconds: 120,
        tier: Tier::Scenarios,
        run: |context| changes::kills(context, Container),
    },
    Scenario {
        name: "a_system_container_keeps_its_disk_on_three_members",
        proves: "The note on the root disk survives more memory, a larger disk, a failed change, a stopped move, an \
                 evacuation, a failover and a restore on a new cluster. The old disk becomes a rescue that can't boot.",
        group: "vms",
        needs: CLUSTER,
        seconds: 300,
        tier: Tier::Scenarios,
        run: |context| data::run(context, Container),
    },
    Scenario {
        name: "an_appliance_keeps_its_disk_through_killed_applies",
        proves: "The provider is killed after each write of a change that needs a restart. The next apply finishes it \
                 in the same instance.",
        group: "vms",
        needs: ONE_SERVER,
        seconds: 1800,
        tier: Tier::Soak,
        run: |context| changes::kills(context, Appliance),
    },
    Scenario {
        name: "an_appliance_keeps_its_disk_on_three_members",
        proves: "The note on the root disk survives more memory, a larger disk, a failed change, a stopped move, an \
                 evacuation, a failover and a restore on a new cluster. The old disk becomes a rescue that can't boot.",
        group: "vms",
        needs: CLUSTER,
        seconds: 800,
        tier: Tier::Scenarios,
        run: |context| data::run(context, Appliance),
    },
];
