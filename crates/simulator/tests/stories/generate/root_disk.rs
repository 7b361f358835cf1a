//! Adapts a story to a `db` that keeps its root disk.

use super::Generator;
use crate::story::{App, Command, Cue, Event};

impl Generator {
    /// Such an app tracks no image, a change creates no instance, and its copies are instances.
    pub(super) fn aim_at_root_disk(&mut self) {
        for (cue, event) in &mut self.events {
            if let Event::Command(Command::Push(App::Db, image)) = *event {
                *event = Event::Command(Command::Apply(App::Db, image));
            }
            match cue {
                Cue::Change(text, _) if text.starts_with("homelab.") => {
                    *text = text.replace('.', "-")
                }
                Cue::Change(text, _) if text.starts_with("POST") && self.focus == App::Db => {
                    *text = "previous-settings".to_owned()
                }
                _ => {}
            }
        }
    }
}
