//! Tests the rendered workloads of each app type.

use domain_spec::app::Destination;
use domain_spec::app::secret::Secret;
use domain_spec::image::{Image, ImageReference};

use super::*;

fn spec(r#type: AppType, replicas: Replicas) -> AppSpec {
    let image = Image {
        digest: None,
        ..Image::local(ImageReference::Alias("v1".to_owned()))
    };
    AppSpec::new("app", r#type, replicas, image)
}

fn machine(name: &str) -> Place {
    Place::Machine(name.to_owned())
}

fn named(secrets: &[(&str, &str)]) -> domain_spec::app::secret::SecretMap {
    let secret = |(name, value): &(&str, &str)| ((*name).to_owned(), Secret::new(*value));
    secrets.iter().map(secret).collect()
}

fn render_first(spec: &AppSpec, render_context: &RenderContext) -> Rendered {
    render(spec, &Place::FIRST, 0, &[], None, render_context)
}

/// Returns the rendered config as `key=value` lines, without homelab's own keys and the delete protection.
fn config_lines(spec: &AppSpec, place: &Place, render_context: &RenderContext) -> Vec<String> {
    render(spec, place, 3, &[], None, render_context)
        .config
        .into_iter()
        .filter(|(key, _)| !key.starts_with(domain_spec::app::KEY_PREFIX) && key != PROTECTION)
        .map(|(key, value)| format!("{key}={value}"))
        .collect()
}

/// Only agents get extra environment variables. An evacuation stops per-node workloads instead of moving them.
#[test]
fn agents_get_an_identity_and_nothing_else_does() {
    for (r#type, replicas, place, expected) in [
        (
            AppType::Agent,
            Replicas::PerNode,
            machine("a"),
            &[
                "boot.autorestart=true",
                "boot.autostart=true",
                "boot.stop.priority=1000",
                "cluster.evacuate=stop",
                "environment.AGENT_INSTANCE_NAME=app-a-g3",
                "environment.AGENT_NODE_NAME=a",
                "environment.HOMELAB_FLEET_PROJECT=homelab",
                "environment.HOMELAB_PROJECT=default",
                "environment.HOMELAB_STORAGE_POOL=local",
                "limits.memory=256MiB",
                "limits.processes=64",
            ][..],
        ),
        (
            AppType::GenericStateless,
            Replicas::PerNode,
            machine("a"),
            &["cluster.evacuate=stop"],
        ),
        (
            AppType::GenericStateless,
            Replicas::Count(2),
            Place::FIRST,
            &[],
        ),
        (
            AppType::GenericExclusive,
            Replicas::Count(1),
            Place::FIRST,
            &[],
        ),
    ] {
        let spec = spec(r#type, replicas);
        let home = AgentScope {
            project: "default".to_owned(),
            fleet_project: "homelab".to_owned(),
            storage_pool: "local".to_owned(),
            shared_pool: None,
        };
        let render_context = RenderContext {
            home,
            ..RenderContext::default()
        };
        let told = config_lines(&spec, &place, &render_context);
        assert_eq!(told, expected, "{type:?} {replicas}");
    }
}

/// A rollout can't finish if a profile protects the old generation against deletion.
#[test]
fn no_generation_is_protected_against_deletion() {
    let spec = spec(AppType::GenericStateless, Replicas::Count(1));
    let rendered = render_first(&spec, &RenderContext::default());
    assert_eq!(rendered.config[PROTECTION], "false");
}

/// A machine's own secrets override the shared ones.
#[test]
fn secrets_are_variables_of_the_workload() {
    let mut spec = spec(AppType::GenericStateless, Replicas::PerNode);
    spec.workload.environment = BTreeMap::from([("LEVEL".to_owned(), "info".to_owned())]);
    let render_context = RenderContext {
        secrets: Secrets {
            shared: named(&[("KEY", "hunter2"), ("TOKEN", "t")]),
            machines: BTreeMap::from([("a".to_owned(), named(&[("KEY", "hunter3")]))]),
        },
        ..RenderContext::default()
    };
    for (place, key) in [("a", "hunter3"), ("b", "hunter2")] {
        let expected = [
            "cluster.evacuate=stop".to_owned(),
            format!("environment.KEY={key}"),
            "environment.LEVEL=info".to_owned(),
            "environment.TOKEN=t".to_owned(),
        ];
        assert_eq!(
            config_lines(&spec, &machine(place), &render_context),
            expected
        );
    }
    let rendered = render(&spec, &machine("a"), 0, &[], None, &render_context);
    assert!(!format!("{rendered:?} {render_context:?}").contains("hunter"));
}

/// The agent's container gets devices for its member's Incus socket, and keeps the user's `workload.config`.
#[test]
fn an_agent_reaches_the_incus_of_its_member() {
    let mut spec = spec(AppType::Agent, Replicas::PerNode);
    let key = "limits.memory".to_owned();
    spec.workload.config = BTreeMap::from([(key.clone(), "1GiB".to_owned())]);
    let connects = |spec: &AppSpec| {
        let rendered = render(spec, &machine("a"), 0, &[], None, &RenderContext::default());
        assert_eq!(rendered.config[&key], "1GiB");
        let devices = ["homelab-var", "homelab-run"].map(|name| rendered.devices[name].clone());
        devices.map(|device| format!("{} {}", device["listen"], device["connect"]))
    };
    assert_eq!(
        connects(&spec),
        [
            "unix:/homelab/var.sock unix:/var/lib/incus/unix.socket",
            "unix:/homelab/run.sock unix:/run/incus/unix.socket",
        ]
    );
    let socket = (
        domain_spec::app::agent::SOCKET.to_owned(),
        "/srv/i".to_owned(),
    );
    spec.params = BTreeMap::from([socket]);
    assert!(connects(&spec)[0].ends_with("unix:/srv/i"));
}

#[test]
fn renders_root_disk_description_and_live_migration() {
    let mut spec = spec(AppType::GenericStateless, Replicas::Count(1));
    let render_context = RenderContext {
        root_disk: Some((
            "root".to_owned(),
            BTreeMap::from([("pool".to_owned(), "local".to_owned())]),
        )),
        ..RenderContext::default()
    };
    let rendered = render_first(&spec, &render_context);
    assert_eq!(rendered.devices["root"]["pool"], "local");
    assert_eq!(
        rendered.description,
        "Generation 0 of app app, kept by homelab."
    );
    spec.workload.kind = Kind::Vm;
    spec.live_migration = true;
    spec.workload.config = BTreeMap::from([("limits.cpu".to_owned(), "2".to_owned())]);
    assert_eq!(
        config_lines(&spec, &Place::FIRST, &render_context),
        [
            "cluster.evacuate=live-migrate",
            "limits.cpu=2",
            "migration.stateful=true"
        ]
    );
    let rendered = render_first(&spec, &RenderContext::default());
    assert!(rendered.devices.is_empty());
}

fn collector(destinations: &[(&str, Destination)]) -> AppSpec {
    let destination = |(name, one): &(&str, Destination)| ((*name).to_owned(), one.clone());
    AppSpec {
        destinations: destinations.iter().map(destination).collect(),
        ..spec(AppType::Alloy, Replicas::PerNode)
    }
}

fn destination(logs: Option<&str>, metrics: Option<&str>, user: Option<&str>) -> Destination {
    Destination {
        loki_url: logs.map(str::to_owned),
        prometheus_url: metrics.map(str::to_owned),
        username: user.map(str::to_owned),
        password_secret: user.map(|_| "cloud".to_owned()),
    }
}

/// Returns a context in which machine `a` has a metrics certificate and machine `b` has none.
fn collector_context() -> RenderContext {
    let api = |host: &str| Api {
        address: format!("{host}:8443"),
        certificate: "the cluster's certificate".to_owned(),
        server_name: None,
    };
    let credentials = named(&[("metrics_crt", "crt of a"), ("metrics_key", "key\nof a")]);
    RenderContext {
        secrets: Secrets {
            shared: named(&[("cloud", "hunter2")]),
            machines: BTreeMap::from([("a".to_owned(), credentials)]),
        },
        apis: BTreeMap::from([
            ("a".to_owned(), api("10.0.0.1")),
            ("b".to_owned(), api("10.0.0.2")),
        ]),
        ..RenderContext::default()
    }
}

fn contents(rendered: &Rendered) -> BTreeMap<&str, &str> {
    let content = |file: &'_ File| assert_eq!(file.mode, 0o600, "{file:?}");
    rendered.files.0.iter().for_each(content);
    rendered
        .files
        .0
        .iter()
        .map(|file| {
            (
                file.path.as_str(),
                str::from_utf8(&file.content).expect("text"),
            )
        })
        .collect()
}

#[test]
fn a_collector_sends_everything_to_each_destination() {
    let local = destination(Some("http://l/push"), Some("http://p/write"), None);
    let cloud = destination(Some("https://c/push"), None, Some("12\"34"));
    let spec = collector(&[("local", local), ("cloud", cloud)]);
    let rendered = render(&spec, &machine("a"), 0, &[], None, &collector_context());
    let files = contents(&rendered);
    assert_eq!(
        files["/etc/alloy/config.alloy"],
        include_str!("alloy/expected.alloy")
    );
    assert_eq!(files["/etc/alloy/incus.crt"], "the cluster's certificate");
    assert_eq!(files["/etc/alloy/metrics.crt"], "crt of a");
    assert_eq!(files["/etc/alloy/metrics.key"], "key\nof a");
    assert_eq!(
        rendered.files.folders().into_iter().collect::<Vec<_>>(),
        ["/etc", "/etc/alloy"]
    );
    let device = &rendered.devices["homelab-incus"];
    assert_eq!(device["connect"], "tcp:10.0.0.1:8443");
    assert_eq!(
        device["bind"], "instance",
        "the proxy must not open a port on the host"
    );
    assert_eq!(
        config_lines(&spec, &machine("a"), &collector_context()),
        ["cluster.evacuate=stop", "environment.cloud=hunter2"],
        "secrets that become files must not be environment variables"
    );
}

/// Alloy collects logs and metrics only if each has a destination. Metrics also need the address of the Incus API.
#[test]
fn collector_omits_unusable_sources() {
    let logs = || destination(Some("http://l"), None, None);
    let metrics = || destination(None, Some("http://p"), None);
    let nothing = RenderContext::default();
    for (case, destination, place, render_context, sources, files) in [
        ("logs", logs(), "a", &collector_context(), "syslog api", 1),
        ("metrics", metrics(), "a", &collector_context(), "scrape", 4),
        (
            "no certificate",
            metrics(),
            "b",
            &collector_context(),
            "scrape",
            2,
        ),
        ("no API", metrics(), "a", &nothing, "", 1),
    ] {
        let spec = collector(&[("one", destination)]);
        let rendered = render(&spec, &machine(place), 0, &[], None, render_context);
        assert_eq!(rendered.files.0.len(), files, "{case}");
        let text = contents(&rendered)["/etc/alloy/config.alloy"].to_owned();
        let found: Vec<&str> = ["loki.source.syslog", "loki.source.api", "prometheus.scrape"]
            .into_iter()
            .filter(|source| text.contains(source))
            .filter_map(|source| source.rsplit('.').next())
            .collect();
        assert_eq!(found.join(" "), sources, "{case}");
        assert_eq!(text.contains("key_file"), files == 4, "{case}");
    }
}

#[test]
fn an_evacuation_keeps_a_workload_in_its_cluster_group() {
    let mut spec = spec(AppType::GenericStateless, Replicas::Count(1));
    spec.placement = Some(domain_spec::app::Placement::in_group("gpu"));
    assert_eq!(
        config_lines(&spec, &Place::FIRST, &RenderContext::default()),
        ["volatile.cluster.group=gpu"]
    );
}

#[test]
fn a_project_with_limits_gets_no_volatile_key() {
    use domain_spec::app::Placement;
    let image = Image::local(ImageReference::Alias("a".to_owned()));
    let mut spec = AppSpec::new("web", AppType::GenericStateless, Replicas::Count(1), image);
    spec.placement = Some(Placement::in_group("gpu"));
    for (project, has_key) in [
        (&[("restricted", "false")][..], true),
        (&[("limits.instances", "9")], false),
        (&[("restricted", "true")], false),
        (
            &[
                ("restricted", "true"),
                ("restricted.containers.lowlevel", "allow"),
            ],
            true,
        ),
    ] {
        let config = project
            .iter()
            .map(|&(key, value)| (key.to_owned(), value.to_owned()));
        let render_context = RenderContext {
            forbids_volatile: forbids_volatile(&config.collect(), Kind::Container),
            ..RenderContext::default()
        };
        let config = render_first(&spec, &render_context).config;
        assert_eq!(
            config.keys().any(|key| key.starts_with("volatile.")),
            has_key,
            "{project:?}"
        );
    }
}
