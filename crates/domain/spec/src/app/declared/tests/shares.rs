//! Tests the validation of NFS and SMB shares.

use super::*;

fn share(server: &str, folder: &str) -> DeclaredShare {
    DeclaredShare {
        server: known(server),
        folder: known(folder),
        ..DeclaredShare::default()
    }
}

fn nfs(share: DeclaredShare) -> DeclaredMount {
    DeclaredMount {
        path: known("/media"),
        nfs: Given::Known(share),
        ..DeclaredMount::default()
    }
}

fn smb(share: DeclaredShare) -> DeclaredMount {
    DeclaredMount {
        path: known("/media"),
        smb: Given::Known(share),
        ..DeclaredMount::default()
    }
}

fn app(mount: DeclaredMount) -> Declared {
    Declared {
        mounts: Given::Known([("m".to_owned(), Given::Known(mount))].into()),
        ..valid_app()
    }
}

#[test]
fn ordinary_shares_are_accepted() {
    for (mount, source) in [
        (
            nfs(share("NAS.lan", "/it's $(my), \"media\"")),
            "NAS.lan:/it's $(my), \"media\"",
        ),
        (nfs(share("fd00::5", "/")), "[fd00::5]:/"),
        (
            smb(share("192.168.1.5", "c$/in box")),
            "//192.168.1.5/c$/in box",
        ),
    ] {
        let mount = &app(mount).spec().expect("a spec").mounts["m"];
        assert_eq!(mount.source.to_string(), source);
        assert!(mount.same_everywhere && !mount.shift);
    }
}

#[test]
fn all_problems_of_a_share_are_reported_at_once() {
    let mount = DeclaredMount {
        owner: known("scan"),
        shift: Given::Known(true),
        ..smb(DeclaredShare {
            version: known("1.0"),
            username: known("HOME\\scan"),
            domain: known("a,b"),
            password_secret: known("NAS"),
            ..share("nas; id", "/scans")
        })
    };
    let expected = [
        "shift",
        "smb.server",
        "smb.share",
        "smb.version",
        "smb.username",
        "smb.domain",
        "owner",
        "smb.password_secret",
    ];
    assert_eq!(
        issue_paths(&app(mount)),
        expected.map(|end| format!(".mounts[m].{end}"))
    );
}

#[test]
fn each_wrong_share_is_refused_at_its_attribute() {
    let sound = || nfs(share("nas", "/a"));
    let folder = || DeclaredMount {
        nfs: Given::Absent,
        source: known("/a"),
        ..sound()
    };
    for (mount, end) in [
        (
            DeclaredMount {
                source: known("/a"),
                ..sound()
            },
            "",
        ),
        (
            DeclaredMount {
                nfs: Given::Absent,
                ..sound()
            },
            "",
        ),
        (
            DeclaredMount {
                owner: known("1000"),
                ..folder()
            },
            ".owner",
        ),
        (
            DeclaredMount {
                owner: known("1000:0"),
                ..sound()
            },
            ".owner",
        ),
        (nfs(share("nas:2049", "/a")), ".nfs.server"),
        (nfs(share("nas", "a")), ".nfs.export"),
        (nfs(share("nas", &"/a".repeat(130))), ".nfs.export"),
        (
            smb(DeclaredShare {
                domain: known("HOME"),
                ..share("nas", "a")
            }),
            ".smb.username",
        ),
    ] {
        assert_eq!(issue_paths(&app(mount)), [format!(".mounts[m]{end}")]);
    }
}

#[test]
fn a_share_suits_no_virtual_machine_and_hides_nothing() {
    let with = |workload| Declared {
        workload: Given::Known(workload),
        ..app(nfs(share("nas", "/a")))
    };
    let machine = DeclaredWorkload {
        kind: known("vm"),
        ..DeclaredWorkload::default()
    };
    assert_eq!(issue_paths(&with(machine)), [".mounts[m].nfs"]);
    let tmpfs = [(
        "/media/cache".to_owned(),
        Given::Known(DeclaredTmpfs::default()),
    )];
    let inside = DeclaredWorkload {
        tmpfs: Given::Known(tmpfs.into()),
        ..DeclaredWorkload::default()
    };
    assert_eq!(issue_paths(&with(inside)), [".mounts[m].path"]);
}

#[test]
fn an_unknown_share_waits_for_the_apply() {
    let mount = DeclaredMount {
        nfs: Given::Unknown,
        ..nfs(share("nas", "/a"))
    };
    assert_eq!(app(mount).spec(), Err(SpecError::Unknown));
}
