//! The attributes that protect data, which `homelab_app` and `homelab_stack` share.

use std::collections::BTreeSet;

use domain_spec::app::secret::{Secret, SecretMap};
use domain_spec::protection::declared::{DeclaredBackup, DeclaredProtection, KEEP_RULES};
use domain_spec::value::given::Given;
use tfplugin::{Attribute, Type, Value, same_duration};

use super::share::{nfs, smb};
use crate::given::{fields, flag, given, text, validate_no_nulls, validate_whole, whole};

/// The attributes that the state keeps.
pub(super) const STORED: [&str; 4] = [
    "snapshot_before_upgrade",
    "standby",
    "backup",
    "backup_secrets_wo_version",
];

/// `subject` is "app" or "stack".
pub(super) fn attributes(subject: &str) -> [Attribute; 5] {
    let every = |description: &str| {
        Attribute::string("every")
            .required()
            .same_meaning(same_duration)
            .describe(description.to_owned())
    };
    let keep = KEEP_RULES.map(|rule| {
        Attribute::number(rule)
            .optional()
            .validate(validate_whole)
            .describe(format!("A count, as for restic's `--keep-{rule}`."))
    });
    let within = Attribute::string("within").optional().same_meaning(same_duration).describe("The time for which all backups stay; `48h` if unset, or `0s` if `last` is the only count.");
    [
        Attribute::bool("snapshot_before_upgrade").optional().describe(format!(
            "Whether an apply takes a snapshot of the {subject}'s volumes before it starts a new generation. If unset, it takes one \
             before a new image. The last three are kept. `homelabctl restore` brings back the data and the image."
        )),
        Attribute::single("standby", [
            every("The time between two copies, and so what a failover usually loses. At least `10s` for one volume on btrfs or ZFS, and otherwise `1m`."),
            Attribute::string("member").optional().describe("The member that gets the copies. If unset, the agent chooses one, and another one if that is evacuated or stays offline. After a failover or a move to this member, the old member gets them."),
            Attribute::string("failover").optional().describe(format!(
                "`manual` (the default) waits for `homelabctl fence-confirm`. With `auto`, the agents restart the {subject} from its copy by \
                 themselves, and its member cuts off its network after 15 s without them. `auto` needs three members, containers with \
                 bridged NICs, and an `address` for each `service`. A change restarts no app."
            )),
            Attribute::string("max_loss").optional().same_meaning(same_duration).describe("The most time of writes that an automatic failover may lose. With an older copy it waits for you. If unset, three times `every`, and at least `5m`."),
        ]).optional().describe(format!(
            "Lets the agent copy the {subject}'s volumes to a second member. If its own member fails, a failover \
             runs the {subject} there from its copy. The agent, not Incus, then starts its workloads after a boot."
        )),
        Attribute::single("backup", [
            Attribute::string("repository").required().describe("A remote repository of restic, such as `s3:https://s3.example.net/homelab`. With `nfs` or `smb`, a folder in that share, such as `homelab`. The first backup creates it. Apps and stacks can share it."),
            nfs().describe("The NFS share that has the repository. The NAS must map all users to one (`all_squash`). A backup fails if its member can't mount the share."),
            smb().describe("The SMB share that has the repository. A backup fails if its member can't mount the share."),
            every("The time between two backups; at least `1m`."),
            Attribute::string("at").optional().describe("The time of day of the backups, such as `03:00`. `every` must then divide a day, or be whole days. The first backup and a missed one begin at once."),
            Attribute::string("timezone").optional().describe("The time zone of `at`, such as `Europe/Vienna`; UTC if unset."),
            Attribute::string("test_every").optional().same_meaning(same_duration).describe("The time between two runs of `homelabctl restore --test` by the agent, such as `168h`. Each downloads the newest backup."),
            Attribute::single("keep", keep.into_iter().chain([within])).optional().describe("Which backups to keep; 7 daily, 4 weekly and 6 monthly ones if no count is set."),
            Attribute::single("image", [Attribute::string("reference").required().describe("A public OCI image with the programs `restic` (0.17 or later), `sleep` and `timeout`. A restore test also needs `wget` and `nc` of BusyBox.")])
                .optional().describe("The image that runs restic; `restic/restic:0.20.0` if unset."),
            // A module gets `ephemeralasnull(local.backup)`, which has null elements here.
            Attribute::map("secrets_wo", Type::String).optional().write_only().describe(
                "The environment of restic: `RESTIC_PASSWORD`, and the login for the repository, such as `AWS_ACCESS_KEY_ID`. A name that is an \
                 absolute path becomes a file, such as `/root/.ssh/id_ed25519`. A null value counts as unset. The provider stores the values in the fleet project.",
            ),
            Attribute::number("secrets_wo_version").optional().validate(validate_whole).describe("Change this number whenever you change `secrets_wo`. That starts no rollout."),
        ]).optional().describe(format!("Lets the agent make encrypted, incremental backups of the {subject}'s volumes with restic. Declare it once in `locals`, and write `backup = local.backup`. In a cluster, the agent then starts the workloads after a boot, so that a restore can leave a dead member.")),
        Attribute::map("backup_secrets_wo", Type::String).optional().write_only().validate(validate_no_nulls).describe(
            "Like `backup.secrets_wo`. restic gets the secrets of both. If both have a name, this value counts.",
        ),
        Attribute::number("backup_secrets_wo_version").optional().validate(validate_whole).describe("Raise this number whenever you change `backup_secrets_wo`. That starts no rollout."),
    ]
}

