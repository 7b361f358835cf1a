//! Builds apps with many replicas, converged or in the middle of a rollout, for the growth test and the benchmark.

use domain_fleet::observation::{ListedInstance, Member, MemberStatus, Observation, Power, of_app};
use domain_fleet::store::rollout_record::{RolloutRecord, Slot, WorkloadRecord};
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, AppType, Replicas};
use domain_spec::image::{Image, ImageReference};
use domain_spec::value::moment::Moment;

pub(crate) const NOW: Moment = Moment(1_700_000_000_000);

const MEMBERS: u32 = 5;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    Converged,
    /// Half of the replicas still run the previous image.
    Middle,
}

/// An app with its spec, its observed state and its rollout record.
pub(crate) struct App {
    pub(crate) replicas: u32,
    pub(crate) spec: AppSpec,
    pub(crate) seen: Vec<ListedInstance>,
    pub(crate) members: Vec<Member>,
    pub(crate) observation: Observation,
    pub(crate) rollout_record: RolloutRecord,
}

impl App {
    /// Builds the app named `app<number>`.
    pub(crate) fn new(number: u32, replicas: u32, stage: Stage) -> App {
        let (old, new) = (spec(number, replicas, "v1"), spec(number, replicas, "v2"));
        let mut rollout_record = RolloutRecord::default();
        let mut seen = Vec::new();
        for ordinal in 0..replicas {
            let is_new = stage == Stage::Converged || ordinal < replicas / 2;
            let (spec, generation) = if is_new { (&new, 1) } else { (&old, 0) };
            let place = Place::Ordinal(ordinal);
            let one = instance(spec, &place, generation, ordinal % MEMBERS);
            rollout_record.slots.insert(place, slot(&one, generation));
            seen.push(one);
        }
        let members: Vec<Member> = (0..MEMBERS).map(member).collect();
        App {
            observation: of_app(&new.name, &seen, &members, &rollout_record),
            spec: new,
            replicas,
            seen,
            members,
            rollout_record,
        }
    }
}

fn spec(number: u32, replicas: u32, alias: &str) -> AppSpec {
    let image = Image {
        digest: Some(alias.to_owned()),
        ..Image::local(ImageReference::Alias(alias.to_owned()))
    };
    let name = format!("app{number}");
    AppSpec::new(
        &name,
        AppType::GenericStateless,
        Replicas::Count(replicas),
        image,
    )
}

fn instance(spec: &AppSpec, place: &Place, generation: u64, member: u32) -> ListedInstance {
    ListedInstance {
        name: spec.workload_name(place, generation),
        member: Some(format!("m{member}")),
        power: Power::Running,
        config: Some(spec.workload_keys(place, generation)),
        healthy_since: Some(Moment(0)),
        started_at: "2026-01-01T00:00:00Z".to_owned(),
        ever_started: true,
        ephemeral: false,
        description: String::new(),
    }
}

fn slot(instance: &ListedInstance, generation: u64) -> Slot {
    let made = WorkloadRecord {
        name: instance.name.clone(),
        member: instance.member.clone(),
        generation,
        trial: None,
        pending_delete: false,
        uuid: None,
        root_pool: None,
        stop: None,
        unknown: Default::default(),
    };
    Slot {
        generation,
        workloads: vec![made],
        ..Slot::default()
    }
}

fn member(number: u32) -> Member {
    Member {
        name: format!("m{number}"),
        status: MemberStatus::Online,
        architecture: "x86_64".to_owned(),
        schedulable: true,
        groups: vec!["default".to_owned()],
    }
}
