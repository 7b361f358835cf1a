//! Tests a repository on a NAS, which serves the same folder over NFS and SMB.

use anyhow::{Context as _, Result, ensure};

use super::{Home, PASSWORD, declaration, up};
use crate::scenario::Context;

const NFS: &str = r#"nfs = { server = "nas.lan", export = "/srv/nas/scans/backups" }"#;
const SMB: &str = r#"smb = { server = "nas.lan", share = "scans/backups", username = "scan", password_secret = "NAS" }"#;
const FOLDER: &str = "/srv/nas/scans/backups";

fn hcl(share: &str) -> String {
    let password = serde_json::json!(PASSWORD);
    let backup = format!(
        r#"backup = {{
    {share}
    repository         = "my lab"
    every              = "1d"
    keep               = {{ last = 1 }}
    secrets_wo         = {{ RESTIC_PASSWORD = "of-the-backups", NAS = {password} }}
    secrets_wo_version = 1
  }}
  volumes"#
    );
    declaration(None).replace("volumes", &backup)
}

pub(super) fn run(context: &Context) -> Result<()> {
    let (home, _mirror) = up(context)?;
    home.site.deploy(&declaration(None))?;
    home.back_up(NFS, "first").context("over NFS")?;
    home.lose_repository().context("without the repository")?;
    home.site.ctl("restore scans --test")?;

    home.back_up(SMB, "second").context("over SMB")?;
    home.in_app("rm /data/note")?;
    home.site.ctl("restore scans --yes")?;
    home.in_app("grep second /data/note")?;
    let leaks = home.shell("grep -rl battery /var/log/incus; true")?;
    ensure!(leaks.is_empty(), "the password is in {leaks}");
    Ok(())
}

impl Home {
    /// Makes a backup to `share`, and reads `note` from it.
    fn back_up(&self, share: &str, note: &str) -> Result<()> {
        self.in_app(&format!("echo {note} >/data/note"))?;
        self.site.deploy(&hcl(share))?;
        let made = self.site.ctl_json("backup scans")?;
        let id = made["id"]
            .as_str()
            .with_context(|| format!("no id in {made}"))?;
        let read = self.site.ctl(&format!("files scans {id} /data/note"))?;
        ensure!(read.contains(note), "the backup has {read}");
        let kept = self.shell(&format!("ls '{FOLDER}/my lab/snapshots'"))?;
        ensure!(
            kept.lines().count() == 1 && kept.starts_with(id),
            "the NAS has {kept}"
        );
        self.site.ctl("status").map(drop)
    }

    fn fails(&self, line: &str, cause: &str) -> Result<()> {
        let (has_succeeded, printed) = self.site.try_ctl(line)?;
        let words = Vec::from_iter(printed.split_whitespace()).join(" ");
        ensure!(!has_succeeded && words.contains(cause), "{line}: {printed}");
        Ok(())
    }

    fn lose_repository(&self) -> Result<()> {
        self.shell(&format!("mv '{FOLDER}/my lab' /root/away"))?;
        self.fails("backup scans", "does not exist any more")?;
        self.shell("/root/nas cut")?;
        self.fails("backup scans", "nas.lan doesn't answer")?;
        self.fails("status", "nas.lan doesn't answer")?;
        let left = self.shell(&format!(
            "ls {FOLDER}; incus list homelab-restic -c n -f csv; ls /run/homelab-shares"
        ))?;
        ensure!(left.is_empty(), "the failed backups have left {left}");
        self.shell(&format!("/root/nas mend; mv /root/away '{FOLDER}/my lab'"))
            .map(drop)
    }
}
