//! No read and no watch crosses the border of a grant, even with `skipACL`.

use std::sync::Arc;

use node_core::limits::Limit;
use node_core::member::work::{Clients, Work, perform};
use node_core::proto::client::click_house::Filter;
use node_core::proto::client::multi::name_errors;
use node_core::proto::client::{ConnectResponse, EventType, SetWatches};
use node_core::proto::txn::TxnEntry;
use node_core::replica::confinement::{Confinement, lost_grants};
use node_core::replica::long_read::LongRead;
use node_core::replica::read::out_of_reach;

use super::*;

const GRANT: &str = "/zookeeper/grants/ann";

/// A server with one client. Ann has `/apps/ann` without `/apps/ann/bob`, which is Bob's.
pub(super) struct Reader {
    pub(super) replica: Replica,
    pub(super) watches: WatchTable,
    client: Client,
}

struct Client {
    ids: Arc<[Id]>,
    heard: Vec<String>,
}

impl Reader {
    pub(super) fn new(mode: Confinement, user: &str) -> Self {
        let mut replica = Replica::new(TreeOptions {
            skip_acl: true,
            ..TreeOptions::default()
        });
        for (path, data) in [
            ("/apps", ""),
            ("/apps/ann", ""),
            ("/apps/ann/bob", ""),
            ("/apps/ann/bob/x", ""),
            ("/apps/ann/lock", "held"),
            ("/apps/anna", ""),
            ("/zookeeper/grants", ""),
            (GRANT, "/apps/ann\nsasl:ann"),
            (
                "/zookeeper/grants/bob",
                "/apps/ann/bob\nno identity\nsasl:bob",
            ),
        ] {
            apply(
                &mut replica,
                &create(path, Some(data.as_bytes()), Acl::open(), data == "held"),
            );
        }
        replica.confine(mode);
        replica.announces_extensions = true;
        let (scheme, id) = ("sasl".into(), user.into());
        let client = Client {
            ids: [Id { scheme, id }].into(),
            heard: Vec::new(),
        };
        Self {
            replica,
            watches: WatchTable::new(),
            client,
        }
    }

    pub(super) fn ask(&mut self, request: &Request) -> Result<Response, ErrorCode> {
        let (caller, mut missed) = (self.client.caller(), Vec::new());
        let answer = read(
            &self.replica,
            &mut self.watches,
            &caller,
            request,
            &mut missed,
        );
        self.client
            .heard
            .extend(missed.into_iter().map(|(_, path)| path));
        answer
    }

    /// The answer to a `multiRead` that is made in pieces for ClickHouse's client.
    pub(super) fn ask_long(&mut self, request: &Request) -> Response {
        let Self {
            replica,
            watches,
            client,
        } = self;
        let mut long = LongRead::begin(replica, watches, &client.caller(), 1, request);
        long.name_errors(request);
        while !long.step(replica).unwrap() {}
        let body = long.end(replica, watches).unwrap().pieces[1..].concat();
        Response::decode(request.op(), body.into()).unwrap()
    }

    /// Returns the paths of all events since the last call.
    fn set(&mut self, path: &str, data: &'static str) -> Vec<String> {
        let (path, data, version) = (path.into(), Some(data.into()), 1);
        let (zxid, txn) = (
            Zxid(self.replica.last_zxid().0 + 1),
            Txn::SetData {
                path,
                data,
                version,
            },
        );
        let entry = TxnEntry::new(SessionId(9), 1, zxid, 0, txn).into();
        let work = Work::Apply {
            entry,
            waiting: None,
            connected: None,
            closing: None,
        };
        perform(work, &mut self.replica, &mut self.watches, &mut self.client);
        std::mem::take(&mut self.client.heard)
    }
}

impl Client {
    fn caller(&self) -> Caller<'_> {
        Caller {
            connection: ConnectionId(1),
            session: SESSION,
            ids: &self.ids,
            answer_bytes: 10_000,
        }
    }
}

