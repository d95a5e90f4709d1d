//! One history in any source, as snapshots and a log; and the replay that makes a tree of them. All
//! of this blocks.

use std::cell::Cell;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Read};
use std::path::Path;
use std::rc::Rc;

use bytes::{Buf, Bytes};
use futures::Stream;
use jiff::Timestamp;
use node_core::hash::Seed;
use node_core::replica::tree::{DataTree, ImageReader, Node, TreeOptions};
use node_core::replica::{Replica, path};
use node_core::zxid::Zxid;
use node_storage::ConsumerError;
use node_storage::snapshot::{self, Fed, SnapshotBody, SnapshotTrailer};

use crate::error::{Error, Result};
use crate::record::{Point, Record};
use crate::work::{Step, Work, prefetch};

/// One history.
pub(crate) trait Archive {
    /// Its name in messages.
    fn place(&self) -> &str;
    /// The oldest snapshot.
    fn oldest(&self) -> Zxid;
    /// The newest snapshot that is not after a zxid.
    fn snapshot(&self, not_after: Zxid) -> Result<Option<Zxid>>;
    /// Reads a snapshot.
    fn read(&self, snapshot: Zxid, body: &mut Body<'_>) -> Result<SnapshotTrailer>;
    /// The log behind a snapshot or transaction, which may begin with that one. A hole or a lost
    /// end is an error.
    fn records(&self, from: Zxid) -> Result<Records<'_>>;
    /// The time after which it may lack writes, if that is known.
    fn until(&self) -> Option<Timestamp>;

    /// Like `records`, but passes over holes that a snapshot fills.
    fn log(&self, from: Zxid) -> Result<Records<'_>> {
        self.records(from)
    }

    /// True if the log can be read from this transaction on, and not only from a snapshot.
    fn can_begin_at(&self, _zxid: Zxid) -> Result<bool> {
        Ok(false)
    }

    /// A time that no transaction up to a snapshot is later than.
    fn time_of(&self, snapshot: Zxid) -> Result<Option<Timestamp>>;
}

/// Transactions in order. The caller stops at the first error.
pub(crate) type Records<'a> = Box<dyn Iterator<Item = Result<Record>> + 'a>;

/// Nodes and sessions at one point.
#[derive(Debug)]
pub struct Tree {
    /// The tree, the sessions and the last zxid.
    pub replica: Replica,
    /// Things that a person should be told, such as a damaged snapshot for which an older one stood
    /// in.
    pub warnings: Vec<String>,
}

/// Replays the log over the newest snapshot that fits. An older one stands in if that is damaged,
/// or is fuzzy up to a later point.
pub(crate) fn tree_at(cx: &Work, archive: &dyn Archive, point: Point) -> Result<Tree> {
    let (mut not_after, mut damage) = (point.limit(), Vec::new());
    while let Some(snapshot) = base(archive, point, not_after)? {
        not_after = Point::Before(snapshot).limit();
        let (mut replica, trailer) = match load(cx, archive, snapshot) {
            // The log cannot show that it has everything up to the start of an epoch.
            Err(error) if error.is_damage() && snapshot.counter() != 0 => {
                damage.push(error);
                continue;
            }
            loaded => loaded?,
        };
        let exact_from = exact_from(replica.tree(), trailer);
        replay(cx, archive, &mut replica, point)?;
        let mut warnings: Vec<_> = damage
            .iter()
            .map(|error| format!("an older snapshot stood in, because {error}"))
            .collect();
        if replica.last_zxid() < exact_from {
            if point != Point::Latest {
                continue;
            }
            warnings.push(format!("the snapshot {snapshot} has some of the changes up to {exact_from}, and the log lacks the others"));
        }
        return Ok(Tree { replica, warnings });
    }
    let too_early = || {
        out_of_range(
            archive,
            point,
            format!("it begins later, with the snapshot {}", archive.oldest()),
        )
    };
    Err(damage.into_iter().next().unwrap_or_else(too_early))
}

