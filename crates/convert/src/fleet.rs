//! Converts a fleet repository.
