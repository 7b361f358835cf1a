//! Looks up an image on a public Incus server. It sends the ordinary image requests without a client certificate.

use http::StatusCode;

use super::fetch::{FetchRequest, fetch_url};
use super::{Error, ImageQuery, Name};
use crate::envelope::ResponseError;
use crate::image::{self, kernel_name};
use crate::request::Request;

/// The size limit of a response. An image with all its properties has a few kilobytes.
const LARGEST_ANSWER: usize = 4 << 20;

/// Public images are in this project.
const PROJECT: &str = "default";

/// Resolves a name to the image's current fingerprint.
///
/// # Errors
/// [`Error::NotFound`] if the image is missing, or if its instance type or architecture differs from `wanted`.
pub async fn look_up(server: &str, wanted: &ImageQuery<'_>) -> Result<String, Error> {
    let fingerprint = match wanted.name {
        Name::Alias(alias) => {
            send(server, wanted, image::alias(PROJECT, alias))
                .await?
                .target
        }
        Name::Fingerprint(fingerprint) => fingerprint.to_owned(),
    };
    let image = send(server, wanted, image::get(PROJECT, &fingerprint)).await?;
    let is_vm = image.r#type == "virtual-machine";
    let architecture = kernel_name(&image.architecture);
    if is_vm != wanted.is_vm || architecture != wanted.architecture {
        return Err(not_found(wanted));
    }
    Ok(image.fingerprint)
}

async fn send<T>(server: &str, wanted: &ImageQuery<'_>, request: Request<T>) -> Result<T, Error> {
    let url = format!("{server}{}", request.path_and_query());
    let reply = fetch_url(&FetchRequest::get(&url, LARGEST_ANSWER)).await?;
    (request.read)(&reply).map_err(|unusable| match unusable {
        // Incus also returns 404 to untrusted clients for a private image.
        ResponseError::Refused { code, .. } if code == StatusCode::NOT_FOUND.as_u16() => {
            not_found(wanted)
        }
        ResponseError::Refused { code, .. } => Error::Refused { url, status: code },
        ResponseError::Malformed(error) => Error::unusable(&url, error),
    })
}

fn not_found(wanted: &ImageQuery<'_>) -> Error {
    Error::NotFound {
        wanted: wanted.describe(),
    }
}
