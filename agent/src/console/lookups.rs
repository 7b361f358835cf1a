//! What the pages show besides the agent's status. The gate reads it in the background, and only while it gets requests.

use core::time::Duration;
use std::cell::{Cell, RefCell};
use std::net::Ipv4Addr;
use std::rc::Rc;

use reconcile::image::newer::{self, Newer};
use reconcile::{console, store};
use status::AgentStatus;
use status::model::NewerImage;
use tokio::task::spawn_local;
use tokio::time::Instant;

use super::gate::Gate;

const ADDRESS_INTERVAL: Duration = Duration::from_secs(10 * 60);
const IMAGE_INTERVAL: Duration = Duration::from_secs(6 * 60 * 60);
/// The same after an image server has failed.
const IMAGE_RETRY: Duration = Duration::from_secs(30 * 60);

#[derive(Default)]
pub(super) struct Lookups {
    pub(super) addresses: RefCell<Vec<(String, Ipv4Addr)>>,
    addresses_due: Cell<Option<Instant>>,
    /// Each with the digest that its app had.
    images: RefCell<Vec<(Option<String>, NewerImage)>>,
    images_due: Cell<Option<Instant>>,
}

/// Whether the time has come. If so, sets the next one.
fn take_turn(due: &Cell<Option<Instant>>, interval: Duration) -> bool {
    let is_due = due.get().is_none_or(|due| due <= Instant::now());
    if is_due {
        due.set(Some(Instant::now() + interval));
    }
    is_due
}

impl Gate {
    /// Returns the last status with the known newer images, and starts the lookups that are due.
    pub(super) fn status(self: &Rc<Self>) -> AgentStatus {
        if take_turn(&self.lookups.addresses_due, ADDRESS_INTERVAL) {
            spawn_local(Rc::clone(self).look_up_addresses());
        }
        if take_turn(&self.lookups.images_due, IMAGE_RETRY) {
            spawn_local(Rc::clone(self).look_up_images());
        }
        let mut status = self.feed.borrow().status.clone();
        let apps = status.fleet.iter().flat_map(|fleet| &fleet.apps);
        let mut images = self.lookups.images.borrow().clone();
        // An upgrade outdates the answer.
        images.retain(|(digest, newer)| {
            apps.clone()
                .any(|app| app.name == newer.app && app.image_digest == *digest)
        });
        status.newer_images = images.into_iter().map(|(_, newer)| newer).collect();
        status.hosts = None;
        status
    }

    async fn look_up_addresses(self: Rc<Self>) {
        if let Ok(addresses) = console::addresses(&self.cluster).await {
            self.lookups.addresses.replace(addresses);
        }
    }

    async fn look_up_images(self: Rc<Self>) -> Option<()> {
        let fleet = store::read_fleet(&self.cluster).await.ok()?;
        let answers = newer::of_apps(&self.cluster, &fleet).await;
        if answers.iter().all(|(_, answer)| answer.is_ok()) {
            self.lookups
                .images_due
                .set(Some(Instant::now() + IMAGE_INTERVAL));
        }
        let found = answers.into_iter().filter_map(|(spec, answer)| {
            let Newer {
                has_moved,
                higher_tags,
            } = answer.ok().filter(|one| *one != Newer::default())?;
            let newer = NewerImage {
                app: spec.name.clone(),
                has_moved,
                minor: higher_tags.minor,
                major: higher_tags.major,
            };
            Some((spec.image.digest.clone(), newer))
        });
        self.lookups.images.replace(found.collect());
        Some(())
    }
}
