//! The warnings that Incus keeps about its members.

use serde::Deserialize;

use crate::envelope::{self, Reply, ResponseError};
use crate::request::{Request, path};

/// Lists the members on which Incus ignores `limits.memory` of a container.
pub fn without_memory_controller() -> Request<Vec<String>> {
    list(|reply| members(reply, "Couldn't find the CGroup memory controller"))
}

pub(crate) fn list(read: fn(&Reply) -> Result<Vec<String>, ResponseError>) -> Request<Vec<String>> {
    Request::get(path(&["warnings"]), "listing the warnings", read).recursive()
}

/// Returns the members that have an unacknowledged warning of this type.
pub(crate) fn members(reply: &Reply, r#type: &str) -> Result<Vec<String>, ResponseError> {
    #[derive(Deserialize)]
    struct Warning {
        r#type: String,
        status: String,
        location: String,
    }
    let mut warnings: Vec<Warning> = envelope::list(reply)?;
    warnings.retain(|one| one.r#type == r#type && one.status == "new");
    Ok(warnings.into_iter().map(|one| one.location).collect())
}