/// The attribute `volumes.*.backup`.
pub(super) fn volume_attribute() -> Attribute {
    Attribute::bool("backup").optional().describe("Set `false` to leave the volume out of backups, for example a cache. Snapshots and standby copies still cover it.")
}

pub(super) fn declared(object: &Value) -> DeclaredProtection {
    let keep = |keep: &Value| {
        KEEP_RULES
            .iter()
            .map(|rule| ((*rule).to_owned(), whole(keep.attr(rule))))
            .filter(|(_, count)| count.is_set())
            .collect()
    };
    let volumes = object.attr("volumes").as_map().into_iter().flatten();
    DeclaredProtection {
        backup: given(object.attr("backup"), |backup| DeclaredBackup {
            secrets: given(backup.attr("secrets_wo"), names),
            keep_within: text(backup.attr("keep").attr("within")),
            keep: given(backup.attr("keep"), keep),
            image: if backup.attr("image").is_unknown() {
                Given::Unknown
            } else {
                text(backup.attr("image").attr("reference"))
            },
            ..fields(backup)
        }),
        secrets: given(object.attr("backup_secrets_wo"), names),
        volumes: volumes
            .map(|(name, volume)| (name.clone(), flag(volume.attr("backup"))))
            .filter(|(_, flag)| flag.is_set())
            .collect(),
        ..fields(object)
    }
}

fn names(map: &Value) -> BTreeSet<String> {
    let elements = map.as_map().into_iter().flatten();
    elements
        .filter(|(_, value)| !value.is_null())
        .map(|(name, _)| name.clone())
        .collect()
}

/// Returns `backup.secrets_wo` and `backup_secrets_wo`.
pub(super) fn secret_maps(config: &Value) -> [&Value; 2] {
    [
        config.attr("backup").attr("secrets_wo"),
        config.attr("backup_secrets_wo"),
    ]
}

/// Returns the secrets of the backup. They must never reach the state or a log.
pub(super) fn secrets(config: &Value) -> SecretMap {
    secret_maps(config)
        .into_iter()
        .filter_map(Value::as_map)
        .flatten()
        .filter_map(|(name, value)| Some((name.clone(), Secret::new(value.as_str()?))))
        .collect()
}
