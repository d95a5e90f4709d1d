//! The handle of a session, with a method for each operation.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use node_wire::proto::client::{ClientInfo, Names, OpCode, Request, Response};
use node_wire::proto::code::ErrorCode;
use node_wire::proto::data::{Acl, AclList, Stat};
use tokio::sync::{mpsc, oneshot};

use crate::MultiResult;
use crate::chroot::{Chroot, path_of};
use crate::error::Error;
use crate::frames::Ticket;
use crate::op::{self, ANY_VERSION, CreateOptions};
use crate::session::{Call, Command};
use crate::state::{SharedState, State, States};
use crate::watch::{Watch, WatchStream};
use crate::watchers::{Kind, Watcher};

/// A session. Clones are cheap and share it. When the last one is dropped, the session is closed in
/// the background.
///
/// A `version` of `None` matches any version. Null data is read as empty; [`Client::request`] tells
/// the two apart.
#[derive(Clone, Debug)]
pub struct Client {
    pub(crate) commands: mpsc::UnboundedSender<Command>,
    pub(crate) state: SharedState,
    pub(crate) root: Chroot,
    pub(crate) ticket: Ticket,
    pub(crate) timeout: Duration,
}

/// Takes the result out of the one kind of response that an operation has.
type Pick<T> = fn(Result<Response, Error>) -> Result<T, Error>;

macro_rules! pick {
    ($response:pat => $result:expr) => {
        |answer| match answer? {
            $response => Ok($result),
            other => unreachable!("the table of operations has another reply than {other:?}"),
        }
    };
}

const NOTHING: Pick<()> = |answer| answer.map(drop);
const STAT: Pick<Stat> = pick!(Response::Stat(stat) => stat);
const DATA: Pick<(Bytes, Stat)> =
    pick!(Response::Data(data, stat) => (data.unwrap_or_default(), stat));
const CHILDREN: Pick<(Vec<String>, Stat)> =
    pick!(Response::NamesStat(names, stat) => (strings(&names), stat));
const RESULTS: Pick<Vec<MultiResult>> = pick!(Response::Multi(results) => results);
const STAT_IF_ANY: Pick<Option<Stat>> = |answer| match answer {
    Err(error) if error.code() == Some(ErrorCode::NO_NODE) => Ok(None),
    answer => STAT(answer).map(Some),
};

/// # Reading
impl Client {
    /// Reads a node's data.
    pub fn get(&self, path: &str) -> Pending<(Bytes, Stat)> {
        self.call(op::get(path), DATA)
    }

    /// Like [`get`](Self::get), but sees every write that was acknowledged to any client before
    /// this call. It costs a [`sync`](Self::sync).
    ///
    /// This also holds if the client reconnects in between: no server takes a session that has seen
    /// more than it has. If the connection is lost, the call fails and can be repeated. A read-only
    /// server refuses it. With Apache's servers, a leader that was replaced without knowing it may
    /// still give old data.
    pub fn get_linearizable(
        &self,
        path: &str,
    ) -> impl Future<Output = Result<(Bytes, Stat), Error>> + use<> {
        let (synced, read) = (self.sync(path), self.get(path));
        async {
            // The read may succeed although the sync has failed.
            synced.await?;
            read.await
        }
    }

    /// Reads a node's stat, or `None` if it does not exist.
    pub fn exists(&self, path: &str) -> Pending<Option<Stat>> {
        let path = path.into();
        self.call(Request::Exists { path, watch: false }, STAT_IF_ANY)
    }

    /// Lists the names of a node's children, in no particular order.
    pub fn children(&self, path: &str) -> Pending<(Vec<String>, Stat)> {
        let path = path.into();
        self.call(Request::GetChildren2 { path, watch: false }, CHILDREN)
    }

    /// Counts all nodes below a node.
    pub fn count_descendants(&self, path: &str) -> Pending<i32> {
        let request = Request::GetAllChildrenNumber { path: path.into() };
        self.call(request, pick!(Response::Number(count) => count))
    }

