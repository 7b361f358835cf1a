//! Extracts code blocks from the guide about a safe state, so that the scenarios run what users read.

use std::fs;

use anyhow::{Context as _, Result};

use crate::tofu::repository;

const PAGE: &str = "docs/guides/reference-state.md";

/// Returns the code blocks of one language between `heading` and the next heading.
pub(super) fn blocks<const N: usize>(heading: &str, language: &str) -> Result<[String; N]> {
    let page = fs::read_to_string(repository().join(PAGE))?;
    let (_, rest) = page
        .split_once(&format!("# {heading}\n"))
        .with_context(|| format!("{PAGE} has no heading {heading:?}"))?;
    let section = rest.split("\n##").next().unwrap_or(rest);
    let start = format!("```{language}\n");
    let found = section.split(&start).skip(1);
    let found = found.filter_map(|rest| Some(rest.split_once("```")?.0.to_owned()));
    let found = <[String; N]>::try_from(Vec::from_iter(found)).ok();
    found.with_context(|| format!("{PAGE} must have {N} {language} blocks under {heading:?}"))
}

/// Like [`blocks`], for a section with one such block.
pub(super) fn block(heading: &str, language: &str) -> Result<String> {
    blocks(heading, language).map(|[block]| block)
}
