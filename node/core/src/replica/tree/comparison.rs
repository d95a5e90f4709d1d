//! Finds the steps that make a tree like that of a snapshot.
//!
//! It looks at one node at a time, and the tree may change in between. Ephemeral nodes belong to their sessions: those of the
//! snapshot are left out, and those of the tree stay unless they are in the way. The ensemble's configuration stays, too.

use super::{DataTree, Node, Owner, quota};
use crate::proto::client::Restore;
use crate::replica::path;
use crate::zxid::Zxid;

/// One walk through both trees.
#[derive(Debug)]
pub struct Comparison<'a> {
    snapshot: &'a DataTree,
    /// The work that is left; the last comes first.
    visits: Vec<(String, Visit)>,
    difference: Option<String>,
}

#[derive(Debug)]
enum Visit {
    Compare,
    /// Like `Compare`, but earlier steps leave nothing at this path, whatever the tree still has there.
    Add,
    /// Deletes the node with all below it.
    Remove,
    Step(Restore),
    /// A step that is only due if nothing else has differed. The ACL of the root says who may repeat a restore that has failed.
    AtEnd(Restore),
}

impl<'a> Comparison<'a> {
    /// Begins at the root.
    #[must_use]
    pub fn new(snapshot: &'a DataTree) -> Self {
        Self {
            snapshot,
            visits: vec![("/".into(), Visit::Compare)],
            difference: None,
        }
    }

    /// The first path that has differed so far. The data and the ACL of the root do not count.
    #[must_use]
    pub fn difference(&self) -> Option<&str> {
        self.difference.as_deref()
    }

    /// True if the root has the data and the ACL of the snapshot's root. Ask after the last walk, whose last steps change them.
    #[must_use]
    pub fn has_same_root(snapshot: &DataTree, tree: &DataTree) -> bool {
        let wanted = snapshot.get("/");
        wanted.is_some_and(|wanted| steps("/", tree.get("/"), wanted).is_empty())
    }

    /// Does a small piece of work. Returns the path that it was for, and a step if one is due. `None` at the end.
    pub fn next(&mut self, tree: &DataTree) -> Option<(String, Option<Restore>)> {
        let (path, visit) = self.visits.pop()?;
        match visit {
            Visit::Compare => self.compare(&path, tree.get(&path)),
            Visit::Add => self.compare(&path, None),
            Visit::Remove => self.remove(&path, tree.get(&path)),
            Visit::AtEnd(_) if self.difference.is_some() => {}
            Visit::Step(step) | Visit::AtEnd(step) => return Some((path, Some(step))),
        }
        Some((path, None))
    }

    fn compare(&mut self, path: &str, now: Option<Node<'_>>) {
        let is_lasting = |node: &Node<'_>| !matches!(node.owner(), Owner::Session(_));
        match (now, self.snapshot.get(path).filter(is_lasting)) {
            _ if path == path::CONFIG => {}
            (None, Some(wanted)) => self.mend(path, None, wanted),
            (Some(now), Some(wanted)) if now.owner() == wanted.owner() => {
                self.mend(path, Some(now), wanted)
            }
            (Some(now), wanted)
                if !path::is_special(path) && (is_lasting(&now) || wanted.is_some()) =>
            {
                self.visits.push((path.into(), Visit::Add));
                self.remove(path, Some(now));
            }
            _ => {}
        }
    }

    fn remove(&mut self, path: &str, node: Option<Node<'_>>) {
        let Some(node) = node else { return };
        self.difference.get_or_insert_with(|| path.into());
        self.visits
            .push((path.into(), Visit::Step(Restore::Delete)));
        self.visits
            .extend(children(path, node).map(|child| (child, Visit::Remove)));
    }

    /// The old children go before the ACL changes, and the new ones come after, because the ACL also protects their names.
    fn mend(&mut self, path: &str, now: Option<Node<'_>>, wanted: Node<'_>) {
        let above = self
            .snapshot
            .get(path::parent(path))
            .unwrap_or(wanted)
            .acl();
        let create = || {
            Restore::Create(
                wanted.acl().clone(),
                wanted.persisted().ephemeral_owner,
                above.clone(),
            )
        };
        let mut own = Vec::from_iter(now.is_none().then(create));
        own.extend(steps(path, now, wanted));
        // The number cannot go back. With a higher one, no name is given twice.
        let (has, next) = (
            now.map_or(0, |it| it.persisted().cversion),
            wanted.persisted().cversion,
        );
        let last = Vec::from_iter((0..next).contains(&has).then_some(Restore::Sequence(next)));
        if path == "/" {
            self.visits.extend(
                own.drain(..)
                    .rev()
                    .map(|step| (path.into(), Visit::AtEnd(step))),
            );
        }
        if !(own.is_empty() && last.is_empty()) {
            self.difference.get_or_insert_with(|| path.into());
        }
        let in_order = |steps: Vec<Restore>| {
            steps
                .into_iter()
                .rev()
                .map(|step| (path.to_owned(), Visit::Step(step)))
        };
        let visit = |child| (child, now.map_or(Visit::Add, |_| Visit::Compare));
        let old = now.into_iter().flat_map(|now| children(path, now));
        let old = old.filter(|child| self.snapshot.get(child).is_none());
        self.visits.extend(in_order(last));
        self.visits.extend(children(path, wanted).map(visit));
        self.visits.extend(in_order(own));
        self.visits.extend(old.map(visit));
    }
}

/// The steps for a node's data and ACL. Neither the old nor the new data is ever under the other's ACL.
fn steps(path: &str, now: Option<Node<'_>>, wanted: Node<'_>) -> Vec<Restore> {
    let (has, stat) = (
        now.map(|it| it.persisted()).unwrap_or_default(),
        wanted.persisted(),
    );
    let (data, acl) = (now.map_or(Some(&[][..]), |it| it.data()), || {
        wanted.acl().clone()
    });
    let sets_data = (data, has.version) != (wanted.data(), stat.version) && !quota::is_usage(path);
    let old_acl = now.map(|it| it.acl()).filter(|it| *it != wanted.acl());
    let (mut steps, mut mzxid) = (Vec::new(), has.mzxid);
    if let Some(old_acl) = old_acl.filter(|_| sets_data) {
        steps.push(Restore::Data(None, has.version, old_acl.clone()));
        // No node has this one. So if the step above fails, the ACL stays.
        mzxid = Zxid(-1);
    }
    if has.aversion != stat.aversion || old_acl.is_some() {
        let before = old_acl.cloned().unwrap_or_else(acl);
        steps.push(Restore::Acl(acl(), stat.aversion, before, mzxid));
    }
    if sets_data {
        steps.push(Restore::Data(wanted.data_bytes(), stat.version, acl()));
    }
    steps
}

fn children(path: &str, node: Node<'_>) -> impl Iterator<Item = String> {
    node.children()
        .map(move |name| path::join(path, &String::from_utf8_lossy(name)))
}
