//! The questions that every source answers: its tree at a point, its transactions, its range, and
//! if it is whole.

use std::path::Path;

use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use jiff::Timestamp;
use node_core::proto::txn::TxnEntry;
use node_core::zxid::{Epoch, Zxid};
use node_storage::StorageError;
use node_storage::dirs::{self, VERSION_DIR};

use crate::archive::{self, Archive, Tree};
use crate::bucket::{self, Bucket};
use crate::directory::{Directory, Files, files_in};
use crate::error::{Error, Result};
use crate::folder::Folder;
use crate::format::{self, Beginning, Head, Object, Origin};
use crate::lineage;
use crate::member::{Live, Member};
use crate::record::Point;
use crate::single::Single;
use crate::stored::Stored;
use crate::timelines::{Timeline, Timelines};
use crate::work::{Progress, Step, Work, wait};

/// A place that has snapshots and transactions.
#[derive(Clone)]
pub enum Source {
    /// The files of a server, or one snapshot file. The end of its log may not be committed.
    Directory(Directory),
    /// A backup. Without the number of a history, a point belongs to the newest one that began
    /// before it and was not abandoned, and only one may be open.
    Backup(Bucket, Option<u32>),
    /// A running ensemble, as far back as the server's files reach.
    Ensemble(Member),
}

/// The range of one history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History {
    /// Its name. [`Source::open`] takes that of a backup's history.
    pub place: String,
    /// Its number in a backup, and why it began.
    pub origin: Option<(u32, Origin)>,
    /// The id of the ensemble that has written it into a backup, if that had one.
    pub ensemble: Option<u64>,
    /// The oldest point.
    pub first: Zxid,
    /// The oldest time, unless there is no log.
    pub since: Option<Timestamp>,
    /// The last transaction.
    pub last: Zxid,
    /// The time until which a backup is complete; otherwise that of the last transaction.
    pub until: Option<Timestamp>,
    /// The size in a bucket.
    pub bytes: Option<u64>,
}

/// The result of reading all of one history.
#[derive(Debug, Default)]
pub struct Checked {
    /// The name of the history.
    pub place: String,
    /// The number of whole snapshots.
    pub snapshots: usize,
    /// The number of whole transactions before the first damaged one.
    pub transactions: u64,
    /// The latest point before any damage in the log, if a whole snapshot leads there.
    pub good_until: Option<Zxid>,
    /// The first damaged record or missing segment, and then each bad snapshot. Empty if the
    /// history is whole.
    pub damage: Vec<Error>,
}

/// Reads the tree at a point. It takes the memory of one tree.
pub async fn tree_at(source: &Source, point: Point, progress: &Progress) -> Result<Tree> {
    let source = source.clone();
    Work::run(progress, move |cx| source.tree_at(cx, point)).await
}

impl Source {
    /// Tells a data directory from a backup. `place` is a path, or a URL as for [`Bucket::open`].
    /// It may end with the folder of one history. A folder that does not exist is an error.
    pub fn open(place: &str, log_dir: Option<&Path>) -> Result<Self> {
        let trimmed = place.trim_end_matches('/');
        let (root, name) = trimmed.rsplit_once('/').unwrap_or((".", trimmed));
        let history = format::folder_number(name);
        if let Some(data) = bucket::folder_of(place).filter(|_| history.is_none()) {
            data.metadata().map_err(StorageError::io("open", &data))?;
            if data.is_file() && log_dir.is_some() {
                return Err(Error::invalid(
                    place,
                    "one snapshot has no log. Name its folder",
                ));
            }
            if data.is_file()
                || data.join(VERSION_DIR).is_dir()
                || !dirs::snapshot_files(&files_in(&data))?.is_empty()
            {
                return Ok(Self::Directory(Directory {
                    data,
                    log: log_dir.map(Path::to_owned),
                }));
            }
        }
        if log_dir.is_some() {
            return Err(Error::invalid(
                place,
                "it is no data directory, so it has no separate log",
            ));
        }
        Ok(Self::Backup(
            Bucket::open(if history.is_some() { root } else { place })?,
            history,
        ))
    }

    /// The histories, oldest first. Only a backup has several. [`Error::NoBackup`] if it has none.
    pub async fn histories(&self) -> Result<Vec<Result<History>>> {
        let source = self.clone();
        Work::run(&Progress::default(), move |cx| {
            Ok(source
                .parts(cx)?
                .iter()
                .map(|part| part.range(cx))
                .collect())
        })
        .await
    }

