//! Runs the provider's own checks on a generated `homelab_app`, so that the user gets an error with a line of the input
//! instead of HCL that `tofu validate` refuses. As there, the values of variables are unknown.

use std::collections::BTreeMap;

use domain_spec::app::declared::{
    Declared, DeclaredCheck, DeclaredExec, DeclaredFile, DeclaredHealth, DeclaredImage,
    DeclaredLan, DeclaredMount, DeclaredNetworking, DeclaredService, DeclaredShare, DeclaredTcp,
    DeclaredTmpfs, DeclaredVolume, DeclaredWorkload,
};
use domain_spec::value::given::Given;
use domain_spec::value::issue::Step;

use crate::hcl::{Expr, Object};
use crate::report::{Location, Report};

/// Reports each issue at the origin of its attribute, or else at `location`.
pub(crate) fn app(body: &Object, location: &Location, report: &mut Report) {
    for issue in declared(Reader(body)).check() {
        report.error(
            origin(body, &issue.path).unwrap_or(location),
            format!("{}. {}", issue.summary, issue.detail),
        );
    }
}

/// Returns the origin of the innermost attribute on `path` that has one.
fn origin<'a>(object: &'a Object, path: &[Step]) -> Option<&'a Location> {
    let (first, rest) = path.split_first()?;
    let attribute = match first {
        Step::Attribute(name) => object.get(name)?,
        Step::Key(key) => object.get(key)?,
        Step::Index(_) => return None,
    };
    let inner = match &attribute.value {
        Expr::Object(inner) => origin(inner, rest),
        _ => None,
    };
    inner.or(attribute.origin.as_ref())
}

/// Reads the attributes that the converters write.
fn declared(app: Reader<'_>) -> Declared {
    Declared {
        name: app.text("name"),
        r#type: app.text("type"),
        replicas: app.text("replicas"),
        stack: app.text("stack"),
        aliases: app.texts("aliases"),
        networking: networking(app),
        image: app.object("image", |image| DeclaredImage {
            reference: image.text("reference"),
            server: image.text("server"),
            protocol: image.text("protocol"),
            alias: image.text("alias"),
            fingerprint: image.text("fingerprint"),
            ..DeclaredImage::default()
        }),
        workload: app.object("workload", workload),
        health: app.object("health", health),
        service: app.object("service", |service| DeclaredService {
            ports: service.texts("ports"),
            address: service.text("address"),
            drain: Given::Absent,
        }),
        volumes: app.objects("volumes", |volume| DeclaredVolume {
            path: volume.text("path"),
            from_stack: volume.text("from_stack"),
            subpath: volume.text("subpath"),
            read_only: volume.flag("read_only"),
            ..DeclaredVolume::default()
        }),
        mounts: app.objects("mounts", mount),
        files: app.objects("files", |file| DeclaredFile {
            content: file.text("content"),
            content_base64: file.text("content_base64"),
            secret: file.text("secret"),
            mode: file.text("mode"),
            owner: file.text("owner"),
            reload: Given::Absent,
            write_once: file.flag("write_once"),
        }),
        secrets: app.object("secrets_wo", |secrets| {
            secrets.map(text).into_keys().collect()
        }),
        secrets_version: app.text("secrets_wo_version").map(|_| 1),
        ..Declared::default()
    }
}

fn networking(app: Reader<'_>) -> DeclaredNetworking {
    DeclaredNetworking {
        private_networks: app.texts("private_networks"),
        private_aliases: app.object("private_aliases", |all| all.map(texts)),
        lan: app.object("lan", |lan| DeclaredLan {
            address: lan.text("address"),
            gateway: lan.text("gateway"),
            dns: lan.texts("dns"),
            network: Given::Absent,
            ipv6_address: lan.text("ipv6_address"),
            mac: lan.text("mac"),
            parent: lan.text("parent"),
            ports: lan.texts("ports"),
        }),
        network_of: app.text("network_of"),
    }
}