    /// Lists the ephemeral nodes of this session whose paths begin with `prefix`.
    pub fn ephemerals(&self, prefix: &str) -> Pending<Vec<String>> {
        let prefix = Some(prefix.into());
        self.call(
            Request::GetEphemerals { prefix },
            pick!(Response::Names(paths) => strings(&paths)),
        )
    }

    /// Reads a node's ACL.
    pub fn acl(&self, path: &str) -> Pending<(Vec<Acl>, Stat)> {
        let request = Request::GetAcl { path: path.into() };
        self.call(request, pick!(Response::Acl(acl, stat) => (acl, stat)))
    }

    /// Sends several of [`op::get`] and [`op::children`] as one request. Each succeeds or fails by
    /// itself.
    pub fn multi_read(
        &self,
        reads: impl IntoIterator<Item = Request>,
    ) -> Pending<Vec<MultiResult>> {
        self.call(Request::MultiRead(Vec::from_iter(reads)), RESULTS)
    }

    /// Lets the server catch up with the leader, so that later reads see the earlier writes of
    /// other clients.
    pub fn sync(&self, path: &str) -> Pending<()> {
        self.call(Request::Sync { path: path.into() }, NOTHING)
    }
}

/// # Writing
impl Client {
    /// Creates a node. Returns its path, which ends with a number if the mode is sequential.
    pub fn create(
        &self,
        path: &str,
        data: impl Into<Bytes>,
        options: impl Into<CreateOptions>,
    ) -> Pending<(String, Stat)> {
        self.call(
            op::create(path, data, options),
            pick!(Response::PathStat(path, stat) => (path, stat)),
        )
    }

    /// Replaces a node's data. A server closes the connection if a request exceeds its
    /// `jute.maxbuffer`, by default 1 MB.
    pub fn set(&self, path: &str, data: impl Into<Bytes>, version: Option<i32>) -> Pending<Stat> {
        self.call(op::set(path, data, version), STAT)
    }

    /// Deletes a node that has no children.
    pub fn delete(&self, path: &str, version: Option<i32>) -> Pending<()> {
        self.call(op::delete(path, version), NOTHING)
    }

    /// Replaces a node's ACL. The version is [`Stat::aversion`].
    pub fn set_acl(
        &self,
        path: &str,
        acl: impl Into<AclList>,
        version: Option<i32>,
    ) -> Pending<Stat> {
        let (path, acl, version) = (path.into(), acl.into(), version.unwrap_or(ANY_VERSION));
        self.call(Request::SetAcl { path, acl, version }, STAT)
    }

    /// Carries out all of these [writes](op), or none: see [`Error::Aborted`].
    pub fn multi(&self, writes: impl IntoIterator<Item = Request>) -> Pending<Vec<MultiResult>> {
        self.call(Request::Multi(Vec::from_iter(writes)), |answer| {
            let results = RESULTS(answer)?;
            for (index, result) in results.iter().enumerate() {
                if let MultiResult::Error(code) = *result
                    && code != ErrorCode::OK
                {
                    return Err(Error::Aborted { index, code });
                }
            }
            Ok(results)
        })
    }
}

/// # Watching
impl Client {
    /// Like [`get`](Self::get), with a watch for the node's next change or its deletion.
    pub fn get_and_watch(
        &self,
        path: &str,
    ) -> impl Future<Output = Watching<(Bytes, Stat)>> + use<> {
        let path = path.into();
        self.once(Request::GetData { path, watch: true }, Kind::Data, DATA)
    }

    /// Like [`exists`](Self::exists), with a watch for the node's creation, its next change or its
    /// deletion.
    pub fn exists_and_watch(
        &self,
        path: &str,
    ) -> impl Future<Output = Watching<Option<Stat>>> + use<> {
        let path = path.into();
        self.once(
            Request::Exists { path, watch: true },
            Kind::Exist,
            STAT_IF_ANY,
        )
    }

