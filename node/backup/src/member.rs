//! A running server as a source, by the requests `ReadSnapshot` and `ReadLog`.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt};
use jiff::Timestamp;
use node_core::proto::client::{LogPart, LogStart, Request, Response, SnapshotPart};
use node_core::proto::code::ErrorCode;
use node_core::replica::Replica;
use node_core::zxid::Zxid;
use node_storage::snapshot::SnapshotTrailer;

use crate::archive::{Archive, Body, Records};
use crate::error::{Error, FORBIDDEN, Result};
use crate::record::Record;
use crate::work::{Work, prefetch, wait};

/// A session of the superuser with a server. Make one from a client that has no chroot, and read
/// one snapshot at a time.
#[derive(Clone)]
pub struct Member {
    request: Arc<dyn Fn(Request) -> BoxFuture<'static, Result<Answer>> + Send + Sync>,
    /// The id of its ensemble. A standalone server has none.
    pub ensemble: Option<u64>,
}

/// A server's answer to a request.
pub type Answer = std::result::Result<Response, ErrorCode>;

type File = BoxStream<'static, Result<Bytes>>;

impl Member {
    /// A member that `request` reaches in any way.
    pub fn new<F: Future<Output = Result<Answer>> + Send + 'static>(
        request: impl Fn(Request) -> F + Send + Sync + 'static,
    ) -> Self {
        Self {
            request: Arc::new(move |asked| request(asked).boxed()),
            ensemble: None,
        }
    }

    /// Waits until the server has every write that was acknowledged so far.
    pub(crate) async fn sync(&self) -> Result<()> {
        match self.ask(Request::Sync { path: "/".into() }).await? {
            Ok(_) => Ok(()),
            other => Err(refused(other)),
        }
    }

    /// A part of the log, and its records.
    pub(crate) async fn log(&self, from: Zxid) -> Result<(LogPart, Vec<Record>)> {
        Self::checked(from, self.ask(Request::ReadLog { from }).await?)
    }

    fn checked(from: Zxid, answer: Answer) -> Result<(LogPart, Vec<Record>)> {
        let mut part = match answer {
            Ok(Response::Log(part)) => part,
            other => return Err(refused(other)),
        };
        let (mut records, mut last) = (Vec::with_capacity(part.records.len()), from);
        for bytes in std::mem::take(&mut part.records) {
            let record = Record::parse(bytes).map_err(Error::ensemble)?;
            if !(record.zxid.follows(last) || records.is_empty() && record.zxid == from) {
                return Err(Error::ensemble(format!(
                    "the server has sent {} after {last}",
                    record.zxid
                )));
            }
            last = record.zxid;
            records.push(record);
        }
        if part.start == LogStart::Found && last == from && from < part.newest {
            return Err(Error::ensemble(format!(
                "the server is at {}, but has sent nothing after {from}",
                part.newest
            )));
        }
        Ok((part, records))
    }

    /// The zxids of the oldest snapshot and of the last acknowledged write.
    pub(crate) async fn range(&self) -> Result<(Zxid, Zxid)> {
        self.sync().await?;
        let (part, _) = self.log(Zxid(i64::MAX)).await?;
        Ok((part.oldest, part.newest))
    }

    /// Begins a snapshot that has every write that was acknowledged so far.
    pub(crate) async fn snapshot_now(&self) -> Result<(Zxid, File)> {
        self.sync().await?;
        self.snapshot(SnapshotPart::NOW)
            .await?
            .ok_or_else(|| refused(Err(ErrorCode::NO_NODE)))
    }

    /// The tree with every write that was acknowledged so far. This blocks.
    pub(crate) fn tree_now(self, cx: &Work) -> Result<Replica> {
        let (zxid, file) = wait(async move { self.snapshot_now().await })?;
        Ok(Body::load(cx, PLACE, zxid, |body| body.download(SNAPSHOT, file))?.0)
    }

    async fn snapshot(&self, not_after: Zxid) -> Result<Option<(Zxid, File)>> {
        let part_at = move |offset| Request::ReadSnapshot { not_after, offset };
        let mut window = Window::new(self.clone());
        let first = match window.next(|| part_at(0)).await? {
            Ok(Response::Snapshot(part)) => part,
            Err(ErrorCode::NO_NODE) => return Ok(None),
            other => return Err(refused(other)),
        };
        // All parts but the last have one size.
        let size = first.bytes.len() as i64;
        let start = (window, 0, first.is_last);
        let rest = stream::try_unfold(start, move |(mut window, mut asked, is_over)| async move {
            if is_over {
                return Ok(None);
            }
            let next = || {
                asked += size;
                part_at(asked)
            };
            match window.next(next).await? {
                Ok(Response::Snapshot(it)) => Ok(Some((it.bytes, (window, asked, it.is_last)))),
                other => Err(refused(other)),
            }
        });
        let file = stream::iter([Ok(first.bytes)]).chain(rest).boxed();
        Ok(Some((first.zxid, file)))
    }

    /// Ends the session if the server answers. Otherwise it expires by itself.
    pub(crate) async fn close(&self) {
        drop(
            tokio::time::timeout(
                Duration::from_secs(2),
                (self.request)(Request::CloseSession),
            )
            .await,
        );
    }

    /// Sends the request at once.
    fn ask(&self, request: Request) -> BoxFuture<'static, Result<Answer>> {
        let answer = (self.request)(request);
        let late = |_| Error::ensemble(format!("the server has not answered for {TIME_LIMIT:?}"));
        async move {
            tokio::time::timeout(TIME_LIMIT, answer)
                .await
                .map_err(late)?
        }
        .boxed()
    }
}