impl Clients for Client {
    fn identities(&self, _: ConnectionId) -> Arc<[Id]> {
        self.ids.clone()
    }
    fn event(&mut self, _: &[ConnectionId], _: Zxid, _: EventType, path: &str) {
        self.heard.push(path.into());
    }
    fn reply(&mut self, _: ConnectionId, _: i32, _: &Replica, _: &Result<Response, ErrorCode>) {}
    fn connected(&mut self, _: ConnectionId, _: &ConnectResponse, _: &Replica) {}
    fn close(&mut self, _: ConnectionId) {}
    fn reached(&mut self, _: Limit, _: SessionId) {}
    fn hold(&mut self) {}
    fn close_all(&mut self) {}
    fn serve(&mut self) {}
}

/// Each read that begins with a path, as a frame and decoded. So operations that are added later
/// are tested, too.
fn reads(path: &str) -> Vec<(BytesMut, Request)> {
    let ops = (0..10_000)
        .filter_map(OpCode::from_number)
        .filter(|op| !op.is_write());
    let request = |op: OpCode| {
        let mut frame = BytesMut::new();
        [1, op as i32, path.len() as i32]
            .iter()
            .for_each(|it| frame.extend(it.to_be_bytes()));
        let body = [&frame[8..], path.as_bytes(), &[0; 64]].concat();
        let request = Request::decode(op, body.into()).ok()?;
        frame.truncate(8);
        request.encode(&mut frame);
        format!("{request:?}")
            .contains("path: ")
            .then_some((frame, request))
    };
    ops.filter_map(request).collect()
}

#[test]
fn every_read_with_a_path_is_confined() {
    use Confinement::{All, Auto, Granted, Off};
    assert!(reads("/").len() >= 11);
    for (mode, user, open, closed) in [
        (
            All,
            "ann",
            "/apps/ann /apps/ann/none /zookeeper/config /keeper/feature_flags /zookeeper/quota/apps/ann/x",
            " / /apps /apps/anna /apps/ann/bob /zookeeper/grants/ann",
        ),
        (
            Granted,
            "bob",
            "/apps/ann/bob/x /apps/ann/bob/ééééé",
            "/apps/ann /none /zookeeper/quota/apps/ann",
        ),
        (
            Granted,
            "eve",
            " / /apps/anna /zookeeper/config",
            "/apps/ann /apps/ann/none /apps/ann/bob/x /zookeeper/grants",
        ),
        (All, "eve", "-", " / /apps/anna /zookeeper/config"),
        (Auto, "eve", "/apps/anna", "/apps/ann /zookeeper/grants"),
        (Auto, "ann", "/apps/ann", "/apps/anna"),
        (Off, "eve", "/apps/ann /zookeeper/grants", "-"),
    ] {
        let paths = open
            .split(' ')
            .map(|it| (it, false))
            .chain(closed.split(' ').map(|it| (it, true)));
        for (path, is_closed) in paths.filter(|(path, _)| *path != "-") {
            let mut reader = Reader::new(mode, user);
            for (frame, request) in reads(path) {
                let is_refused = reader.ask(&request) == Err(ErrorCode::NO_AUTH);
                assert_eq!(is_refused, is_closed, "{user} {request:?}");
                let mut out = BytesMut::new();
                if read_plainly(&reader.replica, &reader.client.ids, &frame, &mut out) {
                    assert_eq!(out[16..] == ErrorCode::NO_AUTH.0.to_be_bytes(), is_closed);
                }
                let is_part = format!("{request:?}").contains("watch: ");
                let multi = Request::MultiRead(vec![request]);
                let mut refusal = Response::Multi(vec![MultiResult::Error(ErrorCode::NO_AUTH)]);
                assert_eq!(reader.ask(&multi).unwrap() == refusal, is_closed);
                name_errors(&multi, &mut refusal);
                assert!(!is_part || (reader.ask_long(&multi) == refusal) == is_closed);
            }
            assert_eq!(reader.watches.watch_count() == 0, is_closed);
        }
    }
}

