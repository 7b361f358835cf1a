//! The Incus REST API, as far as the fleet needs it.
//!
//! A request goes from the caller to the socket in one direction:
//!
//! ```text
//! instance.rs, profile.rs, …   a plain function builds a Request<T>: a value that can be printed
//!   └─ client.rs               chooses an endpoint, sends, follows operations to their end
//!        └─ transport.rs       connects, and moves the bytes
//!             └─ tls.rs        over https: sends our certificate (identity.rs), and checks the server
//!                              (trust.rs) by its certificate's fingerprint (certificate.rs)
//!                              or its name, where an authority vouches for it (roots.rs)
//! envelope.rs, operation.rs    what came back, read by total functions
//! event.rs                     the stream of events, over the same transport
//! exec.rs                      one effect made of several requests
//! console.rs                   the output of an instance, each part once
//! remote.rs                    a server as the user's own Incus client knows it
//! service.rs                   what runs in an instance, asked at its own address
//! image_server.rs              what an image's name stands for on a server of images
//! ```
//!
//! Only `client.rs` and `transport.rs` perform I/O, and `service.rs` and `image_server/fetch.rs`, which
//! ask no server of ours; `async` marks every effect. This crate imports nothing else of this workspace: it knows no apps,
//! no members of ours and no plans.

pub mod request;

pub mod certificate_store;
pub mod cluster;
pub mod file;
pub mod image;
pub mod image_server;
pub mod instance;
pub mod metadata;
pub mod network;
pub mod os;
pub mod profile;
pub mod project;
pub mod server;
pub mod storage;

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
mod lenient;
mod roots;
mod sftp;
mod tls;
mod transport;

pub use certificate::{Fingerprint, Lapse};
pub use client::{Client, Limits, Outcome};
pub use endpoint::{Endpoint, EndpointError};
pub use error::Error;
pub use event::{Event, EventFilter, EventStream};
pub use identity::{Identity, IdentityError};
pub use lenient::Devices;
pub use operation::Operation;
pub use remote::{Folders, Remote, RemoteError};
pub use request::Request;
pub use trust::{Distrust, KnownCluster, Notice, Trust};
