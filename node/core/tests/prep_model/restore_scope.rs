//! The promises of a restore to the clients that go on: numbers only rise, and ephemeral nodes and
//! all outside the scope stay.

use node_core::replica::path::ancestors;
use node_core::replica::tree::{Floors, Scope};

use super::*;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    #[test]
    fn a_restore_lowers_no_number_and_keeps_to_its_scope(
        saved in steps(),
        later in steps(),
        root in prop_oneof![Just("/".to_owned()), path()],
        prune in any::<bool>(),
    ) {
        let [old, before, mut new] = [saved, later.clone(), later].map(|steps| {
            let mut both = Both::new();
            play(&mut both, steps);
            both
        });
        let scope = Scope { root: &root, prune, ..Scope::ALL };
        let [wanted, before] = [&old, &before].map(|both| both.early.replica.tree());
        let blocked = restore(&mut new, wanted, scope).blocked().to_vec();
        assert_eq!(restore(&mut new, wanted, scope).difference(), None);
        let after = new.early.replica.tree();
        for path in [wanted, before, after].iter().flat_map(|tree| paths(tree, "/")) {
            let is_blocked = ancestors(&path).any(|above| blocked.iter().any(|it| it == above));
            check_numbers(&path, before, after);
            check_content(&path, [wanted, before, after], scope, is_blocked);
        }
    }
}

#[test]
fn floors_come_from_all_that_has_succeeded() {
    let set = |version| Txn::SetData {
        path: "/a".into(),
        data: None,
        version,
    };
    let (mut floors, failure) = (Floors::default(), Txn::Error { code: -1 });
    for txn in [
        Txn::Multi(vec![set(7)]),
        set(2),
        set(i32::MIN),
        Txn::Multi(vec![set(9), failure]),
    ] {
        floors.note(&txn);
    }
    floors.note_if(&set(11), &|path| path != "/a");
    let (mut old, mut new) = (Both::new(), Both::new());
    play(&mut old, vec![Step::Ask(0, creation(0))]);
    for _ in 0..2 {
        restore(
            &mut new,
            old.early.replica.tree(),
            Scope {
                floors: &floors,
                ..Scope::ALL
            },
        );
        assert_eq!(
            new.early.replica.tree().get("/a").unwrap().stat().version,
            8
        );
    }
}

#[test]
fn the_leader_refuses_strangers_and_steps_on_ephemeral_nodes() {
    let (mut both, refusal) = (Both::new(), |code: ErrorCode| Txn::Error { code: code.0 });
    let (path, acl, version) = ("/".into(), private_acl(), -1);
    let close_root = Request::SetAcl { path, acl, version };
    play(
        &mut both,
        vec![Step::Ask(1, creation(1)), Step::Ask(2, close_root)],
    );
    let begin = Request::Restore {
        path: "/".into(),
        step: Restore::Begin,
    };
    assert_eq!(
        both.ask(both.sessions[1], ids(1), true, &begin),
        refusal(ErrorCode::NO_AUTH)
    );
    both.ask_restore(0, "/", Restore::Begin);
    both.ask_restore(1, "/", Restore::End);
    for step in [Restore::Delete, Restore::Data(None, 1, AclList::open())] {
        assert_eq!(
            both.ask_restore(0, "/a", step),
            refusal(ErrorCode::NO_CHILDREN_FOR_EPHEMERALS)
        );
    }
    both.ask_restore(0, "/", Restore::End);
    assert_eq!(
        both.ask_restore(0, "/", Restore::EndSessions),
        refusal(ErrorCode::UNKNOWN_SESSION)
    );
}

fn creation(flags: i32) -> Request {
    let (op, path, acl) = (OpCode::Create, "/a".into(), AclList::open());
    Request::Create(CreateRequest {
        op,
        path,
        data: None,
        acl,
        flags,
        ttl: -1,
    })
}

/// One walk, against the tree as it was before the first step.
pub(super) fn restore<'a>(
    both: &mut Both,
    wanted: &'a DataTree,
    scope: Scope<'a>,
) -> Comparison<'a> {
    let mut comparison = Comparison::within(wanted, scope);
    both.ask_restore(0, "/", Restore::Begin);
    while let Some((path, step)) = comparison.next(both.late.replica.tree()) {
        let txn = step.map(|step| both.ask_restore(0, &path, step));
        assert!(!matches!(txn, Some(Txn::Error { .. })), "{path}: {txn:?}");
    }
    both.finish();
    comparison
}

fn check_numbers(path: &str, before: &DataTree, after: &DataTree) {
    let (Some(old), Some(new)) = (before.get(path), after.get(path)) else {
        return;
    };
    let (was, is) = (old.persisted(), new.persisted());
    assert!(
        is.version >= was.version + i32::from(old.data() != new.data()),
        "{path}"
    );
    assert!(
        is.aversion >= was.aversion + i32::from(old.acl() != new.acl()),
        "{path}"
    );
    assert!(is.cversion >= was.cversion, "{path}");
}

fn check_content(
    path: &str,
    [wanted, before, after]: [&DataTree; 3],
    scope: Scope<'_>,
    is_blocked: bool,
) {
    let content = |tree: &DataTree| tree.get(path).map(|it| (it.data_bytes(), it.acl().clone()));
    let stat = |tree: &DataTree| tree.get(path).map(|it| it.stat());
    let is_ephemeral = |tree| stat(tree).is_some_and(|it| it.ephemeral_owner != 0);
    let saved = content(wanted).filter(|_| !is_ephemeral(wanted));
    if is_ephemeral(before) {
        assert_eq!(stat(after), stat(before), "{path}");
    } else if !ancestors(path).any(|above| above == scope.root) {
        let is_needed =
            ancestors(scope.root).any(|above| above == path) && after.get(scope.root).is_some();
        assert_eq!(
            content(after),
            content(before).or(saved.filter(|_| is_needed)),
            "{path}"
        );
    } else if !is_blocked {
        assert_eq!(
            content(after),
            saved.or(content(before).filter(|_| !scope.prune)),
            "{path}"
        );
    }
}

fn paths(tree: &DataTree, top: &str) -> Vec<String> {
    let names = tree.get(top).unwrap().children();
    let below = names.flat_map(|name| paths(tree, &join(top, str::from_utf8(name).unwrap())));
    below.chain([top.to_owned()]).collect()
}
