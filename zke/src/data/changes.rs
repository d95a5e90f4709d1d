//! The steps that commands with many writes share: input, preview and pipeline.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use anyhow::{Context, Result, anyhow, ensure};
use node_client::CreateRequest;
use node_client::{Client, Error, ErrorCode, Request};

use crate::output::{self, Progress};
use crate::walk::BATCH;

/// Reads a file, or stdin for `-`.
pub(super) fn read_file(file: &Path) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = with_file(file, |input| Ok(input.read_to_end(&mut bytes)?));
    read.with_context(|| format!("cannot read {}", file.display()))?;
    Ok(bytes)
}

/// Lends a file, or stdin for `-`, to `read`.
pub(super) fn with_file<T>(
    file: &Path,
    read: impl FnOnce(&mut dyn BufRead) -> Result<T>,
) -> Result<T> {
    const TOO_LARGE: &str = "it has 1 GiB or more. Split it by subtrees, or use `restore --from`";
    let input: Box<dyn Read> = match file == Path::new("-") {
        true => Box::new(io::stdin()),
        false => {
            let opened = std::fs::File::open(file)?;
            ensure!(opened.metadata()?.len() < FILE_BYTES, TOO_LARGE);
            Box::new(opened)
        }
    };
    let mut input = BufReader::with_capacity(1 << 20, input.take(FILE_BYTES));
    let result = read(&mut input);
    ensure!(input.get_ref().limit() > 0, TOO_LARGE);
    result
}

/// Millions of nodes. An import has all of them in memory, to check them before its first write.
const FILE_BYTES: u64 = 1 << 30;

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

/// Sends writes in order, many at a time, and sends no more after an error other than `harmless`.
pub(super) async fn send(
    client: &Client,
    mut writes: impl ExactSizeIterator<Item = Request>,
    harmless: Option<ErrorCode>,
) -> Result<()> {
    let (all, progress) = (writes.len(), Progress::start("writing"));
    let (mut done, mut failure, mut largest) = (0, None, (0, String::new()));
    let (mut replies, mut bytes) = (VecDeque::new(), 0);
    loop {
        while failure.is_none()
            && replies.len() < WINDOW_WRITES
            && bytes < WINDOW_BYTES
            && let Some(write) = writes.next()
        {
            let data = data_of(&write);
            bytes += data.0;
            replies.push_back((data, client.request(write)));
        }
        let Some((data, reply)) = replies.pop_front() else {
            break;
        };
        bytes -= data.0;
        match reply.await {
            Err(error) if harmless.is_none() || error.code() != harmless => {
                // One large write takes the replies of its neighbours with it.
                if error.may_have_been_carried_out() {
                    largest = largest.max(data);
                }
                failure = failure.or(Some(error))
            }
            _ => done += 1,
        }
        if done % BATCH == 0 {
            progress.set(format!("writing: {done} of {all}"));
        }
    }
    let failure = failure.map(|error| explain(error, &largest.1, largest.0));
    failure.map_or(Ok(()), Err).with_context(|| {
        format!(
            "stopped with {done} of {} done",
            output::count(all, "write")
        )
    })
}

/// Names the likely cause of a lost connection: a server refuses a large request by closing it.
pub(super) fn explain(error: Error, path: &str, size: usize) -> anyhow::Error {
    if size < SUSPECT_BYTES || !error.may_have_been_carried_out() {
        return error.into();
    }
    anyhow!(
        "the connection was lost while writing {size} bytes to {path}, which may exceed the servers' jute.maxbuffer (by default 1048575). Raise that on all servers, or shorten the data"
    )
}

/// The size of a write's data, and its node.
fn data_of(write: &Request) -> (usize, String) {
    match write {
        Request::Create(CreateRequest {
            path,
            data: Some(data),
            ..
        })
        | Request::SetData {
            path,
            data: Some(data),
            ..
        } => (data.len(), path.clone()),
        _ => Default::default(),
    }
}

/// Hardly any server has a lower limit.
const SUSPECT_BYTES: usize = 4000;
/// The data of the writes in flight.
const WINDOW_BYTES: usize = 8 << 20;
/// At a round trip of 20 ms, this keeps a server busy.
const WINDOW_WRITES: usize = 8000;
const SAMPLE: usize = 10;
