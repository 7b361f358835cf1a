//! Tests how shares are rendered, and how a failed start is explained.

use domain_spec::app::oci::exit::ExitCode;
use domain_spec::app::place::Place;
use domain_spec::app::secret::{Secret, Secrets};
use domain_spec::app::share::{Login, Protocol, Share, failure, id_map, password};
use domain_spec::app::{AppSpec, AppType, Replicas};
use domain_spec::testing::{mount, nfs};

use crate::render::{RenderContext, Rendered, render};

fn smb(share: &str) -> Share {
    let login = Login {
        username: "scan".to_owned(),
        password_secret: Some("NAS".to_owned()),
        domain: None,
    };
    Share {
        protocol: Protocol::Smb,
        login: Some(login),
        ..nfs(share)
    }
}

fn app(share: Share) -> AppSpec {
    let image = "postgres:17".parse().expect("a reference");
    let mut spec = AppSpec::new("db", AppType::GenericExclusive, Replicas::Count(1), image);
    spec.mounts.insert("media".to_owned(), mount(share));
    spec
}

fn secrets(password: &str) -> Secrets {
    Secrets {
        shared: [("NAS".to_owned(), Secret::new(password))].into(),
        ..Secrets::default()
    }
}

fn rendered(spec: &AppSpec, password: &str) -> Rendered {
    let context = RenderContext {
        secrets: secrets(password),
        ..RenderContext::default()
    };
    render(spec, &Place::FIRST, 0, &[], None, &context)
}

fn lines(rendered: &Rendered, start: &str) -> Vec<String> {
    let all = rendered.config["raw.lxc"].lines();
    all.filter(|line| line.starts_with(start))
        .map(str::to_owned)
        .collect()
}

#[test]
fn no_text_of_the_user_reaches_the_code_of_a_hook() {
    let plain = rendered(&app(smb("scans")), "plain");
    for text in ["it's", "$(id) `id`", "a, b", "\"a\" \\", "#é=;*"] {
        let odd = rendered(&app(smb(text)), text);
        assert_eq!(lines(&odd, "lxc."), lines(&plain, "lxc."), "{text}");
        let comment = lines(&odd, "#").concat();
        assert_eq!(comment.split(' ').count(), 11, "{comment}");
        assert!(
            !comment.contains(['\'', '"', '$', '`', ';', '*']),
            "{comment}"
        );
    }
    for hook in lines(&plain, "lxc.hook") {
        assert_eq!(hook.matches('\'').count(), 2, "{hook}");
    }
}

#[test]
fn a_password_is_only_in_the_comment_and_escaped_for_mount() {
    for (password, written) in [
        ("a,b c", r"a\134\054b\040c"),
        ("\"a\"", r"\042\042a\042\042"),
        ("a\\", r"a\134"),
    ] {
        let rendered = rendered(&app(smb("scans")), password);
        let comment = lines(&rendered, "#").concat();
        assert!(
            comment.ends_with(&format!(",password={written} 0 0")),
            "{comment}"
        );
        assert!(!rendered.config.contains_key("environment.NAS"));
        assert!(!rendered.config.contains_key(id_map::KEY));
        assert!(rendered.devices.is_empty());
    }
}

#[test]
fn a_password_that_mount_cannot_pass_on_is_refused_without_being_shown() {
    let spec = app(smb("scans"));
    assert_eq!(password::check(&spec, &secrets("a,\"b\"")), []);
    assert_eq!(password::check(&spec, &Secrets::default()).len(), 1);
    for password in ["", "horse\"", "horse\n", &"horse".repeat(52)] {
        let issues = password::check(&spec, &secrets(password));
        assert_eq!(issues.len(), 1, "{password}");
        assert!(!format!("{issues:?}").contains("horse"));
    }
}

#[test]
fn an_nfs_share_is_bound_to_its_path_and_boots_last() {
    let mut spec = app(nfs("/a b"));
    spec.mounts
        .values_mut()
        .for_each(|mount| mount.read_only = true);
    let rendered = rendered(&spec, "");
    let comment = lines(&rendered, "#").concat();
    let start = r"#homelab-share media nas.lan 1000 100 4.2,4.1,4.0,3 nas\056lan\072\057a\040b nfs ro,nosuid,nodev,soft,";
    assert!(comment.starts_with(start), "{comment}");
    let entries = lines(&rendered, "lxc.mount.entry = /run/homelab-shares/").concat();
    assert!(
        entries.ends_with(r"/media my\040media none bind,create=dir 0 0"),
        "{entries}"
    );
    assert_eq!(rendered.config[id_map::KEY], "gid 100 100\nuid 1000 1000");
    assert_eq!(rendered.config["boot.autostart.priority"], "-1");
}