    /// The numbers of the histories of a backup that have not ended.
    pub async fn open_histories(&self) -> Result<Vec<u32>> {
        Ok(match self {
            Self::Backup(bucket, None) => Timelines::read(bucket).await?.open_numbers(),
            Self::Backup(_, Some(_)) | Self::Directory(_) | Self::Ensemble(_) => Vec::new(),
        })
    }

    /// The numbers of the histories of a backup that are not the past of the open one. Only their
    /// folders read them.
    pub async fn abandoned_histories(&self) -> Result<Vec<u32>> {
        match self {
            Self::Backup(bucket, None) => lineage::abandoned(&Timelines::read(bucket).await?).await,
            Self::Backup(_, Some(_)) | Self::Directory(_) | Self::Ensemble(_) => Ok(Vec::new()),
        }
    }

    /// Fails if this names a history of a backup, and an open one has begun after its end. That is
    /// so once it was restored, and the choice is then a leftover, unless the later one is
    /// `abandoned`.
    pub async fn ensure_not_outdated(&self, abandoned: Option<u32>) -> Result<()> {
        let Self::Backup(bucket, Some(chosen)) = self else {
            return Ok(());
        };
        let timelines = Timelines::read(bucket).await?;
        let head = Folder::new(bucket, *chosen)
            .note::<Head>(Object::Head)
            .await;
        let end = Error::sift(head, &mut Vec::new())?.map(|it| it.until);
        let is_later = |it: &&Timeline| {
            let began = it.beginning.as_ref().map(|it| it.first.time);
            let has_ended = timelines.ended.contains(chosen);
            it.folder.number > *chosen && (has_ended || began.is_none() || began > end)
        };
        match timelines.open().rfind(is_later).map(|it| it.folder.number) {
            Some(later) if Some(later) != abandoned => Err(Error::Outdated {
                place: bucket.url().to_owned(),
                chosen: *chosen,
                later,
            }),
            _ => Ok(()),
        }
    }