    /// Like [`children`](Self::children), with a watch for the next change of the list, or the
    /// node's deletion.
    pub fn children_and_watch(
        &self,
        path: &str,
    ) -> impl Future<Output = Watching<(Vec<String>, Stat)>> + use<> {
        let path = path.into();
        self.once(
            Request::GetChildren2 { path, watch: true },
            Kind::Child,
            CHILDREN,
        )
    }

    /// Watches a node and its list of children until the stream is dropped. The node need not
    /// exist.
    pub fn watch(&self, path: &str) -> impl Future<Output = Result<WatchStream, Error>> + use<> {
        self.add_watch(path.into(), Kind::Persistent)
    }

    /// Watches a node and all nodes below it until the stream is dropped. The node need not exist.
    ///
    /// ```no_run
    /// use futures_util::StreamExt;
    /// use node_client::Notice;
    ///
    /// # async fn example(client: node_client::Client) -> Result<(), node_client::Error> {
    /// let mut jobs = client.watch_tree("/jobs").await?;
    /// while let Some(notice) = jobs.next().await {
    ///     match notice {
    ///         Notice::Event(event) => println!("{:?} {}", event.kind, event.path),
    ///         Notice::Reconnected => println!("{:?}", client.children("/jobs").await?),
    ///         Notice::Ended(end) => return Err(end.into()),
    ///     }
    /// }
    /// # Ok(()) }
    /// ```
    pub fn watch_tree(
        &self,
        path: &str,
    ) -> impl Future<Output = Result<WatchStream, Error>> + use<> {
        self.add_watch(path.into(), Kind::Recursive)
    }

    fn add_watch(
        &self,
        path: String,
        kind: Kind,
    ) -> impl Future<Output = Result<WatchStream, Error>> + use<> {
        let mode = i32::from(kind == Kind::Recursive);
        let (added, stream) = self.call_and_watch(Request::AddWatch { path, mode }, kind, NOTHING);
        async { added.await.map(|()| stream) }
    }

    fn once<T>(
        &self,
        request: Request,
        kind: Kind,
        pick: Pick<T>,
    ) -> impl Future<Output = Watching<T>> + use<T> {
        let (read, stream) = self.call_and_watch(request, kind, pick);
        async { Ok((read.await?, Watch(stream))) }
    }

    fn call_and_watch<T>(
        &self,
        mut request: Request,
        kind: Kind,
        pick: Pick<T>,
    ) -> (Pending<T>, WatchStream) {
        let entered = self.root.enter(&mut request);
        let (notices, receiver) = mpsc::unbounded_channel();
        let stream = WatchStream {
            notices: receiver,
            commands: self.commands.downgrade(),
            root: self.root.clone(),
            path: path_of(&mut request).cloned().unwrap_or_default(),
        };
        (
            self.queue(entered, request, Some(Watcher { kind, notices }), pick),
            stream,
        )
    }
}

/// The result of a read, with its watch.
type Watching<T> = Result<(T, Watch), Error>;

/// # The session and the ensemble
impl Client {
    /// Sends any request. The chroot applies to Apache's operations only. The events of a watch
    /// that is set this way are dropped.
    pub fn request(&self, request: Request) -> Pending<Response> {
        self.call(request, |answer| answer)
    }

    /// The same session, with `path` as its root.
    pub fn chroot(&self, path: &str) -> Result<Self, Error> {
        Ok(Self {
            root: self.root.below(path)?,
            ..self.clone()
        })
    }

    /// Adds an identity to this connection and all later ones. For the scheme `digest`, the
    /// credentials are `user:password`.
    pub fn authenticate(&self, scheme: &str, credentials: impl Into<Bytes>) -> Pending<()> {
        let (scheme, auth) = (scheme.into(), credentials.into());
        self.call(Request::Auth { scheme, auth }, NOTHING)
    }

    /// Lists the identities of this client.
    pub fn who_am_i(&self) -> Pending<Vec<ClientInfo>> {
        self.call(Request::WhoAmI, pick!(Response::Clients(all) => all))
    }

    /// Reads the ensemble's membership, whatever the chroot is.
    pub fn config(&self) -> Pending<(Bytes, Stat)> {
        self.queue(Ok(()), op::get("/zookeeper/config"), None, DATA)
    }