#[test]
fn the_users_own_id_map_wins() {
    for (own, expected) in [
        ("both 5000-6999 1-2000", None),
        ("uid 7 1000\n", Some("uid 7 1000\ngid 100 100")),
        (
            "gid 1000 1000",
            Some("gid 1000 1000\ngid 100 100\nuid 1000 1000"),
        ),
    ] {
        assert_eq!(id_map::extend(own, &app(nfs("/"))).as_deref(), expected);
    }
}

#[test]
fn a_share_is_stored_hashed_and_no_tie() {
    let spec = app(smb("scans"));
    let stored = serde_json::to_string(&spec).expect("a document");
    assert_eq!(
        serde_json::from_str::<AppSpec>(&stored).ok().as_ref(),
        Some(&spec)
    );
    assert_ne!(spec.hash(), app(smb("other")).hash());
    assert!(crate::rollout::relocation::ties(&spec).is_empty());
}

/// The texts are those of util-linux 2.41 on Linux 6.12.
#[test]
fn a_failed_start_names_the_share_and_the_cause() {
    let denied = "refused x is write-protected but explicit read-write mode requested.";
    for (share, report, expected) in [
        (
            smb("a"),
            denied,
            "(//nas.lan/a) can't be mounted: nas.lan denies access. Check `username`",
        ),
        (
            nfs("/a"),
            denied,
            "(nas.lan:/a) can't be mounted: nas.lan denies access. Check `export`",
        ),
        (
            smb("a"),
            "refused special device x does not exist.",
            "Check `share`",
        ),
        (
            smb("a"),
            "refused fsconfig() failed: Operation now in progress.",
            "doesn't answer",
        ),
        (
            nfs("/a"),
            "refused mount() failed: No route to host.",
            "doesn't answer",
        ),
        (nfs("/a"), "timeout ", "doesn't answer"),
        (nfs("/a"), "unresolved", "can't resolve the name nas.lan"),
        (
            nfs("/a"),
            "refused Something new.",
            "`mount` says: Something new. Run",
        ),
    ] {
        let log = format!(
            "lxc db INFO x\nhomelab-share media {report}\nlxc db INFO \"callhook stopns\"\n"
        );
        let said = failure::explain(&app(share), &log).unwrap_or_default();
        assert!(
            said.starts_with("the share media") && said.contains(expected),
            "{said}"
        );
        assert_eq!(ExitCode::from_log(&log), None);
    }
    let ids = "lxc db ERROR newuidmap: uid range [1000-1001) -> [1000-1001) not allowed";
    let said = failure::explain(&app(nfs("/a")), ids).unwrap_or_default();
    assert!(
        said.contains("`echo root:1000:1 >>/etc/subuid; echo root:100:1 >>/etc/subgid`"),
        "{said}"
    );
    assert_eq!(failure::explain(&app(smb("a")), ids), None);
    let quoted_hook = lines(&rendered(&app(nfs("/a")), ""), "lxc.hook").concat();
    assert_eq!(failure::explain(&app(nfs("/a")), &quoted_hook), None);
}

#[test]
fn only_a_share_that_asks_for_it_ignores_the_inodes_of_its_server() {
    let plain = app(smb("scans"));
    assert!(
        !lines(&rendered(&plain, "a"), "#")
            .concat()
            .contains("serverino")
    );
    assert!(
        !serde_json::to_string(&plain)
            .expect("a document")
            .contains("inodes")
    );
    for login in [None, smb("scans").login] {
        let spec = app(Share {
            ignores_server_inodes: true,
            login,
            ..smb("scans")
        });
        assert!(
            lines(&rendered(&spec, "a"), "#")
                .concat()
                .contains(",noserverino,")
        );
        assert_ne!(spec.hash(), plain.hash());
    }
}
