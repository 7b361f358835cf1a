//! A client for the parts of the Incus REST API that this project uses. It depends on no other crate of the workspace.
//! A function such as [`instance::get`] builds a [`Request`] without I/O. [`Client::send`] picks an endpoint, sends the
//! request and parses the response. [`Client::finish`] also waits for the operation that the request starts.

pub mod request;

pub mod certificate_store;
pub mod cluster;
pub mod file;
pub mod image;
pub mod image_server;
pub mod instance;
pub mod log;
pub mod metadata;
pub mod metrics;
pub mod network;
pub mod os;
pub mod port_forward;
pub mod profile;
pub mod project;
pub mod resources;
pub mod server;
pub mod storage;
pub mod warning;

pub mod certificate;
pub mod client;
pub mod console;
pub mod endpoint;
pub mod error;
pub mod event;
pub mod exec;
pub mod identity;
pub mod operation;
pub mod remote;
pub mod service;
pub mod trust;

mod envelope;
mod file_body;
mod lenient;
pub mod roots;
mod sftp;
mod signature;
mod timeout;
mod tls;
mod transport;
pub mod webhook;

pub use certificate::{Fingerprint, ValidityError};
pub use client::{Client, Limits, Outcome};
pub use endpoint::{Endpoint, EndpointError};
pub use error::Error;
pub use event::{Event, EventFilter, EventStream};
pub use identity::{Identity, IdentityError};
pub use lenient::Devices;
pub use operation::Operation;
pub use remote::{ClientPaths, Remote, RemoteError};
pub use request::Request;
pub use transport::UpgradedStream;
pub use trust::{KnownCluster, Notice, Trust, TrustError};
