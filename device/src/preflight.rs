//! Finds all that would fail after the old containers have stopped, and prepares the images, volumes and the network.

use std::collections::BTreeMap;
use std::env::consts::ARCH;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::{fs, io};

use domain_devices::image::{ImageInfo, ImageName};
use domain_devices::pass::{self, Observed, State, Step};
use domain_devices::spec::{AppSpec, Claim};
use domain_devices::volumes::{self, Volume};
use domain_spec::service::Transport;

use crate::podman::Podman;

/// The volumes of each container that the steps create.
pub(crate) type Prepared<'a> = BTreeMap<&'a str, Vec<Volume>>;

/// The ID of each image that was pulled, by its name.
pub(crate) type Pulled = BTreeMap<String, String>;

pub(crate) async fn run<'a>(
    podman: &Podman,
    app: &str,
    spec: &AppSpec,
    steps: &[Step<'a>],
    observed: &[Observed],
    pulled: &mut Pulled,
) -> Result<Prepared<'a>, String> {
    let ports = pass::new_ports(app, spec, observed);
    let mut problems = Vec::from_iter(ports.iter().filter_map(|port| bind(port).err()));
    let mut prepared = Prepared::new();
    for step in steps {
        let Step::Create(name, container) = *step else {
            continue;
        };
        for mount in container.mounts.values() {
            problems.extend(
                fs::metadata(&mount.source)
                    .err()
                    .map(|error| format!("the mount {}: {error}", mount.source)),
            );
        }
        let image = pull(podman, &container.image, observed, pulled)
            .await
            .map_err(|error| problems.push(error));
        let volumes = volumes::of_container(app, spec, name, &image.unwrap_or_default());
        problems.extend(container.unwritable_file(&volumes).map(|path| {
            format!("the file {path:?} lies in a read-only mount. Choose another path")
        }));
        prepared.insert(name, volumes);
    }
    if !problems.is_empty() {
        return Err(problems.join("; "));
    }
    for (name, volumes) in &mut prepared {
        let old = observed.iter().find(|one| one.name == *name);
        let mut pointers = Vec::new();
        for volume in volumes.iter_mut() {
            let undeclared = volumes::undeclared_name(app, name, &volume.path);
            let data = podman.ensure_volume(volume, old, &undeclared).await?;
            pointers.extend(volume.redirect(data));
        }
        volumes.extend(pointers);
    }
    podman.create_network(app).await?;
    podman.sync_storage().await?;
    Ok(prepared)
}

async fn pull(
    podman: &Podman,
    name: &ImageName,
    observed: &[Observed],
    pulled: &mut Pulled,
) -> Result<ImageInfo, String> {
    let has_pulled = podman.pull(name).await?;
    let image = podman.image(name).await?;
    pulled.extend(has_pulled.then(|| (name.name.clone(), image.id.clone())));
    let emulators = fs::read_dir("/proc/sys/fs/binfmt_misc")
        .into_iter()
        .flatten()
        .flatten();
    let emulators =
        Vec::from_iter(emulators.filter_map(|entry| entry.file_name().into_string().ok()));
    // Some images name the wrong processor.
    let runs_already = observed
        .iter()
        .any(|one| one.image_id == image.id && one.state == State::Running);
    if runs_already || image.runs_on(ARCH, &emulators) {
        return Ok(image);
    }
    Err(format!(
        "the image {} is for the processor {}, and the device has {ARCH}. Choose another image or tag",
        name.name, image.architecture
    ))
}

fn bind(claim: &Claim) -> Result<(), String> {
    let bound = match *claim {
        Claim::Port(port, Transport::Tcp) => {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).map(drop)
        }
        Claim::Port(port, Transport::Udp) => {
            UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port)).map(drop)
        }
        Claim::Name(_) => Ok(()),
    };
    bound.map_err(|error| match error.kind() {
        io::ErrorKind::PermissionDenied => {
            format!("only root may open {claim}. Choose a port from 1024 on, or lower net.ipv4.ip_unprivileged_port_start")
        }
        _ => format!("{claim} is not free: {error}"),
    })
}
