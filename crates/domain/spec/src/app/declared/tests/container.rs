//! Tests the container settings: process, files, mounts and stacks.

use super::*;
use crate::app::{Owner, SHM, VolumeClass};

fn map<T, const N: usize>(entries: [(&str, T); N]) -> Given<BTreeMap<String, Given<T>>> {
    let entries = entries.map(|(key, value)| (key.to_owned(), Given::Known(value)));
    Given::Known(entries.into())
}

fn list(items: &[&str]) -> Given<Vec<Given<String>>> {
    Given::Known(items.iter().map(|item| known(item)).collect())
}

fn text(content: &str) -> DeclaredFile {
    DeclaredFile {
        content: known(content),
        ..DeclaredFile::default()
    }
}

fn volume(path: &str) -> DeclaredVolume {
    DeclaredVolume {
        path: known(path),
        ..DeclaredVolume::default()
    }
}

fn mount(source: &str, path: &str) -> DeclaredMount {
    DeclaredMount {
        source: known(source),
        path: known(path),
        ..DeclaredMount::default()
    }
}

/// Returns an exclusive app with an OCI image, modified by `change`.
fn database(change: impl FnOnce(&mut Declared, &mut DeclaredWorkload)) -> Declared {
    let mut declared = Declared {
        r#type: known("generic-exclusive"),
        replicas: known("1"),
        ..image(|image| image.reference = known("postgres:17"))
    };
    let mut workload = DeclaredWorkload::default();
    change(&mut declared, &mut workload);
    declared.workload = Given::Known(workload);
    declared
}

#[test]
fn all_faults_of_a_container_are_refused_at_once() {
    let declared = database(|app, workload| {
        workload.command = list(&["run", "it's \"x\" y", "a\nb"]);
        workload.user = known("no body");
        workload.working_dir = known("srv");
        workload.stop_signal = known("SIGNAP");
        workload.stop_grace_period = known("2h");
        workload.shm_size = known("big");
        workload.tmpfs = map([("/data", DeclaredTmpfs::default())]);
        app.volumes = map([("data", volume("/data"))]);
        app.mounts = map([("media", mount("media", "/etc/app/x"))]);
        let mode = DeclaredFile {
            mode: known("rw"),
            ..text("")
        };
        app.files = map([
            ("/etc/hosts", text("")),
            ("etc/x", text("")),
            ("/etc/app", mode),
            ("/none", DeclaredFile::default()),
        ]);
    });
    let expected = [
        ".workload.command[1]",
        ".workload.command[2]",
        ".workload.user",
        ".workload.working_dir",
        ".workload.stop_signal",
        ".workload.stop_grace_period",
        ".workload.shm_size",
        ".files[/etc/app].mode",
        ".files[/etc/hosts]",
        ".files[/none]",
        ".files[etc/x]",
        ".mounts[media].source",
        ".mounts[media].path",
        ".workload.tmpfs[/data]",
    ];
    assert_eq!(issue_paths(&declared), expected);
}

#[test]
fn a_size_without_its_unit_is_refused_wherever_it_stands() {
    let text = |key, value: &str| map([(key, value.to_owned())]);
    let declared = database(|app, workload| {
        workload.config = text("limits.memory", "512m");
        workload.devices = Given::Known([("root".to_owned(), text("size", "32"))].into());
        workload.shm_size = known("256");
        app.volumes = map([(
            "data",
            DeclaredVolume {
                size: known("50"),
                ..volume("/data")
            },
        )]);
    });
    let expected = [
        ".workload.config[limits.memory]",
        ".workload.devices[root][size]",
        ".workload.shm_size",
        ".volumes[data].size",
    ];
    assert_eq!(issue_paths(&declared), expected);
}

#[test]
fn an_extra_host_needs_a_name_and_an_address() {
    let hosts = [
        ("a b", "10.0.0.1"),
        ("host.docker.internal", "host-gateway"),
        ("nas", "10.0.0.1 x"),
        ("six", "fd00::1"),
    ];
    let declared = database(|_, workload| {
        workload.extra_hosts = map(hosts.map(|(name, address)| (name, address.to_owned())));
    });
    assert_eq!(
        issue_paths(&declared),
        [".workload.extra_hosts[a b]", ".workload.extra_hosts[nas]"]
    );
}

