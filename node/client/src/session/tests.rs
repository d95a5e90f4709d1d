//! The session against a server that the test plays.

use node_wire::jute::Reader;
use node_wire::proto::client::{EventType, RequestHeader, write_event, write_reply};
use node_wire::proto::data::Stat;
use tokio::sync::mpsc;

use super::*;
use crate::frames::take_frame;
use crate::op;
use crate::watchers::{Kind, Notice};

const SECOND: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(30);

type Answer = oneshot::Receiver<Result<Response, Error>>;
type Notices = mpsc::UnboundedReceiver<Notice>;

struct Play {
    session: Session,
    now: Instant,
}

impl Play {
    fn new() -> Self {
        let now = Instant::now();
        let session = Session::new(now, Ticket::NEW, TIMEOUT, Vec::new());
        Self { session, now }
    }

    fn call(&mut self, request: Request, watcher: Option<Watcher>) -> Answer {
        let (reply, answer) = oneshot::channel();
        let call = Call {
            request,
            watcher,
            reply: Some(reply),
        };
        self.session.take(Command::Call(call.into()));
        answer
    }

    fn sent(&mut self) -> Vec<(i32, Request)> {
        let (mut out, mut all) = (BytesMut::new(), Vec::new());
        self.session.transmit(self.now, &mut out);
        while let Some(frame) = take_frame(&mut out, 200_000).unwrap() {
            let mut frame = Reader::new(frame);
            let header: RequestHeader = frame.read().unwrap();
            let op = OpCode::from_number(header.op).unwrap();
            all.push((header.xid, Request::read(op, &mut frame).unwrap()));
        }
        all
    }

    fn reply(
        &mut self,
        xid: i32,
        zxid: i64,
        result: Result<Response, ErrorCode>,
    ) -> Result<(), Stop> {
        let (zxid, err) = (Zxid(zxid), result.as_ref().err().map_or(0, |code| code.0));
        let mut out = BytesMut::new();
        write_reply(
            ReplyHeader { xid, zxid, err },
            result.ok().as_ref(),
            &mut out,
        );
        self.session.receive(out.freeze().slice(4..))
    }

    fn event(&mut self, kind: EventType, path: &str) {
        let mut out = BytesMut::new();
        write_event(Zxid(9), kind, path, &mut out);
        self.session.receive(out.freeze().slice(4..)).unwrap();
    }

    /// The session takes the kind from the watcher, so one operation does for all.
    fn request_watch(&mut self, kind: Kind, path: &str) -> (i32, Notices) {
        let (path, (notices, receiver)) = (path.into(), mpsc::unbounded_channel());
        drop(self.call(
            Request::Exists { path, watch: true },
            Some(Watcher { kind, notices }),
        ));
        (self.sent()[0].0, receiver)
    }

    fn grant(&mut self, xid: i32) {
        self.reply(xid, 5, Ok(Response::Stat(Stat::default())))
            .unwrap();
    }

    fn watch(&mut self, kind: Kind, path: &str) -> Notices {
        let (xid, notices) = self.request_watch(kind, path);
        self.grant(xid);
        notices
    }

    fn reconnect(&mut self) -> Vec<(i32, Request)> {
        self.session.disconnected("reset");
        self.session.connected(self.now, Ticket::NEW, TIMEOUT);
        self.sent()
    }
}

fn error(mut answer: Answer) -> Error {
    answer.try_recv().unwrap().unwrap_err()
}

#[test]
fn a_call_in_flight_fails_with_its_connection_and_one_that_waits_goes_on() {
    let mut play = Play::new();
    let lost = play.call(op::delete("/a", None), None);
    play.sent();
    let mut kept = play.call(op::delete("/b", None), None);
    assert_eq!(play.reconnect(), [(2, op::delete("/b", None))]);
    assert!(error(lost).may_have_been_carried_out());
    play.reply(2, 7, Ok(Response::Empty)).unwrap();
    assert_eq!(kept.try_recv().unwrap(), Ok(Response::Empty));
    assert_eq!(play.session.last_zxid, Zxid(7));
}

#[test]
fn the_end_tells_sent_calls_from_unsent_ones_and_reaches_the_watches() {
    let mut play = Play::new();
    let mut watch = play.watch(Kind::Data, "/a");
    let sent = play.call(op::set("/a", vec![0; OUTPUT_BYTES], None), None);
    let unsent = play.call(op::delete("/a", None), None);
    play.sent();
    play.session.end(&End::Expired);
    assert!(error(sent).may_have_been_carried_out());
    assert_eq!(error(unsent), End::Expired.into());
    assert_eq!(watch.try_recv(), Ok(Notice::Ended(End::Expired)));
}