#[test]
fn a_read_from_above_shows_only_the_name_of_a_closed_subtree() {
    let (mut reader, path) = (Reader::new(Confinement::Granted, "eve"), || {
        "/apps".to_owned()
    });
    let names = |all: &[&str]| Ok(Response::Names(all.iter().collect()));
    assert_eq!(
        reader.ask(&Request::GetAllChildrenNumber { path: path() }),
        Ok(Response::Number(2))
    );
    let filtered = Request::FilteredList {
        path: path(),
        watch: false,
        filter: Filter::Persistent,
    };
    assert_eq!(reader.ask(&filtered), Err(ErrorCode::NO_AUTH));
    let ephemerals = Request::GetEphemerals { prefix: None };
    assert_eq!(reader.ask(&ephemerals), names(&[]));
    reader.set(GRANT, "");
    assert_eq!(reader.ask(&ephemerals), names(&["/apps/ann/lock"]));
}

#[test]
fn watches_follow_the_grants_of_the_moment() {
    for (user, path, mode) in [("eve", "/", 1), ("ann", "/apps/ann", 0)] {
        let mut reader = Reader::new(Confinement::Granted, user);
        reader
            .ask(&Request::AddWatch {
                path: path.into(),
                mode,
            })
            .unwrap();
        assert_eq!(
            reader.set("/apps/ann", "").len(),
            usize::from(user == "ann")
        );
        assert!(reader.set(GRANT, "/apps/ann\nsasl:eve").is_empty());
        assert_eq!(
            reader.set("/apps/ann", "").len(),
            usize::from(user == "eve")
        );
        assert!(reader.set("/apps/ann/bob/x", "").is_empty());
    }
}

#[test]
fn a_returning_client_hears_only_what_it_has_missed_within_its_reach() {
    let paths = || Vec::from(["/apps/ann", "/apps/ann/none", "/apps/anna"].map(String::from));
    let watches = SetWatches {
        relative_zxid: Zxid::ZERO,
        data: paths(),
        exist: paths(),
        child: paths(),
    };
    for request in [
        Request::SetWatches(watches.clone()),
        Request::SetWatches2 {
            watches,
            persistent: paths(),
            recursive: paths(),
        },
    ] {
        let mut reader = Reader::new(Confinement::Granted, "eve");
        reader.ask(&request).unwrap();
        assert_eq!(reader.set("/apps/ann", ""), ["/apps/anna"; 3]);
    }
}

#[test]
fn what_is_out_of_reach_before_a_login_is_set_after_it() {
    let paths = Vec::from(["/apps/ann", "/apps/ann/bob", "/apps/anna"].map(String::from));
    let request = Request::SetWatches2 {
        watches: SetWatches {
            relative_zxid: Zxid::ZERO,
            data: paths.clone(),
            exist: Vec::new(),
            child: Vec::new(),
        },
        persistent: paths,
        recursive: Vec::new(),
    };
    let mut body = BytesMut::new();
    request.encode(&mut body);
    let rest = |it: &Reader| {
        out_of_reach(
            &it.replica,
            &it.client.ids,
            request.op(),
            body.clone().into(),
        )
    };
    assert_eq!(rest(&Reader::new(Confinement::Off, "eve")), None);
    let rest = rest(&Reader::new(Confinement::Granted, "eve")).unwrap();
    let mut reader = Reader::new(Confinement::Granted, "ann");
    reader.ask(&rest).unwrap();
    assert_eq!(reader.set("/apps/ann", ""), ["/apps/ann"; 2]);
    assert!(reader.set("/apps/ann/bob", "").is_empty());
}

#[test]
fn a_restore_needs_the_grants_that_decide_on_its_nodes() {
    const BOBS: &str = "/zookeeper/grants/bob";
    let [wanted, mut present] = [""; 2].map(|it| Reader::new(Confinement::Off, it));
    let lost =
        |present: &Reader, root| lost_grants(wanted.replica.tree(), present.replica.tree(), root);
    assert!(lost(&present, "/apps").is_empty());
    present.set(GRANT, "-");
    present.set(BOBS, "-");
    assert_eq!(lost(&present, "/apps"), [GRANT, BOBS]);
    assert_eq!(lost(&present, "/apps/ann/lock"), [GRANT]);
    assert_eq!(lost(&present, "/apps/ann/bob/x"), [BOBS]);
    assert!(lost(&present, "/apps/anna").is_empty());
}
