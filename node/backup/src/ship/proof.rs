//! Proves a history by doing what a restore would do, and deletes what has expired.

use std::time::Duration;

use bytes::Bytes;
use jiff::Timestamp;
use node_core::zxid::Zxid;

use super::retention;
use crate::archive::{self, Archive};
use crate::error::{Error, Result};
use crate::folder::Folder;
use crate::format::Object;
use crate::record::Point;
use crate::stored::Stored;
use crate::work::{Progress, Work, wait};

/// Replays the log from the last trusted snapshot up to `snapshot`, and compares the two trees.
/// Only one is in memory at a time. A snapshot that is trusted already is only read again.
pub(super) async fn prove(
    now: Timestamp,
    progress: &Progress,
    folder: &Folder,
    snapshot: Zxid,
) -> Result<()> {
    let stored = Stored::open(folder.clone()).await?;
    let is_noted = stored
        .listing
        .proofs
        .iter()
        .any(|(zxid, _)| *zxid == snapshot);
    Work::run(progress, move |cx| {
        let digest_from = |base| {
            let (mut replica, _) = archive::load(cx, &stored, base)?;
            archive::replay(cx, &stored, &mut replica, Point::Zxid(snapshot))?;
            Ok::<_, Error>((replica.last_zxid(), replica.tree().digest()))
        };
        let (base, digest) = (
            stored.snapshot(snapshot)?.unwrap_or(snapshot),
            digest_from(snapshot)?,
        );
        if base != snapshot && digest_from(base)? != digest {
            return Err(Error::damaged(
                stored.place(),
                format!(
                    "the log after the snapshot {base} does not lead to the snapshot {snapshot}"
                ),
            ));
        }
        stored.beginning()?;
        stored
            .records(snapshot)?
            .try_for_each(|record| record.map(drop))
    })
    .await?;
    if !is_noted {
        folder
            .bucket
            .put(&Object::Proof(snapshot, now).name(), Bytes::new())
            .await?;
    }
    Ok(())
}

/// Deletes what has expired in these histories. A refusal in one does not spare the others.
pub(super) async fn expire(now: Timestamp, folders: &[Folder], keep: Duration) -> Result<()> {
    let mut result = Ok(());
    for folder in folders {
        let batches = retention::expired(now, keep, &folder.list().await?);
        for batch in batches.unwrap_or_default() {
            let names = batch.into_iter().map(Object::name).collect();
            if let Err(error) = folder.bucket.delete(names).await {
                result = Err(error);
                break;
            }
        }
    }
    result
}

/// The earliest time that any of these histories can restore.
pub(super) async fn oldest(progress: &Progress, folders: Vec<Folder>) -> Result<Option<Timestamp>> {
    Work::run(progress, move |_| {
        for folder in folders {
            let since = wait(Stored::open(folder)).and_then(|stored| {
                let mut snapshots = stored.listing.snapshots.iter();
                let first =
                    snapshots.find(|zxid| stored.snapshot(**zxid).ok() == Some(Some(**zxid)));
                first.map_or(Ok(None), |first| stored.time_of(*first))
            });
            if let Some(since) = Error::sift(since, &mut Vec::new())?.flatten() {
                return Ok(Some(since));
            }
        }
        Ok(None)
    })
    .await
}
