//! Decides how restic makes, keeps and deletes backups.

pub mod cache;
pub mod location;
pub mod repository;
pub mod restic;
pub mod retention;
