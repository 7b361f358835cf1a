//! Tests which instances can be adopted, and which keys they get.

use domain_fleet::observation;
use domain_spec::app::AppType;
use domain_spec::image::Image;

use super::*;
use crate::rollout::{Inputs, Next, decide as roll, forecast};

/// Builds an instance from a text such as "web-1 n1 image=abc app=db": name, member, then config keys. "-n1" means that
/// member n1 is unreachable. Add the word "stopped" or "ephemeral" for such an instance.
fn seen(words: &str) -> ListedInstance {
    let mut words = words.split(' ');
    let name = words.next().unwrap_or_default().to_owned();
    let member = words.next().unwrap_or_default();
    let mut config = BTreeMap::from([("volatile.base_image".to_owned(), "abc123".to_owned())]);
    let mut power = Power::Running;
    let mut ephemeral = false;
    for word in words {
        match word.split_once('=') {
            Some(("image", image)) => {
                config.insert("volatile.base_image".to_owned(), image.to_owned())
            }
            Some((key, value)) => {
                config.insert(format!("user.homelab-ops.{key}"), value.to_owned())
            }
            None => {
                match word {
                    "ephemeral" => ephemeral = true,
                    _ => power = Power::Stopped,
                }
                None
            }
        };
    }
    let config = (!member.starts_with('-')).then_some(config);
    ListedInstance {
        power,
        ephemeral,
        ..ListedInstance::running(&name, Some(member.trim_start_matches('-')), config)
    }
}

fn spec(replicas: Replicas, reference: ImageReference) -> AppSpec {
    let image = Image {
        digest: Some("def".to_owned()),
        ..Image::local(reference)
    };
    AppSpec::new("web", AppType::GenericStateless, replicas, image)
}

fn alias() -> ImageReference {
    ImageReference::Alias("alpine/edge".to_owned())
}

fn names(names: &str) -> Vec<String> {
    names.split(' ').map(str::to_owned).collect()
}

/// An import refuses an instance that belongs to an app or is unreachable, for example. It reports all reasons at once.
#[test]
fn refuses_instances_that_cannot_be_adopted() {
    let there = [
        seen("web-1 n1"),
        seen("db-g3 n1 app=db generation=3"),
        seen("web-g0 n1 app=web generation=0 spec=abc"),
        seen("copy n1 app=web generation=0 adopted=web-1"),
        seen("quiet -n2"),
        seen("halted n1 stopped"),
        seen("brief n1 ephemeral"),
    ];
    for (named, parts) in [
        ("web-1 web-1", &["web-1 is named twice"][..]),
        ("web-7", &["no instance web-7"][..]),
        (
            "db-g3",
            &["db-g3 carries the keys of app db, generation \"3\""][..],
        ),
        ("web-g0", &["carries the keys of app web"][..]),
        ("copy", &["carries the keys of app web"][..]),
        ("quiet", &["on n2, which does not answer"][..]),
        ("halted", &["halted does not run"][..]),
        (
            "brief",
            &[
                "brief is ephemeral, so Incus deletes it as soon as it stops; run `incus config edit brief`",
            ][..],
        ),
        (
            "web-1 web-7 halted",
            &["no instance web-7", "halted does not run"][..],
        ),
    ] {
        let refused = find_adoptable("web", &names(named), &there).expect_err(named);
        let told: Vec<String> = refused.iter().map(ToString::to_string).collect();
        assert_eq!(told.len(), parts.len(), "{named}: {told:?}");
        for (told, part) in told.iter().zip(parts) {
            assert!(told.contains(part), "{named}: {told}");
        }
    }
}

/// Instances that contradict the declaration are refused. They are never deleted or replaced.
#[test]
fn each_instance_needs_a_declared_place() {
    let there = [seen("web-1 n1"), seen("web-2 n2"), seen("web-3 n1")];
    let found = find_adoptable("web", &names("web-2 web-1 web-3"), &there).expect("all are free");
    let keys = |replicas, reference| {
        let places = assign_places(&spec(replicas, reference), &found, None);
        places.map(|places| places.iter().map(Place::key).collect::<Vec<_>>().join(" "))
    };
    assert_eq!(keys(Replicas::Count(5), alias()), Ok("0 1 2".to_owned()));
    let fingerprint = |text: &str| ImageReference::Fingerprint(text.to_owned());
    assert_eq!(
        keys(Replicas::Count(3), fingerprint("abc")),
        Ok("0 1 2".to_owned())
    );
    for (replicas, reference, part) in [
        (Replicas::Count(1), alias(), "no place for web-1 and web-3"),
        (Replicas::PerNode, alias(), "web-2"),
        (Replicas::Count(3), fingerprint("fed"), "image abc123"),
    ] {
        let told = match keys(replicas, reference) {
            Ok(places) => places,
            Err(refused) => refused.iter().map(|one| format!("{one}; ")).collect(),
        };
        assert!(told.contains(part) || told.contains("both on n1"), "{told}");
    }
}