/// Requests for parts that are in flight together, so that the distance does not limit a transfer.
struct Window {
    member: Member,
    asked: VecDeque<BoxFuture<'static, Result<Answer>>>,
    /// On a slow link, the session's pings would wait behind the parts.
    is_fast: bool,
}

impl Window {
    fn new(member: Member) -> Self {
        Self {
            member,
            asked: VecDeque::new(),
            is_fast: false,
        }
    }

    /// Fills the window with the next requests, and returns the oldest answer.
    async fn next(&mut self, mut request: impl FnMut() -> Request) -> Result<Answer> {
        while self.asked.len() < if self.is_fast { PARTS_IN_FLIGHT } else { 1 } {
            self.asked.push_back(self.member.ask(request()));
        }
        let began = Instant::now();
        let answer = self.asked.pop_front().expect("it was filled").await;
        self.is_fast = began.elapsed() < FAST_PART;
        answer
    }

    /// The part of the log from `from` on, if the last one ended there. A server of 0.6.0 does not
    /// go on by itself, and neither does one that another reader has used meanwhile.
    async fn log(&mut self, from: Zxid) -> Result<(LogPart, Vec<Record>)> {
        if self.is_fast {
            let go_on = || Request::ReadLog {
                from: LogPart::NEXT,
            };
            let part = Member::checked(from, self.next(go_on).await?).ok();
            let begins_there =
                |it: &(_, Vec<Record>)| it.1.first().is_some_and(|it| it.zxid == from);
            if let Some(part) = part.filter(begins_there) {
                return Ok(part);
            }
            self.asked.clear();
            self.is_fast = false;
            return self.member.log(from).await;
        }
        self.asked.clear();
        Member::checked(from, self.next(|| Request::ReadLog { from }).await?)
    }
}

/// The history that a server had when this was opened.
pub(crate) struct Live {
    member: Member,
    oldest: Zxid,
    pub(crate) newest: Zxid,
}

impl Live {
    pub(crate) async fn open(member: Member) -> Result<Self> {
        let (oldest, newest) = member.range().await?;
        Ok(Self {
            member,
            oldest,
            newest,
        })
    }