/// The newest snapshot that is after neither `point` nor `not_after`.
pub(crate) fn base(
    archive: &dyn Archive,
    point: Point,
    mut not_after: Zxid,
) -> Result<Option<Zxid>> {
    while let Some(snapshot) = archive.snapshot(not_after)? {
        let Point::Time(until) = point else {
            return Ok(Some(snapshot));
        };
        match archive.time_of(snapshot) {
            Ok(Some(time)) if time <= until => return Ok(Some(snapshot)),
            Err(error) if !error.is_damage() || snapshot == archive.oldest() => return Err(error),
            // If the damage matters, the replay from an older snapshot meets it.
            Ok(_) | Err(_) => not_after = Point::Before(snapshot).limit(),
        }
    }
    Ok(None)
}

/// Applies the log up to `point`. After an error, the replica has everything before it.
pub(crate) fn replay(
    cx: &Work,
    archive: &dyn Archive,
    replica: &mut Replica,
    point: Point,
) -> Result<()> {
    if replica.last_zxid() == point.limit() {
        return Ok(());
    }
    let mut until = archive.until();
    let mut records = archive.records(replica.last_zxid())?;
    while let Some(record) = records.next() {
        let record = record?;
        // A backup's head may be behind its log.
        until = until.map(|until| until.max(record.time));
        if !point.includes(record.zxid, record.time) {
            return refuse_jump(archive, point, &record, records);
        }
        if record.zxid > replica.last_zxid() {
            let entry = record.decode(archive.place())?;
            replica.apply(&entry.header, &entry.txn);
            cx.count(Step::ReadLog, 1)?;
        }
        // The next record may be damaged.
        if replica.last_zxid() == point.limit() {
            return Ok(());
        }
    }
    let last = replica.last_zxid();
    let what = match (point, until) {
        (Point::Time(time), Some(until)) if time > until => {
            format!("it ends with {last}, and is complete only until {until}")
        }
        (Point::Time(time), None) if time > Timestamp::now() => {
            "that is in the future, perhaps because of the time zone".to_owned()
        }
        (Point::Latest | Point::Time(_), _) => return Ok(()),
        (Point::Zxid(_) | Point::Before(_), _) => format!("it ends with {last}"),
    };
    Err(out_of_range(archive, point, what))
}

/// Fails if the clock was ahead at `stop`, the first record after a time, and has passed that time
/// again later. The next snapshot is later than the time, so the search ends there.
fn refuse_jump(
    archive: &dyn Archive,
    point: Point,
    stop: &Record,
    rest: Records<'_>,
) -> Result<()> {
    let Point::Time(time) = point else {
        return Ok(());
    };
    let (mut end, mut not_after) = (Point::Latest.limit(), Point::Latest.limit());
    while let Some(snapshot) = archive.snapshot(not_after)?.filter(|it| *it > stop.zxid) {
        (end, not_after) = (snapshot, Point::Before(snapshot).limit());
    }
    for record in rest {
        // Damage after the point is no reason to refuse it.
        let Some(record) = Error::sift(record, &mut Vec::new())?.filter(|it| it.zxid <= end) else {
            break;
        };
        if record.time <= time && record.time + CLOCK_SKEW < stop.time {
            let what = format!(
                "the leader's clock has jumped, so the times are out of order: {} has {}, and {} has {}. Name a zxid, which `history` shows",
                stop.zxid, stop.time, record.zxid, record.time
            );
            return Err(out_of_range(archive, point, what));
        }
    }
    Ok(())
}

/// The clocks of two leaders may differ by this much unnoticed.
const CLOCK_SKEW: std::time::Duration = std::time::Duration::from_secs(1);

pub(crate) fn load(
    cx: &Work,
    archive: &dyn Archive,
    snapshot: Zxid,
) -> Result<(Replica, SnapshotTrailer)> {
    Body::load(cx, archive.place(), snapshot, |body| {
        archive.read(snapshot, body)
    })
}

pub(crate) fn first_time(mut records: Records<'_>) -> Result<Option<Timestamp>> {
    Ok(records.next().transpose()?.map(|record| record.time))
}

/// All nodes, each before its children.
pub(crate) fn nodes(tree: &DataTree) -> impl Iterator<Item = (String, Node<'_>)> {
    let root = tree.get("/").map(|root| ("/".to_owned(), root));
    let mut open = Vec::from_iter(root.clone().map(|(path, root)| (path, root.children())));
    root.into_iter().chain(std::iter::from_fn(move || {
        loop {
            let (parent, children) = open.last_mut()?;
            if let Some(name) = children.next() {
                let path = path::join(parent, &String::from_utf8_lossy(name));
                let node = tree.get(&path).expect("its parent lists it");
                open.push((path.clone(), node.children()));
                return Some((path, node));
            }
            open.pop();
        }
    }))
}

