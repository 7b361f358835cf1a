//! Decides the steps of `homelabctl evacuate`. The command uses the same steps as an apply of a member that declares
//! only its `state`.

use std::collections::BTreeMap;

use domain_fleet::member::os::OsSettings;
use domain_fleet::member::{MemberSpec, Role, State};
use domain_fleet::store::Fleet;

use super::drift;
use super::observation::{Cluster, Member, Status};
use super::step::Step;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Execute the step with this spec, then observe again.
    Do(Box<MemberSpec>, Step),
    /// Incus is evacuating or restoring the member.
    Wait,
    /// The member has the wanted state.
    Done,
}

/// Chooses the next step that brings the member `name` to `state`. Fails with one message for each failed precondition.
pub fn next(
    name: &str,
    state: State,
    cluster: Option<&Cluster>,
    fleet: &Fleet,
) -> Result<Next, Vec<String>> {
    let member = find(name, cluster).map_err(|reason| vec![reason])?;
    let reasons = [
        check_declaration(name, state, fleet),
        check_old_workloads(name, fleet),
        check_status(member, state),
    ];
    let reasons = Vec::from_iter(reasons.into_iter().filter_map(Result::err));
    if !reasons.is_empty() {
        return Err(reasons);
    }
    if matches!(member.status, Status::Evacuating | Status::Restoring) {
        return Ok(Next::Wait);
    }
    let Some(step) = drift::step_to_state(state, member) else {
        return Ok(Next::Done);
    };
    let unreadable = || vec![format!("the address of member {name} can't be read")];
    let spec = MemberSpec {
        name: name.to_owned(),
        address: member.address.clone().ok_or_else(unreadable)?,
        role: Role::Join,
        server_fingerprint: None,
        groups: None,
        config: BTreeMap::new(),
        failure_domain: None,
        state: Some(state),
        storage: None,
        metrics_certificate: None,
        os: OsSettings::default(),
    };
    Ok(Next::Do(Box::new(spec), step))
}

fn find<'a>(name: &str, cluster: Option<&'a Cluster>) -> Result<&'a Member, String> {
    let cluster = cluster.ok_or(
        "this server is in no cluster, so it has no member to evacuate. `homelabctl shutdown` stops all apps",
    )?;
    cluster.member(name).ok_or_else(|| {
        let names = Vec::from_iter(cluster.members.iter().map(|one| one.name.as_str()));
        format!(
            "the cluster has no member {name:?}. Its members are: {}",
            names.join(", ")
        )
    })
}

/// Fails if `state` contradicts the member's declared `state`. The next apply would undo the change, even in the middle
/// of maintenance.
fn check_declaration(name: &str, state: State, fleet: &Fleet) -> Result<(), String> {
    let entry = fleet.members.get(name);
    let Some(entry) = entry.filter(|entry| entry.deleted.is_none()) else {
        return Ok(());
    };
    let Some(document) = &entry.spec else {
        return Err(format!(
            "the declaration of member {name} can't be read. Use the release that has written it"
        ));
    };
    match document.state {
        Some(declared) if declared != state => Err(format!(
            "member {name} is declared with `state = \"{}\"`, so the next apply would undo this. Apply `state = \"{}\"` instead. To use this command, remove `state`, and apply",
            declared.as_str(),
            state.as_str()
        )),
        _ => Ok(()),
    }
}

/// Fails if the member still has workloads that a failover has replaced. When Incus restores an evacuated member, it
/// starts the instances again, including the replaced ones.
fn check_old_workloads(name: &str, fleet: &Fleet) -> Result<(), String> {
    let mut records = fleet.data.iter();
    match records.find(|(_, (_, record))| record.stale.iter().any(|stale| stale.member == name)) {
        Some((unit, _)) => Err(format!(
            "member {name} still has the workloads of {unit} from before the failover, and Incus could start them again. The agent deletes them while the member is on. Try again when `homelabctl status` no longer shows them"
        )),
        None => Ok(()),
    }
}

fn check_status(member: &Member, state: State) -> Result<(), String> {
    let name = &member.name;
    match member.status {
        // Incus lists a member as evacuated even while it is off.
        Status::Evacuated if state == State::Evacuated => Ok(()),
        Status::Blocked => Err(format!(
            "member {name} runs an older Incus than another member. Upgrade Incus there first"
        )),
        status if matches!(status, Status::Offline | Status::Other) || member.server.is_none() => {
            Err(format!("member {name} doesn't answer. Start it first"))
        }
        _ => Ok(()),
    }
}