    fn file(&self, not_after: Zxid) -> Result<Option<(Zxid, File)>> {
        let member = self.member.clone();
        wait(async move { member.snapshot(not_after).await })
    }
}

impl Archive for Live {
    fn place(&self) -> &str {
        PLACE
    }

    fn oldest(&self) -> Zxid {
        self.oldest
    }

    fn snapshot(&self, not_after: Zxid) -> Result<Option<Zxid>> {
        if not_after < self.oldest {
            return Ok(None);
        }
        Ok(self.file(not_after.min(self.newest))?.map(|(zxid, _)| zxid))
    }

    fn read(&self, snapshot: Zxid, body: &mut Body<'_>) -> Result<SnapshotTrailer> {
        let file = self.file(snapshot)?.filter(|(zxid, _)| *zxid == snapshot);
        body.download(SNAPSHOT, file.ok_or_else(|| purged(snapshot))?.1)
    }

    fn records(&self, from: Zxid) -> Result<Records<'_>> {
        let newest = self.newest;
        let parts = stream::try_unfold(
            (Window::new(self.member.clone()), None),
            move |(mut window, last): (Window, Option<Zxid>)| async move {
                if last >= Some(newest) {
                    return Ok(None);
                }
                let from = last.unwrap_or(from);
                let (part, mut records) = window.log(from).await?;
                if part.start != LogStart::Found || part.newest < newest {
                    return Err(purged(from));
                }
                let end = records.last().map_or(from, |record| record.zxid);
                records.retain(|record| Some(record.zxid) > last && record.zxid <= newest);
                Ok(Some((records, (window, Some(end)))))
            },
        );
        Ok(Box::new(prefetch(parts, 2).flat_map(|part| match part {
            Ok(records) => records.into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error)],
        })))
    }

    fn can_begin_at(&self, zxid: Zxid) -> Result<bool> {
        let member = self.member.clone();
        Ok(wait(async move { member.log(zxid).await })?.0.start == LogStart::Found)
    }

    fn time_of(&self, snapshot: Zxid) -> Result<Option<Timestamp>> {
        // One part is enough, and `records` would ask for a whole window of them.
        let member = self.member.clone();
        let (part, records) = wait(async move { member.log(snapshot).await })?;
        match part.start {
            LogStart::Found => Ok(records.first().map(|record| record.time)),
            _ => Err(purged(snapshot)),
        }
    }

    fn until(&self) -> Option<Timestamp> {
        None
    }
}

fn purged(zxid: Zxid) -> Error {
    Error::ensemble(format!(
        "the server no longer has {zxid}. Try another server, or a backup"
    ))
}

fn refused(answer: Answer) -> Error {
    Error::ensemble(match answer {
        Err(ErrorCode::NO_AUTH) => FORBIDDEN,
        Err(ErrorCode::UNIMPLEMENTED) => {
            "the server is Apache's or an older one, and does not send its history. Read its data directory"
        }
        Err(ErrorCode::NO_NODE) => "the server keeps no files. Ask a voter",
        Err(ErrorCode::THROTTLED_OP) => {
            "the server is busy or has no leader. Try again, or another server"
        }
        Err(ErrorCode::SYSTEM_ERROR) => {
            "the server cannot read its files, and logs why. Try another server"
        }
        Err(ErrorCode::BAD_ARGUMENTS) => "the snapshot was interrupted. Try again",
        Err(code) => return Error::ensemble(format!("the server has answered {code:?}")),
        Ok(_) => "the server's answer does not fit the request",
    })
}

pub(crate) const PLACE: &str = "the ensemble";
const SNAPSHOT: &str = "from the ensemble";

/// The time for one answer.
const TIME_LIMIT: Duration = Duration::from_secs(20);
/// 8 MiB, which take at most four seconds on a link that counts as fast.
const PARTS_IN_FLIGHT: usize = 16;
const FAST_PART: Duration = Duration::from_millis(250);