#[test]
fn a_setting_and_its_raw_key_exclude_each_other() {
    let raw = |raw_lxc: &str| {
        database(|_, workload| {
            workload.command = list(&["run"]);
            workload.user = known("1");
            workload.stop_signal = known("INT");
            workload.config = map([
                ("oci.entrypoint", "x".to_owned()),
                ("oci.uid", "2".to_owned()),
                ("raw.lxc", raw_lxc.to_owned()),
            ]);
        })
    };
    assert_eq!(
        issue_paths(&raw("lxc.tty.max = 1")),
        [".workload.command", ".workload.user"]
    );
    assert_eq!(
        issue_paths(&raw("lxc.signal.halt=SIGHUP"))[2],
        ".workload.stop_signal"
    );
}

#[test]
fn settings_of_oci_images_are_refused_for_other_images() {
    let declared = database(|app, workload| {
        app.image = valid_app().image;
        workload.command = list(&["run"]);
        workload.stop_grace_period = known("1m");
        app.files = map([("/etc/app.conf", text("a"))]);
    });
    assert_eq!(issue_paths(&declared), [".workload.command"]);
}

#[test]
fn files_have_limits() {
    let of_size = |bytes| {
        database(|app, _| app.files = map([("/a", text(&"x".repeat(bytes))), ("/b", text("x"))]))
    };
    assert_eq!(issue_paths(&of_size((1 << 20) - 1)), [""; 0]);
    assert_eq!(issue_paths(&of_size(1 << 20)), [".files"]);
    let many = (0..101).map(|number| (format!("/{number}"), Given::Known(text(""))));
    let many = database(|app, _| app.files = Given::Known(many.collect()));
    assert_eq!(issue_paths(&many), [".files"]);
}

#[test]
fn only_the_secret_of_a_file_may_have_several_lines() {
    let with_file = |secret: &str| {
        database(|app, _| {
            app.secrets = Given::Known(BTreeSet::from(["KEY".to_owned()]));
            app.secrets_version = Given::Known(1);
            app.multiline_secrets.insert((None, "KEY".to_owned()));
            app.files = map([(
                "/key",
                DeclaredFile {
                    secret: known(secret),
                    ..DeclaredFile::default()
                },
            )]);
        })
    };
    assert_eq!(issue_paths(&with_file("KEY")), [""; 0]);
    assert_eq!(
        issue_paths(&with_file("OTHER")),
        [".secrets_wo[KEY]", ".files[/key].secret"]
    );
}

#[test]
fn defaults_fill_what_the_user_leaves_out() {
    let declared = database(|app, workload| {
        workload.shm_size = known("1MiB");
        workload.stop_grace_period = known("1500ms");
        app.volumes = map([("data", volume("/data"))]);
        app.files = map([("/a", text(""))]);
        let read_only = DeclaredMount {
            read_only: Given::Known(true),
            ..mount("/srv/b", "/b")
        };
        app.mounts = map([("b", read_only), ("c", mount("/srv/c", "/c"))]);
    });
    let spec = declared.spec().expect("a sound declaration");
    assert_eq!(spec.volumes["data"].class, VolumeClass::Local);
    assert_eq!(
        (spec.files["/a"].mode.0, spec.files["/a"].owner),
        (0o644, Owner::ROOT)
    );
    assert_eq!(
        (spec.mounts["b"].shift, spec.mounts["c"].shift),
        (false, true)
    );
    assert_eq!(spec.workload.tmpfs[SHM].size, Some(1 << 20));
    assert_eq!(spec.workload.stop_grace_seconds, Some(2));
}

