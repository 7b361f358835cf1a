//! Decides where a new volume of an app is created, and with which config.

use domain_fleet::facts::Facts;
use domain_fleet::volume_config::{self, Config};
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, Volume, VolumeClass};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewVolume<'a> {
    pub config: Config,
    /// `None` in a shared pool, whose volumes belong to no member.
    pub member: Option<&'a str>,
}

impl<'a> NewVolume<'a> {
    /// `member` is the member that hosts the workload at `place`.
    pub fn new(
        spec: &AppSpec,
        place: &Place,
        member: Option<&'a str>,
        volume: &str,
        declared: &Volume,
        pool: &str,
        facts: &Facts,
    ) -> Self {
        let mut config = volume_config::of_app(spec, place, volume, declared, &facts.project);
        config.extend(volume_config::of_pool(pool, facts));
        let member = member.filter(|_| declared.class == VolumeClass::Local);
        Self { config, member }
    }
}
