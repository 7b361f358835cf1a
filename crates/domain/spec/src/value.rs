//! Small validated values that all features share.

pub mod calendar;
pub mod certificate;
pub mod duration;
pub mod given;
pub mod hex;
pub mod input;
pub mod issue;
pub mod line;
pub mod mac;
pub mod moment;
pub mod name;
pub mod output;
pub mod size;
pub mod subnet;
pub mod token;
pub mod url;
