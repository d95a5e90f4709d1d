//! Quotas, grants and ClickHouse's writes, on the two leaders: proposals that are not yet applied
//! count as well.

use node_core::proto::data::Stat;
use node_core::replica::confinement::Confinement;

use super::*;

const TENANT: usize = 0;
const STRANGER: usize = 1;
const SUPER: usize = 2;

fn node(path: &str, data: &str) -> Request {
    with_flags(path, data, 0)
}

fn with_flags(path: &str, data: &str, flags: i32) -> Request {
    Request::Create(CreateRequest {
        op: OpCode::Create,
        path: path.into(),
        data: Some(data.to_owned().into()),
        acl: AclList::open(),
        flags,
        ttl: -1,
    })
}

fn set(path: &str, data: &str) -> Request {
    let (path, data, version) = (path.into(), Some(data.to_owned().into()), -1);
    Request::SetData {
        path,
        data,
        version,
    }
}

fn remove_all(path: &str, limit: i32) -> Request {
    let path = path.into();
    Request::RemoveRecursive { path, limit }
}

/// Each kind of write at a path.
fn writes(at: &str) -> Vec<Request> {
    let (path, version, stat, acl) = (|| at.to_owned(), -1, Stat::default(), AclList::open());
    vec![
        node(at, ""),
        if_not_exists(node(at, "")),
        set(at, ""),
        Request::Multi(vec![set(at, "")]),
        Request::SetAcl {
            path: path(),
            acl,
            version,
        },
        Request::Check {
            path: path(),
            version,
        },
        Request::CheckStat {
            path: path(),
            version,
            stat,
        },
        Request::CheckNotExists {
            path: path(),
            version,
        },
        Request::Delete {
            path: path(),
            version,
        },
        remove_all(at, -1),
    ]
}

fn if_not_exists(mut request: Request) -> Request {
    if let Request::Create(create) = &mut request {
        create.op = OpCode::CreateIfNotExists;
    }
    request
}

impl Both {
    /// `/a` may have four nodes and three bytes.
    fn with_quota() -> Self {
        let mut both = Self::new();
        let limits = "count=-1,bytes=-1=;byteHardLimit=3;countHardLimit=4";
        both.set_up(&[
            ("/a", ""),
            ("/zookeeper/quota/a", ""),
            ("/zookeeper/quota/a/zookeeper_limits", limits),
            ("/zookeeper/quota/a/zookeeper_stats", ""),
        ]);
        both.finish();
        both
    }

    /// The tenant has `/a/t`. The late leader has applied none of this.
    fn with_grant(mode: Confinement) -> Self {
        let mut both = Self::new();
        both.early.replica.confine(mode);
        both.late.replica.confine(mode);
        both.set_up(&[
            ("/a", ""),
            ("/a/t", ""),
            ("/zookeeper/grants", ""),
            ("/zookeeper/grants/t", "/a/t\ndigest:x:y"),
        ]);
        both
    }

    fn set_up(&mut self, nodes: &[(&str, &str)]) {
        for (path, data) in nodes {
            assert_eq!(self.code(SUPER, &node(path, data)), ErrorCode::OK);
        }
    }

    /// The first error of a request, or `OK`.
    fn code(&mut self, client: usize, request: &Request) -> ErrorCode {
        let txns = match self.ask(self.sessions[client], ids(client), true, request) {
            Txn::Multi(txns) => txns,
            one => vec![one],
        };
        let error = txns.iter().find_map(|txn| match txn {
            Txn::Error { code } => Some(ErrorCode(*code)),
            _ => None,
        });
        error.unwrap_or(ErrorCode::OK)
    }
}

#[test]
fn a_quota_holds_against_a_multi_and_against_writes_in_flight() {
    let (ok, full) = (ErrorCode::OK, ErrorCode::QUOTA_EXCEEDED);
    let (mut both, next) = (Both::with_quota(), || with_flags("/a/n", "", 2));
    for (request, code) in [
        (Request::Multi(vec![next(); 4]), full),
        (Request::Multi(vec![next(); 2]), ok),
        (node("/a/x", "1234"), full),
        (node("/a/x", "123"), ok),
        (next(), full),
        (if_not_exists(node("/a/x", "1")), ok),
        (set("/a", "1"), full),
        (set("/a/x", "12"), ok),
        (set("/a", "1"), ok),
        (Request::Multi(vec![remove_all("/a/x", 1), next()]), ok),
        (node("/ab", "1234"), ok),
    ] {
        assert_eq!(both.code(TENANT, &request), code, "{request:?}");
    }
}

