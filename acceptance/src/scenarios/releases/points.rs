//! Restores each kind of point that an earlier release has left of the stack `wiki`.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::Release;
use crate::lab::POOL;
use crate::observer::Observer;
use crate::scenario::Context;
use crate::workspace::Workspace;

pub(super) fn restore_each(
    context: &Context,
    workspace: &Workspace,
    observer: &Observer,
    release: &Release,
) -> Result<()> {
    let homelabctl = context.programs.homelabctl()?;
    let endpoint = crate::scenarios::endpoint(observer.socket());
    let ctl = |words: &[&str]| {
        let words = [words, &["--endpoint", &endpoint]].concat();
        workspace
            .start_program(&homelabctl, &words)?
            .wait()?
            .succeeded()
    };
    // After each restore the agents would make a new copy, and soon delete the recorded one.
    ctl(&["hold", "agent"])?;
    for agent in observer.workloads("agent")? {
        observer.stop(&agent.name)?;
    }
    let points: Vec<Value> = serde_json::from_value(release.json("points.json")?)?;
    // The copy comes last, because it takes the stack to another member, and a move deletes snapshots.
    for kind in ["upgrade", "rescue", "backup", "copy"] {
        let point = points.iter().find(|point| point["kind"] == kind);
        let id = point.and_then(|point| point["id"].as_str()).context(kind)?;
        ctl(&["restore", "wiki", id, "--stack", "--yes"])?;
        let db = observer.only_workload("db")?.name;
        for file in ["/data/point", "/files/point"] {
            let found = observer.read_file(&db, file)?;
            ensure!(found.trim() == kind, "{file} of the {kind} has {found:?}");
        }
    }
    Ok(())
}

/// A destroy keeps rescue volumes, so this deletes them as a person would.
pub(super) fn delete_rescue_volumes(observer: &Observer) -> Result<()> {
    let volumes = observer.list(&format!("/1.0/storage-pools/{POOL}/volumes/custom"))?;
    let paths = volumes.iter().filter_map(Value::as_str);
    paths
        .filter(|path| path.contains("/homelab.rescue.") && !path.contains("/snapshots/"))
        .try_for_each(|path| observer.remove(path))
}
