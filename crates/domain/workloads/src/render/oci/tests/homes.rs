//! Tests which apps get the `HOME` of their image.

use domain_spec::app::oci::home;

use super::*;

fn with_home(passes_home: bool) -> AppSpec {
    let mut spec = app("x", ProcessModel::Docker);
    spec.image.passes_home = passes_home;
    spec.image.config = Some(ImageConfig {
        variables: Some(["HOME".to_owned()].into()),
        home: Some("/data".to_owned()),
        ..ImageConfig::default()
    });
    spec
}

#[test]
fn a_new_app_gets_the_home_of_its_image_unless_the_user_sets_one() {
    let variable = |spec: &AppSpec, target| rendered(spec, target).remove(home::VARIABLE);
    let (old, mut new) = (with_home(false), with_home(true));
    assert!(new.hash() == old.hash() && new.declares_same(&old));
    assert_eq!(variable(&old, Target::default()), None);
    assert_eq!(variable(&new, Target::default()).as_deref(), Some("/data"));
    let of_profile = Target {
        profile_config: config([(home::VARIABLE, "/srv")]),
        ..Target::default()
    };
    assert_eq!(variable(&new, of_profile), None);
    new.workload.environment = config([("HOME", "/srv")]);
    assert_eq!(variable(&new, Target::default()).as_deref(), Some("/srv"));
}

#[test]
fn an_app_keeps_the_home_that_it_has() {
    let (old, new) = (with_home(false), with_home(true));
    let [plain, marked] = [&old, &new].map(|spec| rendered(spec, Target::default()));
    for (case, published, workload, is_new, expected) in [
        ("a create", None, None, true, true),
        ("after a failed create", Some(&old), None, true, true),
        (
            "an unfinished create",
            Some(&old),
            Some(&plain),
            true,
            false,
        ),
        ("an adoption", None, None, false, false),
        ("an old app", Some(&old), Some(&plain), false, false),
        ("an old app, lost", Some(&old), None, false, false),
        ("a new app, lost", Some(&new), None, false, true),
        ("after an old agent", Some(&old), Some(&marked), false, true),
    ] {
        let choice = home::earlier_choice(published, workload.as_slice(), is_new);
        assert_eq!(home::choose(&old.image, choice), expected, "{case}");
    }
}

#[test]
fn the_plan_says_how_to_change_a_home_that_is_not_the_images() {
    let mut spec = with_home(false);
    for workload in [config([]), config([(home::VARIABLE, "/root")])] {
        let warning = home::app_warning(&spec, &[&workload]).expect("a warning");
        assert!(warning.detail.contains("add `HOME = \"/data\"`"));
    }
    let same = config([(home::VARIABLE, "/data")]);
    assert_eq!(home::app_warning(&spec, &[&same]), None);
    spec.image.config.as_mut().expect("a configuration").home = Some("/root".to_owned());
    assert_eq!(home::app_warning(&spec, &[]), None);
}