#[test]
fn the_rules_of_a_stack_are_checked_in_its_app() {
    let shared = DeclaredVolume {
        from_stack: known("media"),
        ..volume("/media")
    };
    let outside = database(|app, _| {
        app.aliases = list(&["db", "db", "Db"]);
        app.volumes = map([(
            "media",
            DeclaredVolume {
                size: known("1GiB"),
                ..shared.clone()
            },
        )]);
    });
    let expected = [
        ".aliases",
        ".aliases[1]",
        ".aliases[2]",
        ".volumes[media].from_stack",
        ".volumes[media].size",
    ];
    assert_eq!(issue_paths(&outside), expected);
    let stateless = database(|app, _| {
        (app.r#type, app.replicas, app.stack) =
            (known("generic-stateless"), known("2"), known("feeds"));
        app.aliases = list(&["web"]);
        app.volumes = map([("media", shared.clone())]);
    });
    assert_eq!(
        issue_paths(&stateless),
        [".replicas", ".aliases", ".volumes[media].read_only"]
    );
}

#[test]
fn only_settings_that_change_a_workload_change_the_hash() {
    type Change = fn(&mut Declared, &mut DeclaredWorkload);
    let in_stack = |change: Change| {
        let declared = database(|app, workload| {
            app.stack = known("feeds");
            change(app, workload);
        });
        declared.spec().expect("a sound declaration")
    };
    let plain = in_stack(|_, _| {});
    let changes: [(Change, bool); 6] = [
        (|_, workload| workload.command = list(&["run"]), true),
        (|_, workload| workload.shm_size = known("1GiB"), true),
        (|app, _| app.files = map([("/a", text("a"))]), true),
        (|app, _| app.mounts = map([("a", mount("/a", "/a"))]), true),
        (|app, _| app.stack = known("other"), true),
        (|app, _| app.aliases = list(&["db"]), false),
    ];
    for (index, (change, counts)) in changes.into_iter().enumerate() {
        assert_eq!(
            in_stack(change).hash() != plain.hash(),
            counts,
            "change {index}"
        );
    }
    let alone = database(|_, _| {}).spec().expect("a sound declaration");
    let mut same = alone.clone();
    same.placement = Some(crate::app::Placement::on_member("m2"));
    same.image.config = Some(crate::image::ImageConfig::default());
    assert_eq!(same.hash(), alone.hash());
}

#[test]
fn another_spelling_of_an_image_keeps_the_hash() {
    let published = remote("oci", "https://docker.io", "library/postgres:17")
        .spec()
        .expect("a sound declaration");
    let spec = image(|image| image.reference = known("postgres:17"))
        .spec()
        .expect("a sound declaration");
    assert!(spec.declares_same(&published));
    assert_eq!(spec.with_spelling_of(&published).hash(), published.hash());
}

#[test]
fn a_subpath_is_a_folder_inside_a_shared_volume() {
    let issues = |from_stack, subpath| {
        issue_paths(&database(|app, _| {
            app.stack = known("media");
            app.volumes = map([(
                "films",
                DeclaredVolume {
                    from_stack,
                    subpath: known(subpath),
                    ..volume("/films")
                },
            )]);
        }))
    };
    assert!(issues(known("data"), "media/old films").is_empty());
    for subpath in ["", "/media", "media/", "../other", "a/../..", ".", "a\nb"] {
        assert_eq!(
            issues(known("data"), subpath),
            [".volumes[films].subpath"],
            "{subpath:?}"
        );
    }
    assert_eq!(issues(Given::Absent, "media"), [".volumes[films].subpath"]);
}

#[test]
fn a_file_that_is_written_once_must_lie_in_a_volume() {
    for (path, is_refused) in [
        ("/config/a/b", false),
        ("/etc/a", true),
        ("/configs/a", true),
        ("/config/host/a", true),
    ] {
        let declared = database(|app, _| {
            app.volumes = map([("config", volume("/config"))]);
            app.mounts = map([("host", mount("/srv", "/config/host"))]);
            app.files = map([(
                path,
                DeclaredFile {
                    write_once: Given::Known(true),
                    ..text("a")
                },
            )]);
        });
        let expected = is_refused.then(|| format!(".files[{path}].write_once"));
        assert_eq!(issue_paths(&declared), Vec::from_iter(expected));
    }
}
