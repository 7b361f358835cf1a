//! Checks rules that span several fields of a file in `extra_files`, such as "an enabled `ovn` needs a `database`".

use super::network;
use crate::install::seed::json::Json;

pub(super) fn check(name: &str, file: &Json, faults: &mut Vec<String>) {
    match name {
        "services" => check_services(file, faults),
        "provider" => check_provider(file, faults),
        "storage" => check_storage(file, faults),
        "network" => network::check(file, faults),
        _ => {}
    }
}

fn check_services(file: &Json, faults: &mut Vec<String>) {
    let part =
        |service: &str, field: &str| file.get(service).and_then(|service| service.get(field));
    if part("tailscale", "serve_port") == Some(&Json::Integer(8443)) {
        faults.push(
            "tailscale.serve_port is 8443, where Incus listens. Expected another port.".to_owned(),
        );
    }
    if part("ovn", "enabled") == Some(&Json::Bool(true)) && part("ovn", "database").is_none() {
        faults.push("ovn.database is missing. Set it, or disable ovn.".to_owned());
    }
}

fn check_provider(file: &Json, faults: &mut Vec<String>) {
    if file.get("name") != Some(&Json::Text("operations-center".to_owned())) {
        return;
    }
    for field in ["server_url", "server_token"] {
        if file
            .get("config")
            .and_then(|config| config.get(field))
            .is_none()
        {
            faults.push(format!(
                "config.{field} is missing. Set it, because IncusOS needs it to connect to Operations Center."
            ));
        }
    }
}

/// Refuses duplicate pool names and disks that are used twice.
fn check_storage(file: &Json, faults: &mut Vec<String>) {
    let Some(Json::List(pools)) = file.get("pools") else {
        return;
    };
    let mut names: Vec<&Json> = Vec::new();
    let mut disks: Vec<&Json> = Vec::new();
    for (index, pool) in pools.iter().enumerate() {
        if let Some(name) = pool.get("name") {
            if names.contains(&name) {
                faults.push(format!(
                    "pools[{index}].name is the name of an earlier pool. Expected a unique name."
                ));
            }
            names.push(name);
        }
        let special = pool
            .get("special")
            .and_then(|special| special.get("devices"));
        let parts = [
            pool.get("devices"),
            pool.get("cache"),
            pool.get("log"),
            special,
        ];
        for part in parts.into_iter().flatten() {
            let Json::List(devices) = part else {
                continue;
            };
            for disk in devices {
                if disks.contains(&disk) {
                    faults.push(format!(
                        "pools[{index}] uses a disk that is already in use. Remove one of the two \
                    entries for that disk."
                    ));
                }
                disks.push(disk);
            }
        }
    }
}
