//! Tests the conversion of projects that a Docker host runs.

use std::ffi::OsString;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use domain_spec::image::ImageConfig;

use super::*;
use crate::compose::{
    Destination, DockerHost, Files, LocalFiles, Metadata, Running, RunningService, convert_running,
};

/// A Docker host whose root is a folder of this computer. So each read that misses [`Files`] fails.
#[derive(Debug)]
struct Remote(PathBuf);

impl Remote {
    fn local(&self, path: &Path) -> PathBuf {
        self.0
            .join(path.strip_prefix("/").expect("an absolute path"))
    }
}

impl Files for Remote {
    fn read(&self, path: &Path, limit: u64) -> io::Result<Vec<u8>> {
        LocalFiles.read(&self.local(path), limit)
    }

    fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        LocalFiles.metadata(&self.local(path))
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<OsString>> {
        LocalFiles.list(&self.local(folder))
    }

    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf> {
        Ok(path.to_owned())
    }
}

struct Move {
    root: tempfile::TempDir,
    host: DockerHost,
    options: Options,
}

impl Move {
    /// The paths of `files` start at `/far` of the host.
    fn new(files: &[(&str, &str)]) -> Self {
        let root = tempfile::tempdir().expect("a folder");
        write(&root.path().join("host/far"), files);
        write(
            root.path(),
            &[("out/modules/proxy/main.tf", ""), ("out/agent.tf", "")],
        );
        let host = DockerHost {
            files: Arc::new(Remote(root.path().join("host"))),
            member: Some("m1".to_owned()),
            keeps_web_ports: false,
        };
        let options = Options {
            out: Some(root.path().join("out")),
            layout: Layout::Shared,
            stored_secrets: Some(Arc::default()),
            environment: [("MODE".to_owned(), "of-my-shell".to_owned())].into(),
            ..Options::default()
        };
        Self {
            root,
            host,
            options,
        }
    }

    /// Writes the result into the output folder. The outcome has all reports.
    fn convert(&self, projects: &[Running]) -> (Outcome, Batch) {
        let mut batch = convert_running(projects, &self.host, &self.options).expect("a batch");
        let mut conversion = std::mem::take(&mut batch.conversion);
        for one in batch.projects.iter().flat_map(|(_, report)| report.iter()) {
            conversion
                .report
                .add(one.severity, &one.location, &one.message);
        }
        for file in &conversion.files {
            write(&self.root.path().join("out"), &[(&file.name, &file.text)]);
        }
        (outcome(conversion, self.root.path()), batch)
    }
}

/// Each service has its name, and its variables as `KEY=value` with spaces between them.
fn running(name: &str, services: &[(&str, &str)]) -> Running {
    let container = |(service, variables): &(&str, &str)| {
        let pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
        let container = RunningService {
            image: format!("{service}:1@sha256:{}", "a".repeat(64)),
            environment: pairs
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect(),
            ..RunningService::default()
        };
        ((*service).to_owned(), container)
    };
    Running {
        name: name.to_owned(),
        file: format!("/far/{name}/compose.yaml").into(),
        working_dir: format!("/far/{name}").into(),
        services: services.iter().map(container).collect(),
        ..Running::default()
    }
}

fn secret(name: &str, value: &str) -> (String, String) {
    (name.to_owned(), value.to_owned())
}

#[test]
fn exactly_the_services_with_a_container_are_converted_with_their_pinned_images() {
    let text = "services:\n  web: {build: ., profiles: [x], ports: ['81:80'], depends_on: [old]}\n  old: {image: old}";
    let (outcome, batch) = Move::new(&[
        ("blog/compose.yaml", text),
        (
            "blog/compose.override.yaml",
            "services: {web: {user: nobody}}",
        ),
    ])
    .convert(&[running("blog", &[("web", ""), ("gone", "")])]);
    outcome
        .has("# Docker ran this digest")
        .has("reference = \"web:1@sha256:aaaa")
        .lacks("blog-old")
        .lacks("gone")
        .lacks("nobody")
        .lacks("Stop the old");
    let [web] = &batch.services[..] else {
        panic!("{batch:?}")
    };
    assert_eq!(
        [
            &web.project,
            &web.service,
            &web.file,
            &web.name,
            &web.address
        ],
        ["blog", "web", "blog.tf", "blog-web", "homelab_app.blog_web"]
    );
    assert!(web.has_service && !web.is_job && web.stack.is_none());
}

