//! Why an image can't be looked up or pulled.

use core::fmt;

use domain::image::Protocol;

#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    /// The cluster has no such image.
    #[error("the cluster's project {project} has no image {written:?}")]
    NoImage { written: String, project: String },
    /// The image of the agent is not beside the program.
    #[error("reading the image of the agent, {}", path.display())]
    NoAgent {
        path: std::path::PathBuf,
        #[source]
        cause: std::io::Error,
    },
    /// The cluster had the image when it was declared.
    #[error(
        "the image {} that {written:?} stood for when it was declared is gone from the cluster's project {project}",
        digest.get(..12).unwrap_or(digest)
    )]
    ImageGone {
        written: String,
        digest: String,
        project: String,
    },
    /// What an image's name stands for could not be looked up.
    #[error("looking up image {written:?} at {server}")]
    ImageServer {
        written: String,
        server: String,
        #[source]
        cause: std::sync::Arc<incus::image_server::Error>,
    },
    /// This Incus has no OCI images.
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
    /// Incus would mistake an image that we have not pulled for the declared one.
    #[error(
        "the cluster has another image with the layers of {written:?}: {fingerprint}{}",
        Named(aliases)
    )]
    SameLayers {
        written: String,
        fingerprint: String,
        aliases: Vec<String>,
    },
    /// Another pull has just met the rate limit of a server of images.
    #[error("{server} refuses pulls because of too many requests")]
    RateLimit { server: String },
}

/// The names of an image, where it has some.
struct Named<'a>(&'a [String]);

impl fmt::Display for Named<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            [] => Ok(()),
            names => write!(formatter, " ({})", names.join(", ")),
        }
    }
}