#[test]
fn pings_count_from_the_last_request_and_timeouts_from_the_last_byte_heard() {
    let mut play = Play::new();
    let start = play.now;
    play.now += 9 * SECOND;
    assert_eq!(play.sent(), []);
    play.session.hear(play.now);
    play.now += SECOND;
    assert_eq!(play.sent()[0].1, Request::Ping);
    assert_eq!(play.session.wake_at(), start + 20 * SECOND);
    assert_eq!(play.session.leave_at(), start + 29 * SECOND);
    assert_eq!(play.session.give_up_at(), start + 49 * SECOND);
}

#[test]
fn each_kind_of_watch_sees_its_own_events() {
    use EventType::{NodeChildrenChanged, NodeCreated, NodeDataChanged, NodeDeleted};
    let kinds = [Kind::Data, Kind::Child, Kind::Persistent, Kind::Recursive];
    for (watched, event, path, counts) in [
        ("/a", NodeDataChanged, "/a", [1, 0, 2, 2]),
        ("/a", NodeDeleted, "/a", [1, 1, 2, 2]),
        ("/a", NodeChildrenChanged, "/a", [0, 1, 2, 0]),
        ("/a", NodeCreated, "/a/b/c", [0, 0, 0, 2]),
        ("/a", NodeCreated, "/ab", [0, 0, 0, 0]),
        ("/", NodeCreated, "/a", [0, 0, 0, 2]),
        ("/", NodeDataChanged, "/", [1, 0, 2, 2]),
    ] {
        let mut play = Play::new();
        let watches = kinds.map(|kind| play.watch(kind, watched));
        play.event(event, path);
        play.event(event, path);
        assert_eq!(watches.map(|it| it.len()), counts, "{event:?} {path}");
    }
}

#[test]
fn an_event_before_the_reply_is_not_for_the_new_watch() {
    let mut play = Play::new();
    let old = play.watch(Kind::Data, "/a");
    let (xid, new) = play.request_watch(Kind::Data, "/a");
    play.event(EventType::NodeDataChanged, "/a");
    play.grant(xid);
    assert_eq!((old.len(), new.len()), (1, 0));
}

#[test]
fn a_dropped_watch_leaves_the_server_only_when_no_other_needs_its_path() {
    let mut play = Play::new();
    drop(play.watch(Kind::Persistent, "/a"));
    let (xid, _other) = play.request_watch(Kind::Data, "/a");
    play.session.take(Command::Unwatch("/a".into()));
    play.grant(xid);
    assert_eq!(play.sent(), []);
    play.event(EventType::NodeDeleted, "/a");
    assert_eq!(play.sent()[0].1.op(), OpCode::RemoveWatches);
    assert_eq!(play.reconnect(), []);
}

#[test]
fn a_connection_that_breaks_between_two_pieces_of_watches_loses_no_event() {
    let mut play = Play::new();
    let _watches: Vec<_> = (0..200)
        .map(|n| play.watch(Kind::Data, &format!("/{n:01000}")))
        .collect();
    let _last = play.watch(Kind::Recursive, "/z");
    let pieces = play.reconnect();
    let ops: Vec<_> = pieces.iter().map(|(_, piece)| piece.op()).collect();
    assert_eq!(ops, [OpCode::SetWatches, OpCode::SetWatches2]);
    play.reply(SET_WATCHES_XID, 99, Ok(Response::Empty))
        .unwrap();
    assert!(play.reconnect() == pieces);
}

#[test]
fn an_unknown_operation_may_be_refused_ahead_of_its_turn() {
    let mut play = Play::new();
    let _earlier = play.call(op::get("/a"), None);
    let unknown = play.call(Request::WhoAmI, None);
    play.sent();
    let outcome = play.reply(2, -1, Err(ErrorCode::UNIMPLEMENTED));
    assert!(matches!(outcome, Err(Stop::Broken(_))));
    assert_eq!(error(unknown).code(), Some(ErrorCode::UNIMPLEMENTED));
}

#[test]
fn a_reply_that_makes_no_sense_breaks_the_connection() {
    let mut play = Play::new();
    let call = play.call(op::set("/a", "", None), None);
    play.sent();
    assert!(play.session.receive(Bytes::from("short")).is_err());
    assert!(play.reply(2, 1, Ok(Response::Empty)).is_err());
    assert!(play.reply(1, 1, Ok(Response::Empty)).is_err());
    play.reconnect();
    assert!(error(call).may_have_been_carried_out());
}

#[test]
fn nothing_is_sent_after_a_close() {
    let mut play = Play::new();
    play.session.close();
    assert_eq!(error(play.call(op::get("/a"), None)), End::Closed.into());
    assert_eq!(play.sent(), [(1, Request::CloseSession)]);
    let outcome = play.reply(1, 1, Ok(Response::Empty));
    assert!(matches!(outcome, Err(Stop::Ended(End::Closed))));
}
