//! Routes requests to handlers. An unknown request gets a 404 and is logged to stderr, so that a gap in the simulator
//! isn't mistaken for the behaviour of Incus.

use std::sync::Arc;

use super::answer::{Answer, ApiError, HandlerResult};
use super::call::Call;
use super::instance::{self, change, inside, power, requested_key};
use super::member::{self, service};
use super::storage::root;
use super::storage::{snapshot, space};
use super::{
    Incus, cluster, forward, image, network, operation, pool, profile, project, storage, trust,
};

pub(super) async fn answer(incus: &Arc<Incus>, call: &Call) -> Answer {
    let told = if call.is_unsupported() {
        Err(unknown(call))
    } else {
        dispatch(incus, call).await
    };
    told.unwrap_or_else(|refusal| refusal.answer())
}

fn unknown(call: &Call) -> ApiError {
    eprintln!("simulator: no route for {call}");
    no_route()
}

pub(super) fn no_route() -> ApiError {
    ApiError::new(404, "not found")
}

async fn dispatch(incus: &Arc<Incus>, call: &Call) -> HandlerResult {
    let path: Vec<&str> = call.path.iter().map(String::as_str).collect();
    let (family, below) = match path.as_slice() {
        ["1.0", "resources"] if incus.state().members.iter().any(|one| one.has_gpu) => {
            let has_gpu = incus
                .state()
                .member(call.target().unwrap_or_default())
                .is_some_and(|one| one.has_gpu);
            let cards = has_gpu.then(|| [serde_json::json!({ "vendor_id": "8086" })]);
            return Ok(Answer::sync(
                &serde_json::json!({ "gpu": { "cards": cards } }),
            ));
        }
        // The simulated members don't run IncusOS, and have no warnings, processors or memory.
        ["os", ..] | ["1.0", "warnings" | "metrics" | "resources"] => return Err(no_route()),
        ["1.0", family, below @ ..] => (*family, below),
        ["1.0"] => ("", [].as_slice()),
        [""] => return Ok(Answer::sync(&["/1.0"])),
        _ => return Err(unknown(call)),
    };
    // Only `/1.0` itself works without the database.
    if !family.is_empty() {
        member::database(incus, call.asked.as_deref()).await?;
    }
    match family {
        "" => match call.method.as_str() {
            "GET" => cluster::server(incus, call).map(Answer::with_date),
            "PATCH" => cluster::configure(incus, call),
            _ => Err(unknown(call)),
        },
        "instances" => instances(incus, call, below).await,
        "profiles" => profiles(incus, call, below).await,
        "projects" => projects(incus, call, below).await,
        "images" => images(incus, call, below),
        "operations" => operations(incus, call, below).await,
        "storage-pools" => pools(incus, call, below).await,
        "cluster" => members(incus, call, below),
        "certificates" => match (call.method.as_str(), below) {
            ("GET", []) => trust::list(incus, call),
            ("POST", []) => trust::create(incus, call),
            ("DELETE", [fingerprint]) => trust::delete(incus, fingerprint),
            _ => Err(unknown(call)),
        },
        "networks" => networks(incus, call, below).await,
        "network-acls" => match (call.method.as_str(), below) {
            ("POST", []) => network::create_acl(incus, call),
            ("DELETE", [name]) => network::delete_acl(incus, name),
            _ => Err(unknown(call)),
        },
        _ => Err(unknown(call)),
    }
}

