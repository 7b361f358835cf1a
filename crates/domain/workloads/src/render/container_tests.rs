//! Tests how the process, files and NICs of a container are rendered.

use domain_spec::app::oci::exit::logging;
use domain_spec::app::secret::Secret;
use domain_spec::app::{Extension, File as DeclaredFile, FileSource, Mode, Owner, Volume};
use domain_spec::image::ImageConfig;

use super::*;

fn postgres() -> AppSpec {
    let image = "postgres:17".parse().expect("a reference");
    let mut spec = AppSpec::new("db", AppType::GenericExclusive, Replicas::Count(1), image);
    spec.image.config = Some(ImageConfig {
        entrypoint: vec!["entry.sh".to_owned()],
        stop_signal: Some("SIGINT".to_owned()),
        ..ImageConfig::default()
    });
    spec
}

fn rendered(spec: &AppSpec, target: Target) -> Rendered {
    let mut render_context = RenderContext {
        target,
        ..RenderContext::default()
    };
    render_context.secrets.shared = ["KEY", "PASSWORD"]
        .map(|name| (name.to_owned(), Secret::new("a\nb")))
        .into();
    render(spec, &Place::FIRST, 0, &[], None, &render_context)
}

#[test]
fn command_is_quoted_and_appended_to_the_image_entrypoint() {
    let mut spec = postgres();
    spec.workload.process.command = Some(["-c", "it's $HOME", ""].map(str::to_owned).into());
    spec.workload.process.user = "472".parse().ok();
    let config = rendered(&spec, Target::default()).config;
    assert_eq!(config["oci.entrypoint"], r"entry.sh -c 'it'\''s $HOME' ''");
    assert_eq!(
        (config["oci.uid"].as_str(), config.get("oci.gid")),
        ("472", None)
    );
}

#[test]
fn a_collector_gets_the_flag_against_usage_reports_where_it_is_understood() {
    let words = |line: &str| Vec::from_iter(line.split(' ').map(str::to_owned));
    let mut spec = postgres();
    spec.r#type = AppType::Alloy;
    spec.image.config = Some(ImageConfig {
        entrypoint: words("/bin/alloy"),
        cmd: words("run config.alloy"),
        ..ImageConfig::default()
    });
    let target = Target {
        extensions: [Extension::OCI_PROCESS.name.to_owned()].into(),
        ..Target::default()
    };
    let line = |spec: &AppSpec| {
        rendered(spec, target.clone())
            .config
            .remove("oci.entrypoint")
    };
    for (command, expected) in [
        (None, "/bin/alloy run config.alloy --disable-reporting"),
        (
            Some("run other"),
            "/bin/alloy run other --disable-reporting",
        ),
        (
            Some("run --disable-reporting=false"),
            "/bin/alloy run --disable-reporting=false",
        ),
        (Some("otel"), "/bin/alloy otel"),
    ] {
        let mut spec = spec.clone();
        spec.workload.process.command = command.map(words);
        assert_eq!(line(&spec).as_deref(), Some(expected));
    }
    let on_old_incus = rendered(&spec, Target::default());
    assert_eq!(on_old_incus.config.get("oci.entrypoint"), None);
    let generic = AppSpec {
        r#type: AppType::GenericStateless,
        ..spec.clone()
    };
    assert_eq!(line(&generic), None);
    spec.workload
        .config
        .insert("oci.entrypoint".to_owned(), "mine run".to_owned());
    assert_eq!(line(&spec).as_deref(), Some("mine run"));
}

#[test]
fn image_stop_signal_is_added_unless_overridden_or_forbidden() {
    for (of_profile, forbids_low_level, expected) in [
        (None, false, Some("lxc.signal.halt = SIGINT")),
        (
            Some("lxc.tty.max = 1\n"),
            false,
            Some("lxc.tty.max = 1\nlxc.signal.halt = SIGINT"),
        ),
        (
            Some("lxc.signal.halt=SIGHUP"),
            false,
            Some("lxc.signal.halt=SIGHUP"),
        ),
        (None, true, None),
    ] {
        let target = Target {
            profile_config: BTreeMap::from_iter(
                of_profile.map(|text| ("raw.lxc".to_owned(), text.to_owned())),
            ),
            forbids_low_level,
            ..Target::default()
        };
        let config = rendered(&postgres(), target).config;
        assert_eq!(
            config.get("raw.lxc").cloned(),
            expected.map(|lines| format!("{lines}\n{}", logging())),
            "{of_profile:?}"
        );
    }
}

#[test]
fn a_file_inside_a_volume_stays_in_the_root_disk_and_is_bound() {
    let mut spec = postgres();
    spec.image.config = None;
    let data = Volume::local("/data");
    spec.volumes.insert("data".to_owned(), data);
    let file = |source| DeclaredFile {
        reload: None,
        write_once: false,
        source,
        mode: Mode(0o600),
        owner: Owner::ROOT,
    };
    spec.files.insert(
        "/data/my app.conf".to_owned(),
        file(FileSource::Base64("AP8=".to_owned())),
    );
    spec.files.insert(
        "/database/key".to_owned(),
        file(FileSource::Secret("KEY".to_owned())),
    );
    let rendered = rendered(&spec, Target::default());
    let files: Vec<_> = rendered
        .files
        .0
        .iter()
        .map(|file| (file.path.as_str(), &file.content[..]))
        .collect();
    assert_eq!(
        files,
        [
            ("/.homelab/files/0", &b"\0\xff"[..]),
            ("/database/key", b"a\nb")
        ]
    );
    let entry = r"lxc.mount.entry = .homelab/files/0 data/my\040app.conf none bind,relative,create=file 0 0";
    assert_eq!(
        rendered.config["raw.lxc"],
        format!("{entry}\n{}", logging())
    );
    let variables: Vec<_> = rendered
        .config
        .keys()
        .filter(|key| key.starts_with("environment."))
        .collect();
    assert_eq!(variables, ["environment.PASSWORD"]);
}

#[test]
fn dhcpv6_is_off_only_on_bridges_without_ipv6() {
    for (network, has_extension, is_off) in [
        ("four", true, true),
        ("six", true, false),
        ("four", false, false),
    ] {
        let nic = [("type", "nic"), ("network", network)]
            .map(|(key, value)| (key.to_owned(), value.to_owned()));
        let target = Target {
            extensions: has_extension
                .then(|| Extension::OCI_NETWORK.name.to_owned())
                .into_iter()
                .collect(),
            profile_devices: [("eth0".to_owned(), nic.into())].into(),
            ipv4_only_bridges: ["four".to_owned()].into(),
            ..Target::default()
        };
        let devices = rendered(&postgres(), target).devices;
        let settings = devices
            .get("eth0")
            .map(|nic| (nic["name"].as_str(), nic["ipv6.address"].as_str()));
        assert_eq!(settings, is_off.then_some(("eth0", "none")), "{network}");
    }
}