/// Adoption only adds config keys to the instances. They then match the spec, so the plan replaces none of them.
#[test]
fn adoption_starts_no_rollout() {
    let (spec, now) = (spec(Replicas::Count(2), alias()), Moment(10_000_000));
    let mut there = [seen("web-1 n1"), seen("web-2 n2")];
    let found = find_adoptable("web", &names("web-1 web-2"), &there).expect("both are free");
    let nothing = observation::of_app("web", &there, &[], &RolloutRecord::default());
    let (lines, after) = forecast(&spec, &found, &nothing, now).expect("a place for each");
    assert_eq!(lines, ["replica 0: adopt web-1", "replica 1: adopt web-2"]);
    assert_eq!(
        forecast::steps(&Inputs::new(&spec, &after, &RolloutRecord::default(), now)),
        [""; 0]
    );

    let adoption =
        decide(&spec, &found, None, &RolloutRecord::default(), now).expect("a place for each");
    for (instance, stamp) in there.iter_mut().zip(&adoption.stamps) {
        instance.healthy_since = Some(stamp.healthy_since);
        if let Some(config) = &mut instance.config {
            config.extend(stamp.keys.clone());
        }
    }
    // The result is the same if the rollout record is lost.
    for rollout_record in [adoption.rollout_record, RolloutRecord::default()] {
        let seen = observation::of_app("web", &there, &[], &rollout_record);
        assert_eq!(
            seen,
            Observation {
                base_images: seen.base_images.clone(),
                load: seen.load.clone(),
                units: seen.units.clone(),
                ..after.clone()
            }
        );
        let decision = roll(&Inputs::new(&spec, &seen, &rollout_record, now));
        assert_eq!((decision.steps.len(), decision.next), (0, Next::Converged));
    }
    // If the apply is interrupted after it wrote the keys, the next apply still accepts the instances.
    assert_eq!(
        find_adoptable("web", &names("web-1 web-2"), &there),
        Ok(found)
    );
}

/// A later image change replaces an adopted instance with a regular workload.
#[test]
fn adopted_instance_upgrades_like_any_workload() {
    let (first, now) = (spec(Replicas::Count(1), alias()), Moment(10_000_000));
    let found = find_adoptable("web", &names("web-1"), &[seen("web-1 n1")]).expect("it is free");
    let (_, after) = forecast(&first, &found, &Observation::default(), now).expect("a place");
    let rollout_record = decide(&first, &found, None, &RolloutRecord::default(), now)
        .expect("a place")
        .rollout_record;
    let second = spec(
        Replicas::Count(1),
        ImageReference::Alias("alpine/3.22".to_owned()),
    );
    let steps = forecast::steps(&Inputs::new(&second, &after, &rollout_record, now));
    assert_eq!(
        steps,
        [
            "replica 0: create generation 1 from alpine/3.22",
            "replica 0: promote generation 1, remove generation 0",
        ]
    );
}

#[test]
fn instances_of_homelab_ops_are_found_in_the_order_of_their_replicas() {
    let there = [
        seen("web-10-g0 n1 app=web member=10"),
        seen("web-2-g4 n2 app=web member=2"),
        seen("web-3-g0 n1 app=web member=3 spec=abc"),
        seen("web-cache-g0 n1 app=web-cache"),
        seen("web-pet n1"),
        seen("db-g0 -n3"),
    ];
    assert_eq!(
        inherited_instances("web", &there),
        ["web-2-g4", "web-10-g0"]
    );
    assert_eq!(inherited_instances("db", &there), ["db-g0"]);
}

/// As generation 0, the instance `web-g1` would have the name that its successor needs.
#[test]
fn instance_of_homelab_ops_keeps_its_generation() {
    let (first, now) = (spec(Replicas::Count(1), alias()), Moment(10_000_000));
    let there = [seen("web-g1 n1 app=web generation=1")];
    let found = find_adoptable("web", &names("web-g1"), &there).expect("homelab-ops created it");
    let before = observation::of_app("web", &there, &[], &RolloutRecord::default());
    let (_, after) = forecast(&first, &found, &before, now).expect("a place");
    let adoption = decide(&first, &found, None, &RolloutRecord::default(), now).expect("a place");
    assert_eq!(adoption.stamps[0].keys[key::GENERATION], "1");
    let steps = |spec| forecast::steps(&Inputs::new(spec, &after, &adoption.rollout_record, now));
    assert_eq!(steps(&first), [""; 0]);
    let second = spec(Replicas::Count(1), ImageReference::Alias("v2".to_owned()));
    assert_eq!(steps(&second)[0], "replica 0: create generation 2 from v2");
}