async fn instances(incus: &Arc<Incus>, call: &Call, path: &[&str]) -> HandlerResult {
    let of = requested_key(call, path.first().unwrap_or(&""));
    if call.method == "POST"
        && path.len() == 1
        && let Some(answer) = change::take_off_offline_member(incus, &of, call)
    {
        return answer;
    }
    instance::reach(incus, &of).await?;
    match (call.method.as_str(), path) {
        ("GET", []) => instance::list(incus, call).await,
        ("POST", []) => instance::create::create(incus, call).await,
        ("GET", [_]) => instance::get(incus, &of),
        ("PATCH", [_]) => change::patch(incus, &of, call).await,
        ("PUT", [_]) => change::put(incus, &of, call),
        ("POST", [_]) => change::post(incus, &of, call),
        ("DELETE", [_]) => change::delete(incus, &of),
        ("GET", [_, "state"]) => instance::state(incus, &of),
        ("PUT", [_, "state"]) => power::set(incus, &of, call),
        ("POST", [_, "exec"]) => inside::exec(incus, &of, call),
        ("GET", [_, "snapshots"]) => root::snapshot::list(incus, &of),
        ("POST", [_, "snapshots"]) => root::snapshot::create(incus, &of, call),
        ("GET", [_, "snapshots", name]) => root::snapshot::get(incus, &of, name),
        ("DELETE", [_, "snapshots", name]) => root::snapshot::delete(incus, &of, name),
        ("POST", [_, "backups"]) => root::archive::create(incus, &of),
        ("GET", [_, "backups", _, "export"]) => root::archive::export(incus, &of),
        ("GET", [_, "console"]) => inside::console(incus, &of),
        ("GET", [_, "logs", "exec-output", file]) => inside::output(incus, &of, file),
        ("DELETE", [_, "logs", "exec-output", file]) => inside::delete_output(incus, &of, file),
        ("GET", [_, "logs", file]) => inside::log(incus, &of, file),
        ("GET" | "HEAD", [_, "files"]) => inside::file(incus, &of, call),
        ("GET", [_, "sftp"]) => instance::sftp::connect(incus, &of),
        ("POST", [_, "files"]) => inside::write_file(incus, &of, call),
        ("DELETE", [_, "files"]) => inside::delete_file(incus, &of, call),
        _ => Err(unknown(call)),
    }
}

async fn profiles(incus: &Incus, call: &Call, path: &[&str]) -> HandlerResult {
    match (call.method.as_str(), path) {
        ("GET", []) => profile::list(incus, call),
        ("POST", []) => profile::create(incus, call).await,
        ("GET", [name]) => profile::get(incus, call, name),
        ("PATCH", [name]) => profile::patch(incus, call, name).await,
        ("PUT", [name]) => profile::put(incus, call, name).await,
        ("DELETE", [name]) => profile::delete(incus, call, name).await,
        _ => Err(unknown(call)),
    }
}

async fn projects(incus: &Incus, call: &Call, path: &[&str]) -> HandlerResult {
    match (call.method.as_str(), path) {
        ("GET", []) => project::list(incus, call),
        ("POST", []) => project::create(incus, call).await,
        ("GET", [name]) => project::get(incus, name),
        ("DELETE", [name]) => project::delete(incus, name),
        _ => Err(unknown(call)),
    }
}

fn images(incus: &Arc<Incus>, call: &Call, path: &[&str]) -> HandlerResult {
    match (call.method.as_str(), path) {
        ("GET", []) => image::list(incus, call),
        ("POST", []) if call.header("content-type") != "application/json" => {
            image::upload(incus, call)
        }
        ("GET", ["aliases"]) => image::aliases(incus, call),
        ("POST", ["aliases"]) => image::create_alias(incus, call),
        // An alias name may contain unescaped slashes.
        ("GET", ["aliases", name @ ..]) => image::alias(incus, call, &name.join("/")),
        ("DELETE", ["aliases", name @ ..]) => image::delete_alias(incus, call, &name.join("/")),
        ("GET", [fingerprint]) => image::get(incus, call, fingerprint),
        ("PATCH", [fingerprint]) => image::patch(incus, call, fingerprint),
        ("DELETE", [fingerprint]) => image::delete(incus, call, fingerprint),
        _ => Err(unknown(call)),
    }
}

async fn operations(incus: &Incus, call: &Call, path: &[&str]) -> HandlerResult {
    match (call.method.as_str(), path) {
        ("GET", []) => operation::list(incus, call),
        ("GET", [id]) => operation::get(incus, id),
        ("DELETE", [id]) => trust::revoke_token(incus, id),
        ("GET", [id, "wait"]) => operation::wait(incus, id, call).await,
        _ => Err(unknown(call)),
    }
}

