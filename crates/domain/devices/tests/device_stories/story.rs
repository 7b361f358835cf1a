//! The events of a story, and their generator.

use fastrand::Rng;

pub(crate) const DEVICES: [&str; 2] = ["garage", "shed"];
pub(crate) const ROLES: [&str; 2] = ["display", "spare"];
pub(crate) const APPS: [&str; 3] = ["notes", "diary", "clock"];

pub(crate) type Name = &'static str;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Event {
    /// Declares an app with a newer image, on a device or a role.
    Declare {
        app: Name,
        on: Name,
    },
    Upgrade(Name),
    Remove(Name),
    Rename {
        from: Name,
        to: Name,
    },
    Label {
        device: Name,
        role: Name,
    },
    /// Gives a resource another address, so that the next apply creates and destroys it in any order.
    Replace(Name),
    /// The seed chooses the order of the changes. The apply is interrupted after `limit` of them.
    Apply {
        seed: u64,
        limit: usize,
    },
    Reboot(Name),
    Link {
        device: Name,
        is_up: bool,
    },
    BackUp,
    /// Restores one of the backups. The first one is an empty server.
    Restore(usize),
}

pub(crate) fn generate(seed: u64) -> Vec<Event> {
    let mut rng = Rng::with_seed(seed);
    let event = |_| {
        let [app, to, device, role] =
            [&APPS[..], &APPS, &DEVICES, &ROLES].map(|names| names[rng.usize(..names.len())]);
        match rng.u8(..26) {
            0..3 => Event::Declare {
                app,
                on: if rng.bool() { device } else { role },
            },
            3..6 => Event::Upgrade(app),
            6 => Event::Remove(app),
            7 => Event::Rename { from: app, to },
            8 => Event::Label { device, role },
            9 => Event::Replace(if rng.bool() { app } else { device }),
            10..12 => Event::Reboot(device),
            12..14 => Event::Link {
                device,
                is_up: rng.u8(..3) > 0,
            },
            14..16 => Event::BackUp,
            16..18 => Event::Restore(rng.usize(..12)),
            18 => Event::Apply {
                seed: rng.u64(..100),
                limit: rng.usize(1..3),
            },
            _ => Event::Apply {
                seed: rng.u64(..100),
                limit: 99,
            },
        }
    };
    (0..50).map(event).collect()
}