#[test]
fn the_containers_tell_what_the_shell_had() {
    let settings = "environment:\n  URL: 'mq://${HOST}:${PORT:-1}/${A}-${B}'\n  B: ${B:?}\n  BARE:\n  UNSET:\n  SAME: ${SIZE:-1}\n  DB_PASSWORD: ${PW:?}\n  CODE: ${CODE}\n  MODE: ${MODE:-usual}\nports: ['${PORT}:80']\nmem_limit: ${SIZE:-2}g";
    let variables = "URL=mq://nas:5672/x-y-z B=y-z BARE=7 SAME=1 DB_PASSWORD=hunter22 CODE=swordfish MODE=usual";
    let (outcome, batch) = Move::new(&[("a/compose.yaml", &web(settings))])
        .convert(&[running("a", &[("web", variables)])]);
    outcome
        .has(r#""a_port" { type = string default = "5672" }"#)
        .has(r#""a_bare" { type = string default = "7" }"#)
        .has("2GiB")
        .lacks("UNSET")
        .lacks("another value")
        .lacks("of-my-shell")
        .lacks("hunter22")
        .lacks("swordfish");
    assert!(outcome.secrets.contains(&secret("a_pw", "hunter22")));
    assert_eq!(batch.required, []);
}

#[test]
fn the_ports_and_the_mounts_tell_what_the_shell_had() {
    let settings = "ports: ['${WEB:-80}:80', '${DNS:-53}:53/udp']\nvolumes: ['${DISK:-/mnt}/media/:/media', '~/app.conf:/etc/app.conf', '${DATA:-./data}:/data']";
    let mut project = running("a", &[("web", "")]);
    let pair = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
    let container = project.services.get_mut("web").expect("a service");
    container.ports = [("80/tcp", "8081"), ("53/udp", "53")].map(pair).into();
    let binds = [
        ("/media", "/srv/tank/media"),
        ("/etc/app.conf", "/far/home/app.conf"),
        ("/data", "/far/a/data"),
    ];
    container.binds = binds.map(pair).into();
    let (outcome, batch) =
        Move::new(&[("a/compose.yaml", &web(settings)), ("home/app.conf", "")]).convert(&[project]);
    outcome
        .has(r#""a_web" { type = string default = "8081" }"#)
        .has(r#""a_dns" { type = string default = "53" }"#)
        .has(r#"source = "/srv/tank/media""#)
        .has("_host/far/home/app.conf");
    assert_eq!(batch.required, []);
}

#[test]
fn a_reader_of_a_small_folder_keeps_seeing_what_another_app_writes() {
    let writer = "writer: {image: x, volumes: ['../html:/out']}";
    let reader = "reader: {image: x, volumes: ['../html:/www:ro']}";
    let services = |lines: &str| format!("services: {{{lines}}}");
    let (apart, together) = (
        [writer, reader].map(services),
        services(&format!("{writer}, {reader}")),
    );
    let files = [
        ("html/index.html", "old"),
        ("a/compose.yaml", &apart[0]),
        ("b/compose.yaml", &apart[1]),
        ("c/compose.yaml", &together),
    ];
    for projects in [
        vec![
            running("a", &[("writer", "")]),
            running("b", &[("reader", "")]),
        ],
        vec![running("c", &[("writer", ""), ("reader", "")])],
    ] {
        let (outcome, batch) = Move::new(&files).convert(&projects);
        outcome.lacks("no longer shares");
        let volumes = batch.services.iter().flat_map(|one| &one.volumes);
        let volumes = Vec::from_iter(volumes.map(|one| &one.name));
        assert!(
            matches!(volumes[..], [one, other] if one == other),
            "{volumes:?}"
        );
        let mut in_place = Move::new(&files);
        in_place.options.mounts.push("/far/html".to_owned());
        let services = in_place.convert(&projects).1.services;
        assert!(services.iter().all(|one| one.member_paths.len() == 1));
    }
}

#[test]
fn the_container_wins_over_files_that_have_changed() {
    let settings = "environment: {DB_PASSWORD: '${PW}', NEW: x, PAIR: '${A}${B}'}";
    let mut one = Move::new(&[
        ("a/compose.yaml", &web(settings)),
        ("a/.env", "PW=changed1"),
    ]);
    let project = running(
        "a",
        &[(
            "web",
            "DB_PASSWORD=original1 PAIR=12 OLD=swordfish OF_IMAGE=1",
        )],
    );
    let image = ImageConfig {
        variables: Some(["OF_IMAGE".to_owned()].into()),
        ..ImageConfig::default()
    };
    one.options.destination = Arc::new(Destination {
        images: [(project.services["web"].image.clone(), image)].into(),
        ..Destination::default()
    });
    let (outcome, batch) = one.convert(&[project]);
    outcome
        .reports(Severity::Warning, 4, "DB_PASSWORD has another value")
        .reports(Severity::Warning, 4, "NEW is left out")
        .has(r#"default = "12""#)
        .lacks("OF_IMAGE")
        .lacks("original1")
        .lacks("swordfish");
    assert_eq!(
        outcome.secrets,
        [
            secret("a_db_password", "original1"),
            secret("a_old_secret", "swordfish")
        ]
    );
    assert_eq!(batch.required, []);
}

#[test]
fn the_container_stands_in_for_missing_env_files() {
    let mut project = running("a", &[("web", "TOKEN=abcd1234 N=5")]);
    project.env_files.push("/dev/fd/63".into());
    let (outcome, _) =
        Move::new(&[("a/compose.yaml", &web("env_file: gone.env"))]).convert(&[project]);
    outcome.has("N = var.a_n").lacks("map(string)");
    assert_eq!(outcome.secrets, [secret("a_token", "abcd1234")]);
}

#[test]
fn the_result_names_each_volume_and_each_path_of_the_member() {
    let mounts = "volumes: ['./data:/data', './app.db:/app.db', '../x.conf:/x.conf', '/mnt/media:/media', '/proc:/host/proc:ro', '../pool:/pool', './kept:/kept']";
    let mut one = Move::new(&[
        ("a/compose.yaml", &web(mounts)),
        ("a/data/some.db", "x"),
        ("a/app.db", "x"),
        ("x.conf", "x"),
        ("b/compose.yaml", &web("volumes: ['../pool/in:/in']")),
    ]);
    one.options.mounts = vec!["/far/a/kept".to_owned(), "/unused".to_owned()];
    let mut a = running("a", &[("web", "")]);
    a.services.get_mut("web").expect("web").anonymous_volumes = vec!["/data/cache".to_owned()];
    let (outcome, batch) = one.convert(&[a, running("b", &[("web", "")])]);
    outcome
        .has(r#"source = "/far/a/app.db""#)
        .has(r#"source = "/far/a/kept""#)
        .has(r#"default = "m1""#)
        .lacks("Copy the")
        .lacks("stop --new")
        .lacks("starts without")
        .lacks("has not read");
    assert_eq!(outcome.copies, ["files/a/_host/far/x.conf"]);
    let [a, b] = &batch.services[..] else {
        panic!("{batch:?}")
    };
    let targets = Vec::from_iter(a.volumes.iter().map(|volume| volume.target.as_str()));
    assert_eq!(targets, ["/data", "/pool", "/data/cache"]);
    assert_eq!(a.member_paths, ["/app.db", "/media", "/kept"]);
    assert_eq!(a.volumes[1].name, b.volumes[0].name);
    assert_eq!(b.volumes[0].subpath.as_deref(), Some("in"));
    assert_eq!(b.stack.as_deref(), Some("shared-pool"));
    assert_eq!(batch.required, []);
}

#[test]
fn each_project_has_an_entry_also_if_it_is_skipped_or_shares_its_file() {
    let mut one = Move::new(&[("a/compose.yaml", &web(""))]);
    let named = |name: &str| Running {
        name: name.to_owned(),
        ..running("a", &[("web", "")])
    };
    one.convert(&[named("a")]).0.has("a-web");
    one.options.skip = vec!["my_c/web".to_owned()];
    let (outcome, batch) = one.convert(&["a", "my_c", "b", "agent"].map(named));
    outcome.says("compose.yaml", "has this project already");
    let errors = Vec::from_iter(batch.projects.iter().map(|(_, report)| report.has_errors()));
    assert_eq!(errors, [true, false, false, false]);
    assert_eq!(batch.projects[1].1.iter().count(), 0);
    let files = Vec::from_iter(batch.services.iter().map(|one| one.file.as_str()));
    assert_eq!(files, ["b.tf", "a-agent.tf"]);
}

#[test]
fn the_proxy_needs_an_address_if_a_container_keeps_its_ports() {
    let labels =
        "labels: {caddy: a.example.org, caddy.reverse_proxy: '{{upstreams 80}}'}\nuser: ${WHO}";
    let mut one = Move::new(&[("a/compose.yaml", &web(labels))]);
    one.host.keeps_web_ports = true;
    let (outcome, batch) = one.convert(&[running("a", &[("web", "")])]);
    outcome.has("of the member.\" } # The converter never changes");
    let names = Vec::from_iter(batch.required.iter().map(|one| one.name.as_str()));
    assert_eq!(names, ["proxy_address", "a_who"]);
}

#[test]
fn the_household_converts_without_its_shell() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/household");
    let files = ["blog/compose.yaml", "downloads/compose.yaml"]
        .map(|name| (name, fs::read_to_string(folder.join(name)).expect("a file")));
    let projects = [
        running(
            "blog",
            &[
                (
                    "wordpress",
                    "WORDPRESS_DB_HOST=db WORDPRESS_DB_NAME=wordpress WORDPRESS_DB_USER=wordpress WORDPRESS_DB_PASSWORD=secret-1",
                ),
                (
                    "db",
                    "MARIADB_DATABASE=wordpress MARIADB_USER=wordpress MARIADB_PASSWORD=secret-1 MARIADB_ROOT_PASSWORD=secret-2",
                ),
            ],
        ),
        running(
            "downloads",
            &[
                (
                    "vpn",
                    "VPN_SERVICE_PROVIDER=custom VPN_TYPE=wireguard WIREGUARD_ENDPOINT_IP=192.0.2.1 WIREGUARD_ENDPOINT_PORT=51820 WIREGUARD_PUBLIC_KEY=cHVibGlj WIREGUARD_PRIVATE_KEY=secret-3 WIREGUARD_ADDRESSES=10.9.0.2/32",
                ),
                (
                    "transmission",
                    "PUID=1000 PGID=1000 USER=admin PASS=secret-4",
                ),
            ],
        ),
    ];
    let (outcome, batch) =
        Move::new(&files.each_ref().map(|(name, text)| (*name, text.as_str()))).convert(&projects);
    outcome
        .lacks("secret-")
        .lacks("another value")
        .lacks("TF_VAR");
    assert_eq!((batch.services.len(), batch.required.len()), (4, 0));
}