async fn pools(incus: &Arc<Incus>, call: &Call, path: &[&str]) -> HandlerResult {
    if let Some(target) = call
        .target()
        .filter(|target| incus.state().has_member(target))
    {
        member::reach(incus, target).await?;
    }
    match (call.method.as_str(), path) {
        (_, [pool, "volumes", "custom", name, below @ ..]) => {
            volume(incus, call, pool, name, below).await
        }
        ("GET", [pool, "volumes", kind @ ("container" | "virtual-machine")]) => {
            root::list(incus, call, pool, kind)
        }
        ("GET", [_, "volumes", "container" | "virtual-machine", name]) => {
            root::get(incus, call, name)
        }
        ("PUT", [_, "volumes", "container" | "virtual-machine", name]) => {
            root::put(incus, call, name)
        }
        ("GET", [pool, "resources"]) => space::of_pool(incus, call, pool),
        ("GET", []) => pool::list(incus, call),
        ("POST", []) => pool::create(incus, call),
        ("GET", [pool]) => pool::get(incus, pool),
        ("PATCH", [pool]) => pool::patch(incus, call, pool),
        ("DELETE", [pool]) => pool::delete(incus, pool),
        ("GET", [pool, "volumes", "custom"]) => storage::volumes(incus, call, pool),
        ("POST", [pool, "volumes", "custom"]) => storage::create_volume(incus, call, pool).await,
        _ => Err(unknown(call)),
    }
}

async fn volume(
    incus: &Arc<Incus>,
    call: &Call,
    pool: &str,
    name: &str,
    path: &[&str],
) -> HandlerResult {
    storage::reach(incus, call, pool, name).await?;
    match (call.method.as_str(), path) {
        ("GET", []) => storage::volume(incus, call, pool, name),
        ("PATCH", []) => storage::patch_volume(incus, call, pool, name).await,
        ("POST", []) => storage::rename_volume(incus, call, pool, name),
        ("DELETE", []) => storage::delete_volume(incus, call, pool, name).await,
        ("GET", ["state"]) => space::of_volume(incus, call, pool, name),
        ("GET", ["sftp"]) => Err(no_route()),
        ("GET", ["snapshots"]) => snapshot::list(incus, call, pool, name),
        ("POST", ["snapshots"]) => snapshot::create(incus, call, pool, name),
        ("GET", ["snapshots", one]) => snapshot::get(incus, call, pool, (name, one)),
        ("DELETE", ["snapshots", one]) => snapshot::delete(incus, call, pool, (name, one)),
        _ => Err(unknown(call)),
    }
}

fn members(incus: &Arc<Incus>, call: &Call, path: &[&str]) -> HandlerResult {
    match (call.method.as_str(), path) {
        ("GET", []) => cluster::get(incus, call),
        ("POST", ["members"]) => trust::create_token(incus, call),
        ("GET", ["members"]) => cluster::members(incus, call),
        ("GET", ["members", name]) => cluster::member(incus, name),
        ("PUT", ["members", name]) => cluster::put_member(incus, call, name),
        ("POST", ["members", name, "state"]) => service::post_state(incus, call, name),
        ("DELETE", ["members", name]) => service::remove(incus, call, name),
        ("GET", ["groups"]) => cluster::groups(incus, call),
        ("POST", ["groups"]) => cluster::create_group(incus, call),
        ("DELETE", ["groups", name]) => cluster::delete_group(incus, name),
        _ => Err(unknown(call)),
    }
}

async fn networks(incus: &Incus, call: &Call, path: &[&str]) -> HandlerResult {
    if let [name, "forwards", ..] = path {
        let failed = |refusal: ApiError| {
            ApiError::new(
                refusal.code,
                format!("Failed loading network: {}", refusal.text),
            )
        };
        if call.method == "GET" && path.len() == 2 && incus.state().is_further_bridge(name) {
            return Ok(Answer::list(std::iter::empty()));
        }
        network::find(name).map_err(failed)?;
    }
    // A pending network is only a row in the database.
    if let Some(target) = call
        .target()
        .filter(|_| call.method != "POST" || !path.is_empty())
    {
        member::reach(incus, target).await?;
    }
    match (call.method.as_str(), path) {
        ("GET", []) => network::list(incus, call),
        ("POST", []) => network::change::create(incus, call),
        ("DELETE", [name]) => network::change::delete(incus, name),
        ("GET", [name]) => network::get(incus, call, name),
        ("PATCH", [name]) => network::change::patch(incus, call, name),
        ("GET", [name, "state"]) => network::state(incus, call, name),
        ("GET", [_, "forwards"]) => forward::list(incus, call),
        ("POST", [_, "forwards"]) => forward::create(incus, call),
        ("GET", [_, "forwards", address]) => forward::get(incus, call, address),
        ("PUT" | "PATCH", [_, "forwards", address]) => forward::change(incus, call, address),
        ("DELETE", [_, "forwards", address]) => forward::delete(incus, call, address),
        _ => Err(unknown(call)),
    }
}
