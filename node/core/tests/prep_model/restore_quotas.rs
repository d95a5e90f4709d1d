//! After a restore, a quota's usage is that of its subtree, wherever the quota was before.

use node_core::replica::path::{QUOTA, ancestors};
use node_core::replica::tree::Scope;

use super::restore_scope::restore;
use super::*;

/// One of them comes before `/zookeeper` in a walk, and one after it.
const PLACES: [Option<&str>; 4] = [None, Some("/a"), Some("/a/b"), Some("/zz")];

#[test]
fn a_restore_counts_the_usage_of_a_quota_that_was_added_moved_or_removed() {
    for saved in PLACES {
        for present in PLACES {
            let old = with_quota(
                saved,
                &["/a/b/old", "/a/old", "/zz/old", "/zz/older"],
                "old",
            );
            let mut new = with_quota(present, &["/a/b/new", "/a/b/newer", "/zz/new"], "newer");
            let snapshot = old.early.replica.tree();
            restore(&mut new, snapshot, Scope::ALL);
            let quotas = new.late.replica.tree().all_quotas(100);
            assert_eq!(quotas.len(), usize::from(saved.is_some()));
            assert_eq!(quotas, snapshot.all_quotas(100), "from {present:?}");
        }
    }
}

fn with_quota(place: Option<&str>, leaves: &[&str], data: &'static str) -> Both {
    let create = |path: &str, data: &'static str| {
        let request = CreateRequest {
            op: OpCode::Create,
            path: path.into(),
            data: Some(data.into()),
            acl: AclList::open(),
            flags: 0,
            ttl: -1,
        };
        Step::Ask(2, Request::Create(request))
    };
    let nodes = ["/a", "/a/b", "/zz"].iter().chain(leaves);
    let mut steps = Vec::from_iter(nodes.map(|path| create(path, data)));
    if let Some(place) = place {
        let above = Vec::from_iter(ancestors(place).filter(|path| *path != "/"));
        let top_down = above.iter().rev();
        steps.extend(top_down.map(|path| create(&format!("{QUOTA}{path}"), "")));
        for (name, data) in [("zookeeper_limits", "count=9"), ("zookeeper_stats", "")] {
            steps.push(create(&format!("{QUOTA}{place}/{name}"), data));
        }
    }
    let mut both = Both::new();
    play(&mut both, steps);
    both
}