    /// The transactions after a point, or from the oldest snapshot on if that is later. So
    /// `Point::Zxid(Zxid::ZERO)` gives all. Those of a backup go on through its later histories.
    /// The stream ends with the source, or with its first error.
    pub fn transactions(
        &self,
        after: Point,
        progress: &Progress,
    ) -> BoxStream<'static, Result<TxnEntry>> {
        let (source, progress) = (self.clone(), progress.clone());
        let (sender, mut receiver) = tokio::sync::mpsc::channel(2);
        let job = move |cx: &Work| {
            let send = |batch| sender.blocking_send(batch).map_err(|_| Error::Stopped);
            let (mut batch, mut bytes) = (Vec::new(), 0);
            let mut add = |entry, size| {
                batch.push(entry);
                bytes += size;
                if bytes >= BATCH_BYTES {
                    bytes = 0;
                    send(Ok(std::mem::take(&mut batch)))?;
                }
                Ok(())
            };
            let read = source.parts_from(cx, after).and_then(|parts| {
                let points = [after]
                    .into_iter()
                    .chain(std::iter::repeat(Point::Zxid(Zxid::ZERO)));
                parts
                    .iter()
                    .zip(points)
                    .try_for_each(|(part, after)| part.each_after(cx, after, &mut add))
            });
            send(Ok(batch))?;
            read.or_else(|error| send(Err(error)))?;
            Ok(Vec::new())
        };
        let work = stream::once(async move { Work::run(&progress, job).await });
        let batches = stream::select(stream::poll_fn(move |cx| receiver.poll_recv(cx)), work);
        batches
            .map_ok(|batch| stream::iter(batch).map(Ok))
            .try_flatten()
            .boxed()
    }

    /// Reads every snapshot and transaction. Damage is part of the result; an error means that the
    /// source was not read.
    pub async fn check(&self, progress: &Progress) -> Result<Vec<Checked>> {
        let source = self.clone();
        Work::run(progress, move |cx| {
            source
                .parts(cx)?
                .iter()
                .map(|part| part.check(cx))
                .collect()
        })
        .await
    }

    pub(crate) fn tree_at(&self, cx: &Work, point: Point) -> Result<Tree> {
        self.part_at(cx, point)?.tree_at(cx, point)
    }

    /// The history to which a point belongs.
    pub(crate) fn part_at(&self, cx: &Work, point: Point) -> Result<Part> {
        Ok(self.parts_from(cx, point)?.remove(0))
    }

    /// The histories, oldest first. There is at least one.
    pub(crate) fn parts(&self, cx: &Work) -> Result<Vec<Part>> {
        Ok(match self.clone() {
            Self::Directory(Directory { data, .. }) if data.is_file() => {
                vec![Part::Single(Single::open(cx, &data)?)]
            }
            Self::Directory(directory) => vec![Part::Directory(directory)],
            Self::Ensemble(member) => vec![Part::Ensemble(member)],
            Self::Backup(bucket, Some(number)) => vec![Part::Backup(Folder::new(&bucket, number))],
            Self::Backup(bucket, None) => {
                let place = bucket.url().to_owned();
                let folders = wait(async move { Folder::all(&bucket).await })?;
                if folders.is_empty() {
                    return Err(Error::NoBackup { place });
                }
                folders.into_iter().map(Part::Backup).collect()
            }
        })
    }

    /// The history to which a point belongs, and the later ones that go on from it.
    pub(crate) fn parts_from(&self, cx: &Work, point: Point) -> Result<Vec<Part>> {
        let mut parts = self.parts(cx)?;
        let (Self::Backup(bucket, None), 2..) = (self, parts.len()) else {
            return Ok(parts);
        };
        let source = self.clone();
        let open = wait(async move { source.open_histories().await })?;
        let place = bucket.url().to_owned();
        if open.len() > 1 {
            // A damaged one may have ended the others.
            for number in &open {
                beginning(&Folder::new(bucket, *number))?;
            }
            return Err(Error::Undecided { place, open });
        }
        if point == Point::Latest {
            return Ok(parts.split_off(parts.len() - 1));
        }
        let source = self.clone();
        let abandoned = wait(async move { source.abandoned_histories().await })?;
        parts.retain(|part| !matches!(part, Part::Backup(it) if abandoned.contains(&it.number)));
        // Without abandoned ones, the oldest history says itself that a point is too early.
        for index in (usize::from(abandoned.is_empty())..parts.len()).rev() {
            if let Part::Backup(folder) = &parts[index] {
                let Beginning { first, .. } = beginning(folder)?;
                if point.includes(first.zxid, first.time) {
                    return Ok(parts.split_off(index));
                }
            }
        }
        // Damage may be why they seem abandoned.
        for number in &abandoned {
            beginning(&Folder::new(bucket, *number))?;
        }
        if abandoned.is_empty() || point == Point::Zxid(Zxid::ZERO) {
            return Ok(parts);
        }
        Err(Error::Abandoned {
            place,
            point: point.to_string(),
            folders: abandoned.into_iter().map(format::folder_name).collect(),
        })
    }
}

/// One history of a source, not yet opened. Its methods block.
#[derive(Clone)]
pub(crate) enum Part {
    Directory(Directory),
    Single(Single),
    Backup(Folder),
    Ensemble(Member),
}

impl Part {
    pub(crate) fn open(&self) -> Result<Box<dyn Archive>> {
        Ok(match self {
            Self::Directory(directory) => Box::new(Files::open(directory)?),
            Self::Single(single) => Box::new(single.clone()),
            Self::Backup(folder) => Box::new(wait(Stored::open(folder.clone()))?),
            Self::Ensemble(member) => Box::new(wait(Live::open(member.clone()))?),
        })
    }

    pub(crate) fn place(&self) -> String {
        match self {
            Self::Directory(directory) => directory.data.display().to_string(),
            Self::Single(single) => single.place().to_owned(),
            Self::Backup(folder) => folder.bucket.url().to_owned(),
            Self::Ensemble(_) => crate::member::PLACE.to_owned(),
        }
    }

    pub(crate) fn tree_at(&self, cx: &Work, point: Point) -> Result<Tree> {
        match self {
            Self::Ensemble(member) if point == Point::Latest => Ok(Tree {
                replica: member.clone().tree_now(cx)?,
                warnings: Vec::new(),
            }),
            Self::Ensemble(_) | Self::Backup(_) | Self::Single(_) => {
                archive::tree_at(cx, &*self.open()?, point)
            }
            Self::Directory(directory) => {
                let files = Files::open(directory)?;
                let mut tree = archive::tree_at(cx, &files, point)?;
                tree.warnings.extend(files.doubt()?);
                Ok(tree)
            }
        }
    }