/// A tree that is being read from a snapshot.
pub(crate) struct Body<'a> {
    cx: &'a Work,
    reader: ImageReader,
}

impl<'a> Body<'a> {
    pub(crate) fn load(
        cx: &'a Work,
        place: &str,
        zxid: Zxid,
        read: impl FnOnce(&mut Self) -> Result<SnapshotTrailer>,
    ) -> Result<(Replica, SnapshotTrailer)> {
        let random = RandomState::new();
        let options = TreeOptions {
            // Otherwise a node with a time to live would pass for an ephemeral one.
            extended_types: true,
            seed: Seed(random.hash_one(0), random.hash_one(1)),
            ..TreeOptions::default()
        };
        let mut body = Self {
            cx,
            reader: ImageReader::new(options),
        };
        let trailer = read(&mut body);
        cx.count(Step::ReadSnapshot, 0)?;
        let trailer = trailer?;
        let damaged = |what| Error::damaged(format!("the snapshot {zxid} in {place}"), what);
        if let Some(last) = trailer.last_zxid.filter(|last| *last < zxid) {
            return Err(damaged(format!(
                "it is an older one, which ends with {last}"
            )));
        }
        let restored = body
            .reader
            .finish()
            .map_err(|error| damaged(error.to_string()))?;
        Ok((Replica::restored(restored, zxid), trailer))
    }

    /// Reads a snapshot file while it arrives. A broken connection does not count as damage.
    pub(crate) fn download(
        &mut self,
        name: &str,
        file: impl Stream<Item = Result<Bytes>> + Send + 'static,
    ) -> Result<SnapshotTrailer> {
        let failure = Rc::new(Cell::new(None));
        let download = Download {
            chunks: prefetch(file, 16),
            chunk: Bytes::new(),
            failure: failure.clone(),
        };
        let input: Box<dyn Read> = match name.ends_with(".gz") {
            true => Box::new(flate2::read::MultiGzDecoder::new(download)),
            false => Box::new(download),
        };
        snapshot::read_from(input, Path::new(name), self)
            .map_err(|error| failure.take().unwrap_or(error.into()))
    }
}

impl SnapshotBody for Body<'_> {
    fn feed(&mut self, bytes: &[u8]) -> std::result::Result<Fed, ConsumerError> {
        self.cx.count(Step::ReadSnapshot, bytes.len())?;
        let fed = self.reader.feed(bytes)?;
        Ok(if fed.done {
            Fed::Done(fed.consumed)
        } else {
            Fed::More
        })
    }
}

struct Download<I> {
    chunks: I,
    chunk: Bytes,
    failure: Rc<Cell<Option<Error>>>,
}

impl<I: Iterator<Item = Result<Bytes>>> Read for Download<I> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty()
            && let Some(chunk) = self.chunks.next()
        {
            self.chunk = chunk.map_err(|error| {
                self.failure.set(Some(error));
                io::ErrorKind::BrokenPipe
            })?;
        }
        (&mut self.chunk).reader().read(out)
    }
}

/// The last transaction of which a snapshot may hold a part. Apache's are written while the tree
/// changes. Before 3.6, only the nodes tell.
pub(crate) fn exact_from(tree: &DataTree, trailer: SnapshotTrailer) -> Zxid {
    let told = trailer.last_zxid.or(trailer.digest.map(|(zxid, _)| zxid));
    told.unwrap_or_else(|| {
        let stats = nodes(tree)
            .filter(|(path, _)| path != path::CONFIG)
            .map(|(_, node)| node.persisted());
        stats
            .map(|stat| stat.mzxid.max(stat.pzxid))
            .max()
            .unwrap_or_default()
    })
}

fn out_of_range(archive: &dyn Archive, point: Point, what: String) -> Error {
    Error::OutOfRange {
        place: archive.place().to_owned(),
        point: point.to_string(),
        what,
    }
}