fn mount(mount: Reader<'_>) -> DeclaredMount {
    let share = |protocol, folder| {
        mount.object(protocol, |share| DeclaredShare {
            server: share.text("server"),
            folder: share.text(folder),
            version: share.text("version"),
            username: share.text("username"),
            password_secret: share.text("password_secret"),
            domain: share.text("domain"),
            server_inodes: share.flag("server_inodes"),
        })
    };
    DeclaredMount {
        source: mount.text("source"),
        nfs: share("nfs", "export"),
        smb: share("smb", "share"),
        path: mount.text("path"),
        owner: mount.text("owner"),
        read_only: mount.flag("read_only"),
        ..DeclaredMount::default()
    }
}

fn workload(workload: Reader<'_>) -> DeclaredWorkload {
    DeclaredWorkload {
        devices_everywhere: workload.texts("devices_everywhere"),
        kind: workload.text("kind"),
        config: workload.object("config", |config| config.map(text)),
        devices: workload.objects("devices", |device| device.map(text)),
        profiles: workload.texts("profiles"),
        environment: workload.object("environment", |environment| environment.map(text)),
        entrypoint: workload.texts("entrypoint"),
        command: workload.texts("command"),
        user: workload.text("user"),
        working_dir: workload.text("working_dir"),
        stop_signal: workload.text("stop_signal"),
        init: workload.flag("init"),
        hostname: workload.text("hostname"),
        logs: Given::Absent,
        stop_grace_period: workload.text("stop_grace_period"),
        shm_size: workload.text("shm_size"),
        tmpfs: workload.objects("tmpfs", |tmpfs| DeclaredTmpfs {
            size: tmpfs.text("size"),
        }),
    }
}

fn health(health: Reader<'_>) -> DeclaredHealth {
    DeclaredHealth {
        check: health.object("check", |check| DeclaredCheck {
            running: check.object("running", |_| ()),
            exec: check.object("exec", |exec| DeclaredExec {
                command: exec.texts("command"),
                timeout: exec.text("timeout"),
            }),
            image: check.object("image", |_| ()),
            tcp: check.object("tcp", |tcp| DeclaredTcp {
                port: tcp.read("port", |port| match port {
                    Expr::Number(port) => Given::Known(*port),
                    _ => Given::Unknown,
                }),
            }),
            ..DeclaredCheck::default()
        }),
        healthy_deadline: health.text("healthy_deadline"),
        interval: health.text("interval"),
        ..DeclaredHealth::default()
    }
}

#[derive(Clone, Copy)]
struct Reader<'a>(&'a Object);

impl Reader<'_> {
    fn read<T>(self, key: &str, read: impl FnOnce(&Expr) -> Given<T>) -> Given<T> {
        self.0
            .get(key)
            .map_or(Given::Absent, |attribute| read(&attribute.value))
    }

    fn text(self, key: &str) -> Given<String> {
        self.read(key, text)
    }

    fn flag(self, key: &str) -> Given<bool> {
        self.text(key).map(|text| text == "true")
    }

    fn texts(self, key: &str) -> Given<Vec<Given<String>>> {
        self.read(key, texts)
    }

    fn object<T>(self, key: &str, read: impl FnOnce(Reader<'_>) -> T) -> Given<T> {
        self.read(key, |value| object(value).map(read))
    }

    fn objects<T>(
        self,
        key: &str,
        read: impl Fn(Reader<'_>) -> T,
    ) -> Given<BTreeMap<String, Given<T>>> {
        self.object(key, |all| all.map(|value| object(value).map(&read)))
    }

    fn map<T>(self, read: impl Fn(&Expr) -> T) -> BTreeMap<String, T> {
        self.0
            .iter()
            .filter_map(|one| Some((text(&one.key).known()?.clone(), read(&one.value))))
            .collect()
    }
}

fn text(value: &Expr) -> Given<String> {
    match value {
        Expr::String(text) => Given::Known(text.clone()),
        Expr::Number(number) => Given::Known(number.to_string()),
        Expr::Bool(flag) => Given::Known(flag.to_string()),
        _ => Given::Unknown,
    }
}

fn texts(value: &Expr) -> Given<Vec<Given<String>>> {
    match value {
        Expr::List(items) => Given::Known(items.iter().map(text).collect()),
        _ => Given::Unknown,
    }
}

fn object(value: &Expr) -> Given<Reader<'_>> {
    match value {
        Expr::Object(object) => Given::Known(Reader(object)),
        _ => Given::Unknown,
    }
}