#[test]
fn no_write_crosses_the_border_of_a_grant() {
    for (mode, client, path, is_open) in [
        (Confinement::Granted, TENANT, "/a/t/x", true),
        (Confinement::Granted, TENANT, "/a/tx", false),
        (Confinement::Granted, TENANT, "/a", false),
        (Confinement::Granted, TENANT, "/zookeeper/grants/t", false),
        (Confinement::Granted, STRANGER, "/a/tx", true),
        (Confinement::Granted, STRANGER, "/a/t", false),
        (Confinement::Granted, STRANGER, "/a/t/none/x", false),
        (Confinement::Granted, STRANGER, "/zookeeper/grants/x", false),
        (Confinement::Granted, STRANGER, "/zookeeper/quota/a", false),
        (Confinement::All, STRANGER, "/b", false),
        (Confinement::All, TENANT, "/a/t/x", true),
        (Confinement::All, SUPER, "/a/t/x", true),
        (Confinement::Auto, TENANT, "/a/t/x", true),
        (Confinement::Auto, TENANT, "/a/tx", false),
        (Confinement::Auto, STRANGER, "/a/t", false),
        (Confinement::Off, STRANGER, "/a/t/x", true),
    ] {
        let mut both = Both::with_grant(mode);
        for request in writes(path) {
            let code = both.code(client, &request);
            assert_eq!(
                code != ErrorCode::NO_AUTH,
                is_open,
                "{mode:?} {client} {request:?}"
            );
        }
    }
}

#[test]
fn without_a_grant_only_the_first_one_is_kept_from_other_clients() {
    let mut both = Both::with_grant(Confinement::Auto);
    both.finish();
    assert_eq!(
        both.code(SUPER, &set("/zookeeper/grants/t", "-")),
        ErrorCode::OK
    );
    for (path, code) in [
        ("/a/t/x", ErrorCode::OK),
        ("/zookeeper/quota/a", ErrorCode::OK),
        ("/zookeeper/grants/mine", ErrorCode::NO_AUTH),
    ] {
        assert_eq!(both.code(STRANGER, &node(path, "/")), code, "{path}");
    }
}

#[test]
fn neither_does_a_write_that_changes_another_path_than_it_names() {
    let mut both = Both::with_grant(Confinement::Granted);
    let reconfig = Request::Reconfig {
        joining: None,
        leaving: Some("1".into()),
        new_members: None,
        from_config: -1,
    };
    let (path, step) = ("/".into(), Restore::Begin);
    for (client, request) in [
        (TENANT, with_flags("/a/t", "", 2)),
        (TENANT, reconfig.clone()),
        (STRANGER, reconfig),
        (STRANGER, remove_all("/a", -1)),
        (STRANGER, Request::Restore { path, step }),
    ] {
        assert_eq!(
            both.code(client, &request),
            ErrorCode::NO_AUTH,
            "{request:?}"
        );
    }
}

#[test]
fn a_grant_counts_from_its_proposal_on_unless_it_has_a_mistake() {
    let mut both = Both::with_grant(Confinement::Granted);
    both.finish();
    let (ok, bad, closed) = (ErrorCode::OK, ErrorCode::BAD_ARGUMENTS, ErrorCode::NO_AUTH);
    for (text, stored, inside, outside) in [
        ("/a/t/\ndigest:x:y", bad, ok, closed),
        ("/a/t\nworld:anyone", bad, ok, closed),
        ("/zookeeper\ndigest:x:y", bad, ok, closed),
        ("-\ndigest:x:y", ok, closed, closed),
        ("/a/t", ok, closed, ok),
        ("\u{feff}/a/t\r\n\r\ndigest:x:y \r\n", ok, ok, closed),
    ] {
        assert_eq!(
            both.code(SUPER, &set("/zookeeper/grants/t", text)),
            stored,
            "{text}"
        );
        let codes = ["/a/t", "/a"].map(|path| both.code(TENANT, &set(path, "")));
        assert_eq!(codes, [inside, outside], "{text}");
    }
}

