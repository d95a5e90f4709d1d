//! Refuses a time for which a backup may hold another ensemble's data than the reader expects.
//!
//! A time belongs to the newest history that began before it. That is the wrong one if a copy or a
//! stranger shipped to the same place then. Only the reader knows which is meant.

use jiff::Timestamp;

use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::folder::Folder;
use crate::format::{Beginning, Head, Object, Origin};
use crate::record::Point;
use crate::seed::fixes::has_seed_between;
use crate::timelines::{Timeline, Timelines};

/// Fails if an earlier history than `own` went on beyond `time`, or if no line of heirs leads from
/// `own` to an open history.
pub(crate) async fn ensure_unambiguous(root: &Bucket, own: &Folder, time: Timestamp) -> Result<()> {
    let refuse = |why: &str| Error::OutOfRange {
        place: root.url().to_owned(),
        point: Point::Time(time).to_string(),
        what: format!("that time lies in {}, {why}", own.bucket.url()),
    };
    let timelines = Timelines::read(root).await?;
    let mut forerunner = own.number;
    for timeline in &timelines.all {
        let number = timeline.folder.number;
        if number < own.number && end(timeline).await?.is_some_and(|it| it.last.time > time) {
            return Err(refuse(&format!(
                "but also in {}: two ensembles shipped here then. Name the folder that you want",
                timeline.folder.bucket.url()
            )));
        }
        if number == forerunner
            && let Some((successor, beginning)) = timelines.successor(number)
        {
            if end(timeline)
                .await?
                .is_some_and(|it| !is_heir(beginning, it))
            {
                return Err(refuse(
                    "which was abandoned and may hold another ensemble's data. To read it, name that folder",
                ));
            }
            forerunner = successor;
        }
    }
    Ok(())
}

/// The head of a history. If that is damaged, it reaches at least as far as its beginning.
async fn end(timeline: &Timeline) -> Result<Option<Head>> {
    let head = Error::sift(timeline.folder.note(Object::Head).await, &mut Vec::new())?;
    Ok(head.or(timeline.beginning.as_ref().map(|it| Head {
        ensemble: it.ensemble,
        ..Head::at(it.first)
    })))
}

/// True if `successor` goes on from the history that ends with `end`: after a seed, or as the same
/// ensemble. Without ids, only a gap or damage shows that it is the same.
fn is_heir(successor: &Beginning, end: Head) -> bool {
    has_seed_between(end.last.zxid, successor.first.zxid)
        || match successor.ensemble.zip(end.ensemble) {
            Some((new, old)) => new == old && successor.first.zxid >= end.last.zxid,
            None => successor.origin != Origin::Fork,
        }
}