    /// Changes the membership, and returns the new one. `joining` has lines like
    /// `server.4=d:2888:3888;2181`, and `leaving` has ids.
    pub fn reconfig(
        &self,
        joining: &[String],
        leaving: &[String],
        version: Option<i64>,
    ) -> Pending<(Bytes, Stat)> {
        let list = |items: &[String]| (!items.is_empty()).then(|| items.join(","));
        let request = Request::Reconfig {
            joining: list(joining),
            leaving: list(leaving),
            new_members: None,
            from_config: version.unwrap_or(ANY_VERSION.into()),
        };
        self.call(request, DATA)
    }

    /// The session's id and password.
    #[must_use]
    pub fn ticket(&self) -> &Ticket {
        &self.ticket
    }

    /// The session timeout that the first server granted.
    #[must_use]
    pub fn session_timeout(&self) -> Duration {
        self.timeout
    }

    /// The current state.
    #[must_use]
    pub fn state(&self) -> State {
        self.state.get()
    }

    /// The current state and every later one.
    #[must_use]
    pub fn states(&self) -> States {
        self.state.subscribe()
    }

    /// Ends the session for all clones, after the earlier requests. Without a connection it fails
    /// at once, and the session is left to expire.
    pub fn close(&self) -> Pending<()> {
        self.call(Request::CloseSession, NOTHING)
    }

    fn call<T>(&self, mut request: Request, pick: Pick<T>) -> Pending<T> {
        self.queue(self.root.enter(&mut request), request, None, pick)
    }

    fn queue<T>(
        &self,
        valid: Result<(), Error>,
        request: Request,
        watcher: Option<Watcher>,
        pick: Pick<T>,
    ) -> Pending<T> {
        let (op, (reply, answer)) = (request.op(), oneshot::channel());
        let call = Box::new(Call {
            request,
            watcher,
            reply: Some(reply),
        });
        if let Err(error) = valid {
            call.answer(Err(error));
        } else if let Err(mpsc::error::SendError(Command::Call(call))) =
            self.commands.send(Command::Call(call))
            && let State::Ended(end) = self.state()
        {
            call.answer(Err(end.into()));
        }
        Pending {
            answer,
            op,
            root: self.root.clone(),
            pick,
        }
    }
}

/// A future of the result of a request that is already queued. It does not borrow the client.
#[derive(Debug)]
#[must_use = "the request is sent in any case, but it may fail"]
pub struct Pending<T> {
    answer: oneshot::Receiver<Result<Response, Error>>,
    op: OpCode,
    root: Chroot,
    pick: Pick<T>,
}

impl<T> Future for Pending<T> {
    type Output = Result<T, Error>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let answer = ready!(Pin::new(&mut self.answer).poll(cx))
            .map_err(|_| Error::ConnectionLost("the client's runtime has shut down".into()))?;
        Poll::Ready((self.pick)(
            answer.map(|response| self.root.leave(self.op, response)),
        ))
    }
}

fn strings(names: &Names) -> Vec<String> {
    names.iter().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    /// The read may have waited for the next connection, whose server lags.
    #[test]
    fn a_linearizable_read_fails_with_its_sync() {
        let (commands, mut queue) = mpsc::unbounded_channel();
        let client = Client {
            commands,
            state: SharedState::default(),
            root: Chroot::default(),
            ticket: Ticket::NEW,
            timeout: Duration::ZERO,
        };
        let (read, lost) = (
            client.get_linearizable("/a"),
            Error::ConnectionLost("reset".into()),
        );
        let old = Response::Data(None, Stat::default());
        for (op, answer) in [
            (OpCode::Sync, Err(lost.clone())),
            (OpCode::GetData, Ok(old)),
        ] {
            let Ok(Command::Call(call)) = queue.try_recv() else {
                panic!("{op:?} is not queued");
            };
            assert_eq!(call.request.op(), op);
            call.answer(answer);
        }
        assert_eq!(read.now_or_never(), Some(Err(lost)));
    }
}
