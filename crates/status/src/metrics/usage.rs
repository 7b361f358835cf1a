//! The gauges for the use of CPU, memory and disks.

use domain_automation::usage::{AppUsage, Fill, MemberUsage, Usage, VolumeUsage};
use prometheus_client::registry::Registry;

use super::gauges::Gauges;

pub(super) fn add(registry: &mut Registry, usage: &Usage) {
    let mut of_members = |name, help, value: fn(&MemberUsage) -> u64| {
        registry.register(
            name,
            help,
            Gauges::from_iter(
                usage
                    .members
                    .iter()
                    .map(|(member, one)| ([("member", member.clone())], value(one).cast_signed())),
            ),
        );
    };
    of_members(
        "member_cpu_load_millicores",
        "The load average of a minute",
        |one| one.cpu_millicores.used,
    );
    of_members(
        "member_cpu_millicores",
        "1000 for each thread of the processors",
        |one| one.cpu_millicores.total,
    );
    of_members("member_memory_used_bytes", "Memory in use", |one| {
        one.memory_bytes.used
    });
    of_members("member_memory_bytes", "All memory", |one| {
        one.memory_bytes.total
    });

    let mut of_pools = |name, help, value: fn(&Fill) -> u64| {
        let series = usage.members.iter().flat_map(|(member, one)| {
            one.pool_bytes.iter().map(move |(pool, fill)| {
                (
                    [("member", member.clone()), ("pool", pool.clone())],
                    value(fill).cast_signed(),
                )
            })
        });
        registry.register(name, help, Gauges::from_iter(series));
    };
    of_pools("pool_used_bytes", "Used space of a pool", |fill| fill.used);
    of_pools("pool_size_bytes", "The size of a pool", |fill| fill.total);

    let mut of_volumes = |name, help, value: fn(&VolumeUsage) -> Option<u64>| {
        registry.register(
            name,
            help,
            Gauges::from_iter(usage.volumes.iter().filter_map(|one| {
                Some(([("volume", one.name.clone())], value(one)?.cast_signed()))
            })),
        );
    };
    of_volumes("volume_used_bytes", "Used space of a volume", |one| {
        Some(one.used_bytes)
    });
    of_volumes("volume_size_bytes", "The size limit of a volume", |one| {
        one.size_bytes
    });

    let apps = usage.by_app();
    let mut of_apps = |name, help, value: fn(&AppUsage) -> Option<u64>| {
        registry.register(
            name,
            help,
            Gauges::from_iter(apps.iter().filter_map(|(app, one)| {
                Some(([("app", (*app).to_owned())], value(one)?.cast_signed()))
            })),
        );
    };
    of_apps(
        "app_cpu_millicores",
        "The CPU of all replicas in the last minute",
        |one| one.cpu_millicores,
    );
    of_apps(
        "app_memory_bytes",
        "The memory of all replicas, without the file cache",
        |one| one.memory_bytes,
    );
    of_apps(
        "app_disk_bytes",
        "Used space of the app's own volumes",
        |one| one.disk_bytes,
    );
}
