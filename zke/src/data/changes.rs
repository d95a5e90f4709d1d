//! The steps that commands with many writes share: input, preview and pipeline.

use std::io::{self, Read};
use std::path::Path;

use anyhow::{Context, Result};
use node_client::{Client, ErrorCode, Request};

use crate::output::{self, Progress};
use crate::walk::BATCH;

/// Reads a file, or stdin for `-`.
pub(super) fn read_file(file: &Path) -> Result<Vec<u8>> {
    if file != Path::new("-") {
        return std::fs::read(file).with_context(|| format!("cannot read {}", file.display()));
    }
    let mut bytes = Vec::new();
    io::stdin()
        .read_to_end(&mut bytes)
        .context("cannot read stdin")?;
    Ok(bytes)
}

/// Names the first few paths before a question.
pub(super) fn sample(sign: char, paths: &[String]) {
    paths
        .iter()
        .take(SAMPLE)
        .for_each(|path| output::note(format!("{sign} {path}")));
    if paths.len() > SAMPLE {
        output::note(format!("{sign} and {} more", paths.len() - SAMPLE));
    }
}

/// Lists all paths of a dry run, and the first few otherwise.
pub(super) fn preview(sign: char, paths: &[String], is_dry_run: bool) -> Result<()> {
    if is_dry_run {
        return paths
            .iter()
            .try_for_each(|path| output::line(format!("{sign} {path}")));
    }
    sample(sign, paths);
    Ok(())
}

/// Sends writes in order, many at a time, and stops after the first batch that has an error other than `harmless`.
pub(super) async fn send(
    client: &Client,
    mut writes: impl ExactSizeIterator<Item = Request>,
    harmless: Option<ErrorCode>,
) -> Result<()> {
    let (all, progress) = (writes.len(), Progress::start("writing"));
    let (mut done, mut failure) = (0, None);
    while done < all && failure.is_none() {
        let replies: Vec<_> = writes
            .by_ref()
            .take(BATCH)
            .map(|write| client.request(write))
            .collect();
        for reply in replies {
            match reply.await {
                Err(error) if harmless.is_none() || error.code() != harmless => {
                    failure = failure.or(Some(error))
                }
                _ => done += 1,
            }
        }
        progress.set(format!("writing: {done} of {all}"));
    }
    failure.map_or(Ok(()), Err).with_context(|| {
        format!(
            "stopped with {done} of {} done",
            output::count(all, "write")
        )
    })
}

const SAMPLE: usize = 10;
