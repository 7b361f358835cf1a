//! Why an image can't be looked up or pulled.

use core::fmt;

use domain_spec::image::Protocol;

#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    /// The cluster has no such image.
    #[error("the cluster's project {project} has no image {written:?}")]
    NoImage { written: String, project: String },
    /// The agent's image file, which ships next to this program, can't be read.
    #[error("reading the image of the agent, {}", path.display())]
    NoAgent {
        path: std::path::PathBuf,
        #[source]
        cause: std::io::Error,
    },
    /// The image that the app's stored spec refers to has been deleted from the cluster.
    #[error(
        "the image {written:?} was resolved to the fingerprint {}, but that image is gone from the cluster's project {project}",
        digest.get(..12).unwrap_or(digest)
    )]
    ImageGone {
        written: String,
        digest: String,
        project: String,
    },
    /// A lookup at the image server has failed.
    #[error("looking up image {written:?} at {server}")]
    ImageServer {
        written: String,
        server: String,
        #[source]
        cause: std::sync::Arc<incus::image_server::Error>,
    },
    /// This version of Incus can't run OCI images.
    #[error("the server runs Incus {version}, which cannot run OCI images")]
    NoOci { version: String },
    /// The cluster could not get an image.
    #[error("the cluster could not pull image {written:?} from {server}")]
    Pull {
        written: String,
        server: String,
        protocol: Protocol,
        #[source]
        cause: Box<incus::Error>,
    },
    /// A user's image has the same layers as the declared image, so Incus would use the user's image instead.
    #[error(
        "the declared image {written:?} has the same layers as the cluster's existing image {fingerprint}{}",
        Aliases(aliases)
    )]
    SameLayers {
        written: String,
        fingerprint: String,
        aliases: Vec<String>,
    },
    /// A recent pull has hit the rate limit of the image server.
    #[error("the image server {server} refuses pulls because of too many requests")]
    RateLimit { server: String },
}

/// Formats the aliases of an image as ` (a, b)`, or as nothing if there are none.
struct Aliases<'a>(&'a [String]);

impl fmt::Display for Aliases<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            [] => Ok(()),
            names => write!(formatter, " ({})", names.join(", ")),
        }
    }
}
