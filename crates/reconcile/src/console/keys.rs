//! Creates, redeems and revokes the keys of the console.

use domain_fleet::store::access::{Access, Invitation, hash, name_in};
use domain_spec::value::hex::hex;

use crate::clock;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::store::note;

/// A code is valid for minutes, and has to fit into a small QR code.
const CODE_BYTES: usize = 16;
const KEY_BYTES: usize = 32;

fn new_secret<const BYTES: usize>(name: &str) -> Result<String, Error> {
    let mut bytes = [0; BYTES];
    getrandom::fill(&mut bytes)
        .map_err(|error| Error::refused(format!("can't get random numbers: {error}")))?;
    Ok(format!("{name}.{}", hex(&bytes)))
}

pub async fn get(cluster: &Cluster, name: &str) -> Result<Option<Access>, Error> {
    note::read(cluster, name).await
}

/// Deletes an expired key of this name. Fails if there is a valid one.
async fn make_room(cluster: &Cluster, name: &str) -> Result<(), Error> {
    match get(cluster, name).await? {
        Some(access) if clock::now() < access.expires => Err(Error::refused(format!(
            "the console already has a key {name}. Choose another name, or run `homelabctl console revoke {name}` first"
        ))),
        Some(_) => note::delete::<Access>(cluster, name).await,
        None => Ok(()),
    }
}

/// Returns the code of an invitation to `access`. It replaces an earlier invitation of this name.
pub async fn invite(cluster: &Cluster, name: &str, mut access: Access) -> Result<String, Error> {
    make_room(cluster, name).await?;
    let code = new_secret::<CODE_BYTES>(name)?;
    access.hash = hash(&code);
    let until = clock::now().plus(Invitation::LIFETIME);
    note::write(cluster, name, &Invitation { access, until }).await?;
    Ok(code)
}

/// Spends a code, and returns the new key. Returns `None` for a code that is wrong, spent, revoked or too old.
pub async fn redeem(cluster: &Cluster, code: &str) -> Result<Option<String>, Error> {
    let Some(name) = name_in(code) else {
        return Ok(None);
    };
    let read = async || {
        let invitation = note::read::<Invitation>(cluster, name).await?;
        Ok::<_, Error>(invitation.filter(|one| one.accepts(code, clock::now())))
    };
    let Some(Invitation { mut access, .. }) = read().await? else {
        return Ok(None);
    };
    let key = new_secret::<KEY_BYTES>(name)?;
    access.hash = hash(&key);
    // Only one writer can create the profile, so a code works once.
    match note::create(cluster, name, &access).await {
        Err(_)
            if get(cluster, name)
                .await?
                .is_some_and(|other| other != access) =>
        {
            return Ok(None);
        }
        created => created?,
    }
    // A revocation deletes the invitation first. So either it sees the key, or this read sees the revocation.
    if read().await?.is_none() {
        note::delete::<Access>(cluster, name).await?;
        return Ok(None);
    }
    note::delete::<Invitation>(cluster, name).await?;
    let text = format!("is new, and has the roles {}", access.describe_roles());
    super::announce(cluster, name, text).await;
    Ok(Some(key))
}

/// Returns whether there was a key or an invitation of this name.
pub async fn revoke(cluster: &Cluster, name: &str) -> Result<bool, Error> {
    // An unreadable record exists too.
    let is_invited = !matches!(note::read::<Invitation>(cluster, name).await, Ok(None));
    note::delete::<Invitation>(cluster, name).await?;
    let has_key = !matches!(get(cluster, name).await, Ok(None));
    note::delete::<Access>(cluster, name).await?;
    Ok(is_invited || has_key)
}