#[test]
fn a_recursive_removal_is_refused_if_apache_could_not_take_its_transaction() {
    let mut both = Both::new();
    both.set_up(&[("/a", "")]);
    let long = |n| format!("/a/{n}{}", "x".repeat(400_000));
    (0..3).for_each(|n| both.set_up(&[(&long(n), "")]));
    let codes = ["/a", &long(0), "/a"].map(|path| {
        // The limit also bounds the work, so a deleted node counts until its deletion is applied.
        both.finish();
        both.code(TENANT, &remove_all(path, -1))
    });
    assert_eq!(codes, [ErrorCode::NOT_EMPTY, ErrorCode::OK, ErrorCode::OK]);
}

#[test]
fn a_stat_is_checked_as_clients_see_it() {
    let mut both = Both::new();
    both.set_up(&[("/a", "data"), ("/a/b", ""), ("/a/c", "")]);
    both.code(TENANT, &remove_all("/a/b", 1));
    let seen = both.early.replica.tree().get("/a").unwrap().stat();
    for (cversion, code) in [
        (3, ErrorCode::OK),
        (-1, ErrorCode::OK),
        (2, ErrorCode::BAD_VERSION),
    ] {
        let (path, version, stat) = ("/a".into(), -1, Stat { cversion, ..seen });
        assert_eq!(
            both.code(
                TENANT,
                &Request::CheckStat {
                    path,
                    version,
                    stat
                }
            ),
            code
        );
    }
}

fn extension() -> impl Strategy<Value = Request> {
    prop_oneof![
        2 => (path(), -1..5).prop_map(|(path, limit)| remove_all(&path, limit)),
        4 => path().prop_map(|path| if_not_exists(node(&path, "1"))),
        4 => path().prop_flat_map(|path| prop::sample::select(writes(&path))),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(depth::pick(48, 512)))]

    #[test]
    fn no_history_exceeds_a_quota(
        steps in steps(),
        more in prop::collection::vec(prop::collection::vec(extension(), 1..3), 80),
    ) {
        let mut both = Both::with_quota();
        for (step, mut ops) in steps.into_iter().zip(more) {
            both.step(step);
            let request = if ops.len() == 1 { ops.remove(0) } else { Request::Multi(ops) };
            both.step(Step::Ask(TENANT, request));
            let tree = both.early.replica.tree();
            let usage = tree.quota("/a").unwrap().usage;
            assert_eq!(usage.count as usize, tree.get("/a").map_or(0, |it| 1 + it.descendant_count()));
            assert!(usage.count <= 4 && usage.bytes <= 3, "{usage}");
        }
        both.finish();
    }
}

/// One walk of a restore. `/a/t` must have its grant after each step. Returns the blocked paths.
fn restore_closed(both: &mut Both, wanted: &DataTree) -> Vec<String> {
    let mut comparison = Comparison::new(wanted);
    both.ask_restore(SUPER, "/", Restore::Begin);
    while let Some((path, step)) = comparison.next(both.early.replica.tree()) {
        let txn = step.map(|step| both.ask_restore(SUPER, &path, step));
        assert!(!matches!(txn, Some(Txn::Error { .. })), "{path}: {txn:?}");
        let tree = both.early.replica.tree();
        let grant = tree.get("/zookeeper/grants/t");
        let is_closed = grant.is_some_and(|it| it.stat().data_length > 0);
        assert!(is_closed || tree.get("/a/t").is_none(), "open after {path}");
    }
    comparison.blocked().to_vec()
}

#[test]
fn a_restore_leaves_no_node_without_its_grant() {
    let nodes = [("/a", ""), ("/zookeeper/grants", "")];
    for (count, surplus) in [(1, "/zookeeper/grants"), (2, "/zookeeper/grants/t")] {
        let mut before = Both::new();
        before.set_up(&nodes[..count]);
        let [after, mut both] = [Confinement::Granted; 2].map(Both::with_grant);
        let [before, after] = [&before, &after].map(|it| it.early.replica.tree());
        let lock = with_flags("/a/t/lock", "", 1);
        both.ask(both.sessions[TENANT], ids(SUPER), true, &lock);
        assert_eq!(restore_closed(&mut both, before), ["/a/t", surplus]);
        both.step(Step::End(TENANT, false));
        for wanted in [before, after] {
            assert!(restore_closed(&mut both, wanted).is_empty());
            assert_restored("/", wanted, both.early.replica.tree());
        }
    }
}
