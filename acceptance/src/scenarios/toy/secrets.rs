//! Tests ephemeral and write-only values, and encrypted state and plan files.

use std::collections::BTreeSet;
use std::fs;
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

use super::ToyFixture;
use crate::workspace::{Run, RunningCommand};

/// The ephemeral keys that were open while a command ran, and whether any was renewed.
#[derive(Default)]
struct Keys {
    seen: BTreeSet<String>,
    renewed: bool,
}

impl Keys {
    /// Polls the files of the open keys until the command exits.
    fn watch(&mut self, room: &ToyFixture, command: &RunningCommand) -> Result<()> {
        while crate::process::is_alive(command.pid()) {
            for name in room.names()?.iter().filter(|name| name.starts_with('.')) {
                // The provider may close the key and delete its file at any moment.
                let text = fs::read_to_string(room.boxes.join(name)).unwrap_or_default();
                if let Some((key, rest)) = text.split_once('\n') {
                    self.seen.insert(key.to_owned());
                    self.renewed |= rest.contains("renewed");
                }
            }
            thread::sleep(Duration::from_millis(5));
        }
        Ok(())
    }
}

pub(super) fn stored_nowhere(mut room: ToyFixture) -> Result<()> {
    let configuration = |version: u32| {
        let folder = room.boxes.display();
        format!(
            r#"
provider "toy" {{
  folder = "{folder}"
  way    = "100ms"
}}
ephemeral "toy_key" "front" {{ lasts = "1s" }}
resource "toy_box" "safe" {{
  name        = "safe"
  note        = "plain-to-see"
  key         = ephemeral.toy_key.front.value
  key_version = {version}
  work_time   = "1500ms"
}}
"#
        )
    };
    let texts = [configuration(1), configuration(2)];
    let trace = room.workspace.folder().join("trace.log");
    room.workspace.set("TF_LOG", "trace");
    room.workspace
        .set("TF_LOG_PATH", &trace.display().to_string());

    let mut keys = Keys::default();
    room.workspace.main(&texts[0])?;
    let planning = room.workspace.start(&["plan", "-no-color", "-out=plan"])?;
    keys.watch(&room, &planning)?;
    planning.wait()?.succeeded()?;
    ensure!(!keys.seen.is_empty(), "the plan opened no key");
    let shown = room.workspace.run(&["show", "-json", "plan"])?;
    let applying = room.workspace.start(&["apply", "-no-color", "plan"])?;
    keys.watch(&room, &applying)?;
    applying.wait()?.succeeded()?;
    ensure!(keys.renewed, "no key was renewed during the apply");
    room.expect_boxes(&["safe"])
        .context("a key was not closed")?;

    let lock = room.read_box("safe")?["lock"].take();
    let first = lock.as_str().context("the safe has no lock")?.to_owned();
    ensure!(
        keys.seen.contains(&first),
        "the safe's lock matches no key that was opened"
    );
    ensure!(room.workspace.attributes("toy_box.safe")?["locked"] == true);
    nowhere_in_files(&room, &keys, &shown)?;

    // The provider applies a new write-only key only when `key_version` changes, so this plan is empty.
    room.workspace.expect_empty_plan()?;
    room.workspace.deploy(&texts[1])?;
    ensure!(
        room.read_box("safe")?["lock"] != first,
        "the lock is the old one"
    );
    room.workspace.expect_empty_plan().map(drop)
}

/// Checks that no key is in the plan, the state, the private state or the log.
fn nowhere_in_files(room: &ToyFixture, keys: &Keys, shown: &Run) -> Result<()> {
    let folder = room.workspace.folder();
    let shown = shown.output.clone().into_bytes();
    // The private state is stored as base64, which would hide a key from a plain search.
    let private = room.stored_object("toy_box", "safe")?["private"].take();
    let private = BASE64_STANDARD.decode(private.as_str().unwrap_or_default())?;
    let texts = [
        ("the plan as JSON", "plain-to-see", shown),
        (
            "the plan",
            "plain-to-see",
            room.workspace.plan_file()?.into_bytes(),
        ),
        (
            "the state",
            "plain-to-see",
            fs::read(folder.join("terraform.tfstate"))?,
        ),
        ("the private state", "made", private),
        (
            "the log",
            "terraform-provider-toy",
            fs::read(folder.join("trace.log"))?,
        ),
    ];
    for (what, word, text) in texts {
        let has = |word: &str| contains_word(&text, word);
        ensure!(
            has(word),
            "{what} lacks {word:?}, so searching it for keys proves nothing"
        );
        for key in &keys.seen {
            ensure!(!has(key), "a key is in {what}");
        }
    }
    Ok(())
}

pub(super) fn encrypted(mut room: ToyFixture) -> Result<()> {
    let markers = ["marker-in-a-note", "marker-in-a-label", "marker-in-a-set"];
    let boxes = r#"
resource "toy_box" "a" {
  name   = "a"
  note   = "marker-in-a-note"
  labels = { label = "marker-in-a-label" }
  owners = ["marker-in-a-set"]
}
"#;
    room.main(boxes)?;
    room.workspace.write(
        "encryption.tf",
        r#"
variable "passphrase" { type = string }
terraform {
  encryption {
    key_provider "pbkdf2" "key" {
      passphrase = var.passphrase
      # The allowed minimum, because every command derives the key again.
      iterations = 200000
    }
    method "aes_gcm" "method" { keys = key_provider.pbkdf2.key }
    state {
      method   = method.aes_gcm.method
      enforced = true
    }
    plan {
      method   = method.aes_gcm.method
      enforced = true
    }
  }
}
"#,
    )?;
    room.workspace
        .set("TF_VAR_passphrase", "correct horse battery staple");
    room.workspace.expect_changes()?;
    let applied = room
        .workspace
        .run(&["apply", "-no-color", "-input=false", "plan"])?;
    applied.succeeded()?;
    ensure!(
        room.read_box("a")?["note"] == markers[0],
        "nothing was applied"
    );

    let folder = room.workspace.folder();
    for file in ["plan", "terraform.tfstate"] {
        let content = fs::read(folder.join(file))?;
        let words = markers.iter().chain(&["toy_box", "passphrase", "battery"]);
        for word in words {
            ensure!(!contains_word(&content, word), "{file} has {word}");
        }
        let json: serde_json::Value = serde_json::from_slice(&content)
            .with_context(|| format!("parsing {file} as encrypted JSON"))?;
        ensure!(
            json["encrypted_data"].is_string(),
            "{file} is not encrypted"
        );
    }
    room.workspace.expect_empty_plan()?;
    room.workspace
        .set("TF_VAR_passphrase", "some other horse and staple");
    room.workspace.plan_fails_with("decrypt").map(drop)
}

fn contains_word(bytes: &[u8], word: &str) -> bool {
    bytes
        .windows(word.len())
        .any(|window| window == word.as_bytes())
}