    /// Passes each transaction after a point to `take`, with its size.
    pub(crate) fn each_after(
        &self,
        cx: &Work,
        after: Point,
        mut take: impl FnMut(TxnEntry, usize) -> Result<()>,
    ) -> Result<()> {
        let archive = self.open()?;
        let limit = after.limit();
        let from = match limit > archive.oldest() && archive.can_begin_at(limit)? {
            true => limit,
            false => archive::base(&*archive, after, limit)?.unwrap_or(archive.oldest()),
        };
        let mut has_begun = false;
        for record in archive.log(from)? {
            let record = record?;
            cx.count(Step::ReadLog, 1)?;
            has_begun |= !after.includes(record.zxid, record.time);
            if has_begun {
                let size = record.bytes.len();
                take(record.decode(archive.place())?, size)?;
            }
        }
        Ok(())
    }

    /// The highest epoch that is known here, even if the history is damaged.
    pub(crate) fn highest_epoch(&self) -> Result<Epoch> {
        match self.clone() {
            Self::Directory(directory) => directory.highest_epoch(),
            Self::Single(single) => Ok(single.oldest().epoch()),
            Self::Ensemble(member) => Ok(wait(Live::open(member))?.newest.epoch()),
            Self::Backup(folder) => wait(async move {
                match folder.note::<Head>(Object::Head).await {
                    Err(error) if error.is_damage() => {}
                    head => return Ok(head?.last.zxid.epoch()),
                }
                let listing = folder.list().await?;
                Ok(listing
                    .segments
                    .into_keys()
                    .chain(listing.snapshots)
                    .max()
                    .unwrap_or_default()
                    .epoch())
            }),
        }
    }

    fn range(&self, cx: &Work) -> Result<History> {
        let range = |archive: &dyn Archive, last, until| {
            let (place, first) = (self.place(), archive.oldest());
            Ok(History {
                place,
                origin: None,
                ensemble: None,
                first,
                since: archive.time_of(first)?,
                last,
                until,
                bytes: None,
            })
        };
        match self {
            Self::Backup(folder) => {
                let stored = wait(Stored::open(folder.clone()))?;
                let beginning = stored.beginning()?;
                let (last, until) = stored.end()?;
                Ok(History {
                    origin: Some((folder.number, beginning.origin)),
                    ensemble: beginning.ensemble.map(|it| it.0),
                    bytes: Some(stored.listing.bytes),
                    ..range(&stored, last, until)?
                })
            }
            Self::Single(single) => range(single, single.oldest(), None),
            Self::Ensemble(member) => {
                let live = wait(Live::open(member.clone()))?;
                range(&live, live.newest, live.time_of(live.newest)?)
            }
            Self::Directory(directory) => {
                let files = Files::open(directory)?;
                let mut last = files.snapshot(Point::Latest.limit())?.unwrap_or_default();
                for record in files.records(last)? {
                    last = record?.zxid;
                    cx.count(Step::ReadLog, 1)?;
                }
                range(&files, last, files.time_of(last)?)
            }
        }
    }

    fn check(&self, cx: &Work) -> Result<Checked> {
        let mut checked = Checked {
            place: self.place(),
            ..Checked::default()
        };
        let Some(archive) = Error::sift(self.open(), &mut checked.damage)? else {
            return Ok(checked);
        };
        if let Self::Backup(folder) = self {
            Error::sift(beginning(folder), &mut checked.damage)?;
        }
        let mut last = archive.oldest();
        let read = archive.log(last).and_then(|mut log| {
            log.try_for_each(|record| {
                last = record?.decode(archive.place())?.header.zxid;
                checked.transactions += 1;
                cx.count(Step::ReadLog, 1)
            })
        });
        Error::sift(read, &mut checked.damage)?;
        let mut not_after = Point::Latest.limit();
        while let Some(snapshot) = archive.snapshot(not_after)? {
            if Error::sift(archive::load(cx, &*archive, snapshot), &mut checked.damage)?.is_some() {
                checked.snapshots += 1;
                checked.good_until = (snapshot <= last).then_some(last);
            }
            not_after = Point::Before(snapshot).limit();
        }
        if let Self::Directory(directory) = self
            && let Some(missing) = directory.missing_log()?
        {
            // The log is probably elsewhere, so nobody should settle for the snapshot.
            checked.good_until = None;
            checked.damage.push(missing);
        }
        Ok(checked)
    }
}

fn beginning(folder: &Folder) -> Result<Beginning> {
    let folder = folder.clone();
    wait(async move { folder.note(Object::Beginning).await })
}

/// Transactions cross from the reading thread to the caller in batches of this size.
const BATCH_BYTES: usize = 256 << 10;
