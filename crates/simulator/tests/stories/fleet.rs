//! The declarations of the fleet.

use domain_fleet::unit::Unit;
use domain_spec::app::{AppSpec, AppType, Placement, Replicas, Volume};
use domain_spec::image::{self, ImageReference, Track};
use domain_spec::protection::{Backup, Failover, Protection, Standby};

use crate::fixtures::{declare, networks, stacks};
use crate::seconds;
use crate::story::{App, Image, Setup};
use crate::world::World;

pub(crate) const STACK: &str = "feeds";
pub(crate) const ROOT_DISK: &str = "db-root_disk";
pub(crate) const AGENT: &str = "agent";
pub(crate) const FLEET_PROJECT: &str = "homelab";

impl App {
    pub(crate) const ALL: [Self; 4] = [Self::Db, Self::Store, Self::Reader, Self::Web];
    pub(crate) const WITH_DATA: [Self; 2] = [Self::Db, Self::Store];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Web => "web",
            Self::Db => "db",
            Self::Store => "store",
            Self::Reader => "reader",
        }
    }

    /// Finds an app by its name. The name of the stack stands for the app that has its data.
    pub(crate) fn named(name: &str) -> Option<Self> {
        let app = Self::ALL.into_iter().find(|app| app.name() == name);
        app.or((name == STACK).then_some(Self::Store))
    }

    pub(crate) fn unit(self) -> Unit {
        match self {
            Self::Web | Self::Db => Unit::App(self.name().to_owned()),
            Self::Store | Self::Reader => Unit::Stack(STACK.to_owned()),
        }
    }

    /// Returns the app that writes the data of this app's unit.
    pub(crate) fn writer(self) -> Self {
        if self == Self::Reader {
            Self::Store
        } else {
            self
        }
    }
}

impl Image {
    pub(crate) fn alias(self, app: App) -> &'static str {
        match self {
            Self::Tag => app.name(),
            Self::V1 => "v1",
            Self::V2 => "v2",
            Self::V3 => "v3",
            Self::Broken => "ends",
        }
    }
}

impl Setup {
    /// Returns the name of the live volume that `db` always has.
    pub(crate) fn first_volume(self) -> &'static str {
        if self.keeps_root_disk {
            ROOT_DISK
        } else {
            "db-data"
        }
    }

    /// Returns the names of the live volumes of the app's unit.
    pub(crate) fn volumes(self, app: App) -> Vec<String> {
        match app {
            App::Web => Vec::new(),
            App::Db if self.has_two_volumes => {
                vec![self.first_volume().to_owned(), "db-log".to_owned()]
            }
            App::Db => vec![self.first_volume().to_owned()],
            App::Store | App::Reader => vec![
                "store-data".to_owned(),
                domain_spec::stack::volume_name(STACK, "files"),
            ],
        }
    }

    fn spec(self, app: App, image: Image) -> AppSpec {
        let (name, alias) = (app.name(), image.alias(app));
        let mut spec = match app {
            App::Web => declare(name, AppType::GenericStateless, Replicas::Count(1), alias),
            App::Db => self.database(alias),
            App::Store => stacks::app(name, AppType::GenericExclusive, alias),
            App::Reader => stacks::app(name, AppType::GenericStateless, alias),
        };
        spec.health.min_healthy_time = seconds(2);
        if image == Image::Tag {
            spec.image.track = Track::Auto;
        }
        if self.has_networks {
            spec = networks::joined(spec);
            spec.networking.lan = (app == App::Db).then(Default::default);
        }
        crate::fixtures::as_oci(spec)
    }

    fn database(self, alias: &str) -> AppSpec {
        let mut spec = declare("db", AppType::GenericExclusive, Replicas::Count(1), alias);
        spec.placement = self.is_pinned.then(|| Placement {
            allow_stop: true,
            ..Placement::on_member("m1")
        });
        spec.protection = Protection {
            standby: Some(Standby {
                member: self.is_pinned.then(|| "m2".to_owned()),
                failover: if self.has_auto_failover {
                    Failover::Auto
                } else {
                    Failover::Manual
                },
                ..Standby::new(60)
            }),
            backup: Some(Backup {
                nas: None,
                repository: "rest:http://backups.example/".to_owned(),
                every_seconds: 300,
                keep: [("daily".to_owned(), 7)].into(),
                image: image::Image::local(ImageReference::Alias("restic".to_owned())),
                secrets_version: 1,
                at: None,
                keep_within_seconds: None,
                test_every_seconds: None,
            }),
            ..snapshots()
        };
        if self.has_auto_failover && !self.has_networks {
            crate::lan::add_nic(&mut spec);
        }
        if self.has_two_volumes {
            let log = Volume {
                path: "/log".to_owned(),
                ..spec.volumes["data"].clone()
            };
            spec.volumes.insert("log".to_owned(), log);
        }
        spec
    }
}

impl World {
    /// Returns what the user's configuration declares now. The judge doesn't know the further volume.
    pub(crate) fn spec(&self, app: App) -> AppSpec {
        let mut spec = self.setup.spec(app, self.declared.borrow()[&app]);
        if let (App::Db, Some(number)) = (app, self.further_volume.get()) {
            let volume = Volume {
                path: "/files".to_owned(),
                ..spec.volumes["data"].clone()
            };
            spec.volumes.insert(format!("files{number}"), volume);
        }
        if app == App::Db && self.setup.keeps_root_disk {
            keep_root_disk(&mut spec, self.declared.borrow()[&app]);
        }
        spec
    }
}

/// Moves the data of `db` to its root disk. Each image stands for other settings: V2 needs no restart after V1.
fn keep_root_disk(spec: &mut AppSpec, image: Image) {
    spec.volumes.remove("data");
    spec.root_disk = Some(Default::default());
    spec.image = image::Image::local(ImageReference::Alias("v1".to_owned()));
    let workload = &mut spec.workload;
    workload.config.remove("image.type");
    let (settings, key) = match image {
        Image::Tag | Image::V1 => return,
        Image::V2 => (&mut workload.config, "limits.cpu"),
        Image::V3 => (&mut workload.environment, "THREADS"),
        Image::Broken => (&mut workload.environment, "SIMULATOR_ENDS"),
    };
    settings.insert(key.to_owned(), "2".to_owned());
}

/// Returns the protection that automatic updates of data need.
pub(crate) fn snapshots() -> Protection {
    Protection {
        snapshot_before_upgrade: Some(true),
        ..Protection::default()
    }
}

pub(crate) fn agent() -> AppSpec {
    let mut spec = declare(AGENT, AppType::Agent, Replicas::PerNode, "v1");
    spec.health.min_healthy_time = seconds(1);
    spec
}
