//! Which histories of a backup are the past of the ensemble that ships to it now.
//!
//! The others were abandoned. They may be a copy's or a stranger's, with the same times and zxids,
//! so a reader gets them only by name.

use crate::error::{Error, Result};
use crate::format::{Beginning, Head, Object, Origin};
use crate::seed::fixes::has_seed_between;
use crate::timelines::{Timeline, Timelines};

/// The histories that do not lead to the newest one. None while several are open.
pub(crate) async fn abandoned(timelines: &Timelines) -> Result<Vec<u32>> {
    if timelines.open().count() > 1 {
        return Ok(Vec::new());
    }
    let mut ends = Vec::new();
    for timeline in &timelines.all {
        ends.extend(end(timeline).await?.map(|head| (timeline, head)));
    }
    let mut others = Vec::from_iter(timelines.all.iter().map(|it| it.folder.number));
    let mut next = timelines.all.last();
    while let Some(timeline) = next {
        others.retain(|it| *it != timeline.folder.number);
        next = forerunner(timelines, &ends, timeline);
    }
    Ok(others)
}

/// The history that `heir` goes on from: the last of its own ensemble, or else the only one that it
/// has ended.
fn forerunner<'a>(
    timelines: &Timelines,
    ends: &[(&'a Timeline, Head)],
    heir: &Timeline,
) -> Option<&'a Timeline> {
    let beginning = heir.beginning.as_ref()?;
    let (mut own, mut ended) = (Vec::new(), Vec::new());
    let earlier = ends
        .iter()
        .filter(|(it, _)| it.folder.number < heir.folder.number);
    for &(timeline, end) in earlier {
        if beginning.ensemble.is_some() && beginning.ensemble == end.ensemble {
            own.push((timeline, end));
        }
        if timelines.successor(timeline.folder.number) == Some(heir.folder.number) {
            ended.push((timeline, end));
        }
    }
    // A copy of the volumes has the original's id.
    let own_ended = ended
        .iter()
        .filter(|(_, end)| end.ensemble == beginning.ensemble);
    let found = match (own.last(), &ended[..]) {
        (Some(last), _) if own_ended.count() < 2 => Some(*last),
        (None, [only]) => Some(*only),
        _ => None,
    };
    found.and_then(|(timeline, end)| continues(beginning, end).then_some(timeline))
}

/// True if a history can go on from `end`: after a seed, a gap or damage, or as a fork of the same
/// ensemble that is not behind.
fn continues(beginning: &Beginning, end: Head) -> bool {
    let (last, first) = (end.last.zxid, beginning.first.zxid);
    let is_same = beginning.ensemble.zip(end.ensemble).map(|(a, b)| a == b);
    has_seed_between(last, first)
        || match beginning.origin {
            Origin::Gap | Origin::Damage => is_same != Some(false),
            Origin::First | Origin::Fork => is_same == Some(true) && first >= last,
        }
}

/// The head of a history. If that is damaged, it reaches at least as far as its beginning.
async fn end(timeline: &Timeline) -> Result<Option<Head>> {
    let head = Error::sift(timeline.folder.note(Object::Head).await, &mut Vec::new())?;
    Ok(head.or(timeline.beginning.as_ref().map(|it| Head {
        ensemble: it.ensemble,
        ..Head::at(it.first)
    })))
}
