//! Receives the snapshot that follows a SNAP packet.

use std::io;

use bytes::{Buf, BytesMut};
use node_core::budget::Share;
use node_core::limits;
use node_core::member::config_of;
use node_core::replica::tree::{ImageReader, Skimmer};
use tokio::task::spawn_blocking;

use super::{Reading, fill, invalid};
use crate::inbox::Received;
use crate::link::SIGNATURE;
use crate::shared::Shared;
use crate::storage::files::Dir;
use crate::storage::snapshot::spool::Spool;

pub(super) async fn receive(
    stream: &mut Reading,
    input: &mut BytesMut,
    shared: &Shared,
    mut tell_progress: impl FnMut(),
) -> io::Result<Received> {
    let mut sink = Sink::choose(shared).await?;
    loop {
        let done;
        (sink, done) = sink.take(input, shared).await?;
        if done {
            break;
        }
        fill(stream, input).await?;
        tell_progress();
    }
    let signature_len = 4 + SIGNATURE.len();
    while input.len() < signature_len {
        fill(stream, input).await?;
    }
    let signature = input.split_to(signature_len);
    if &signature[4..] != SIGNATURE.as_bytes() {
        return Err(invalid("the snapshot does not end with its signature"));
    }
    Ok(match sink {
        Sink::Memory(reader) => Received::Loaded(reader.finish().map_err(invalid)?.into()),
        Sink::Disk(spool, skimmer, _) => Received::Spooled(
            spool,
            skimmer
                .config()
                .and_then(|(data, mzxid)| config_of(data, mzxid)),
        ),
    })
}

/// The place where the body goes.
enum Sink {
    Memory(Box<ImageReader>),
    /// With the bytes that are not written yet.
    Disk(Spool, Skimmer, Vec<u8>),
}

impl Sink {
    /// The disk is a detour if this server has hardly any tree. And a standby must compare both
    /// trees before it gives up its own.
    async fn choose(shared: &Shared) -> io::Result<Self> {
        let is_standby = shared.status.lock().standby_at.is_some();
        if !is_standby && shared.replica.read().memory_bytes() > SMALL_TREE_BYTES {
            let dir = Dir::new(shared.files.clone(), &shared.config.data_dir);
            match spawn_blocking(move || Spool::create(&dir)).await? {
                Ok(spool) => return Ok(Self::Disk(spool, Skimmer::default(), Vec::new())),
                // An observer that keeps no data needs no writable directory.
                Err(error) => {
                    tracing::warn!(%error, "cannot put the leader's snapshot on disk, so this server holds two trees for a while")
                }
            }
        }
        Ok(Self::Memory(ImageReader::new(shared.tree_options).into()))
    }

    /// Takes the part of the input that belongs to the body. Also returns true if that was the
    /// last.
    async fn take(self, input: &mut BytesMut, shared: &Shared) -> io::Result<(Self, bool)> {
        match self {
            Self::Memory(mut reader) => {
                let progress = reader.feed(input).map_err(invalid)?;
                input.advance(progress.consumed);
                // The driver shares this thread.
                tokio::task::yield_now().await;
                Ok((Self::Memory(reader), progress.done))
            }
            Self::Disk(mut spool, mut skimmer, mut piece) => {
                let progress = skimmer.feed(input).map_err(invalid)?;
                piece.extend_from_slice(&input.split_to(progress.consumed));
                if progress.done || piece.len() >= limits::SNAPSHOT_STEP_BYTES {
                    let unflushed_max = shared.budget().of(Share::Log);
                    let write = move || spool.write(&piece, unflushed_max).map(|()| (spool, piece));
                    let written = spawn_blocking(write).await?.inspect_err(|error| tracing::error!(%error, "cannot store the leader's snapshot; make room in dataDir"));
                    (spool, piece) = written.map_err(io::Error::other)?;
                    piece.clear();
                }
                Ok((Self::Disk(spool, skimmer, piece), progress.done))
            }
        }
    }
}

const SMALL_TREE_BYTES: usize = 2 << 20;
