//! Finds the steps that make a tree, or a part of it, like that of a snapshot.
//!
//! It looks at one node at a time, and the tree may change in between. Versions and sequence
//! numbers only go up. Ephemeral nodes belong to their sessions: those of the snapshot are left
//! out, and those of the tree stay, with all nodes above them. Otherwise a client would go on
//! trusting a lock that another one can take. The ensemble's configuration stays, too.
//!
//! A grant comes before the nodes that it protects, and goes after them.

use std::collections::BTreeSet;

use super::{DataTree, Floor, Floors, Node, Owner, quota};
use crate::proto::client::Restore;
use crate::replica::grant::{Grant, is_grant};
use crate::replica::path;
use crate::zxid::Zxid;

/// One walk through both trees.
#[derive(Debug)]
pub struct Comparison<'a> {
    snapshot: &'a DataTree,
    root: String,
    prune: bool,
    floors: &'a Floors,
    /// True if no walk follows this one.
    is_only: bool,
    /// True if walks follow until nothing differs, so that this one can save steps.
    is_repeated: bool,
    /// The work that is left; the last comes first.
    visits: Vec<(String, Visit)>,
    /// The numbers of nodes that are deleted to be created again.
    replaced: Floors,
    /// The nodes that cannot be deleted, because an ephemeral one is at or below them, and their
    /// grants.
    held: BTreeSet<String>,
    blocked: Vec<String>,
    difference: Option<String>,
}

/// The extent of a restore.
#[derive(Clone, Copy, Debug)]
pub struct Scope<'a> {
    /// The valid path of the subtree. Nodes above it are only created, if they are missing.
    pub root: &'a str,
    /// True if nodes that the snapshot lacks are deleted.
    pub prune: bool,
    /// Numbers to stay above, besides those of the two trees.
    pub floors: &'a Floors,
}

impl Scope<'_> {
    /// The whole tree, with no newer node left.
    pub const ALL: Self = Self {
        root: "/",
        prune: true,
        floors: Floors::NONE,
    };
}

#[derive(Debug)]
enum Visit {
    Compare,
    /// Like `Compare`, but earlier steps leave nothing at this path, whatever the tree still has
    /// there.
    Add,
    /// Deletes the node with all below it.
    Remove,
    /// Deletes the node, after its children.
    Delete,
    Step(Restore),
    /// A step that is only due if nothing else has differed. The ACL of the root says who may
    /// repeat a restore that has failed.
    AtEnd(Restore),
}

impl<'a> Comparison<'a> {
    /// Compares [everything](Scope::ALL).
    #[must_use]
    pub fn new(snapshot: &'a DataTree) -> Self {
        Self::within(snapshot, Scope::ALL)
    }

    /// Compares what is in the scope.
    #[must_use]
    pub fn within(snapshot: &'a DataTree, scope: Scope<'a>) -> Self {
        Self {
            snapshot,
            root: scope.root.into(),
            prune: scope.prune,
            floors: scope.floors,
            is_only: false,
            is_repeated: false,
            visits: vec![("/".into(), Visit::Compare)],
            replaced: Floors::default(),
            held: BTreeSet::new(),
            blocked: Vec::new(),
            difference: None,
        }
    }

    /// Makes this the only walk, so it ends with the steps for `/`. That is for the superuser, whom
    /// no ACL keeps from repeating it.
    #[must_use]
    pub fn only(mut self) -> Self {
        self.is_only = true;
        self
    }

    /// Makes this the first of several walks.
    pub(super) fn first(self) -> Self {
        Self {
            is_repeated: true,
            ..self
        }
    }

    /// Replaces the root of the scope.
    pub(super) fn at(self, root: String) -> Self {
        Self { root, ..self }
    }

    /// The first path that has needed a step so far. The data and the ACL of the root do not count.
    #[must_use]
    pub fn difference(&self) -> Option<&str> {
        self.difference.as_deref()
    }

    /// The nodes so far that would be deleted or replaced, if there were no ephemeral node at or
    /// below them.
    #[must_use]
    pub fn blocked(&self) -> &[String] {
        &self.blocked
    }

    /// True if the root has the data and the ACL of the snapshot's root. Ask after the last walk,
    /// whose last steps change them.
    #[must_use]
    pub fn has_same_root(snapshot: &DataTree, tree: &DataTree) -> bool {
        Self::root_steps(snapshot, tree).is_empty()
    }

    /// The steps for the data and the ACL of `/`. A walk that finds a
    /// [difference](Self::difference) leaves them out.
    #[must_use]
    pub fn root_steps(snapshot: &DataTree, tree: &DataTree) -> Vec<Restore> {
        let wanted = snapshot.get("/").expect("every tree has a root");
        steps("/", tree.get("/"), wanted, Floor::default())
    }

    /// Does a small piece of work. Returns the path that it was for, and a step if one is due.
    /// `None` at the end.
    pub fn next(&mut self, tree: &DataTree) -> Option<(String, Option<Restore>)> {
        let (path, visit) = self.visits.pop()?;
        match visit {
            Visit::Compare => self.compare(tree, &path, tree.get(&path)),
            Visit::Add if self.held.contains(&path) => self.blocked.push(path.clone()),
            Visit::Add => self.compare(tree, &path, None),
            Visit::Remove => self.remove(&path, tree.get(&path)),
            Visit::Delete if self.held.contains(&path) => {}
            Visit::Delete => {
                self.difference.get_or_insert_with(|| path.clone());
                return Some((path, Some(Restore::Delete)));
            }
            Visit::AtEnd(_) if self.difference.is_some() && !self.is_only => {}
            Visit::Step(step) | Visit::AtEnd(step) => return Some((path, Some(step))),
        }
        Some((path, None))
    }

    fn compare(&mut self, tree: &DataTree, path: &str, now: Option<Node<'_>>) {
        let lasting = |path| self.snapshot.get(path).filter(|node| !is_ephemeral(*node));
        let way_down = self.towards_root(path);
        let wanted = lasting(path).filter(|_| way_down.is_none() || lasting(&self.root).is_some());
        let may_delete = |node: Node<'_>| {
            !path::is_special(path) && (self.prune || wanted.is_some() && node.num_children() == 0)
        };
        match (now, wanted) {
            _ if path == path::CONFIG => {}
            (Some(now), _) if is_ephemeral(now) => self.blocked.extend(wanted.map(|_| path.into())),
            (Some(_), _) if way_down.is_some() => self
                .visits
                .extend(way_down.map(|next| (next, Visit::Compare))),
            (Some(now), None) if may_delete(now) => self.prune(path, now),
            (Some(now), Some(wanted)) if now.owner() != wanted.owner() && may_delete(now) => {
                if !has_ephemeral(now) {
                    return self.replace(path, now);
                }
                self.blocked.push(path.into());
                self.mend(tree, path, Some(now), wanted);
            }
            (now, Some(wanted)) => self.mend(tree, path, now, wanted),
            (_, None) => {}
        }
    }

    /// The next node on the way to the root of the scope, if `path` is above that.
    fn towards_root(&self, path: &str) -> Option<String> {
        let below = path::ancestors(&self.root).take_while(|it| it.len() > path.len());
        below.last().map(String::from)
    }

    /// Removes a node that the snapshot lacks.
    fn prune(&mut self, path: &str, node: Node<'_>) {
        if !path::is_within(path, path::GRANTS) {
            return self.replace(path, node);
        }
        let last = self
            .visits
            .partition_point(|(_, visit)| matches!(visit, Visit::AtEnd(_)));
        let visits = [Visit::Add, Visit::Remove].map(|visit| (path.to_owned(), visit));
        self.visits.splice(last..last, visits);
    }

    fn replace(&mut self, path: &str, node: Node<'_>) {
        self.visits.push((path.into(), Visit::Add));
        self.remove(path, Some(node));
    }

    fn remove(&mut self, path: &str, node: Option<Node<'_>>) {
        let Some(node) = node else { return };
        let granted = is_grant(path).then(|| Grant::parse(node.data()).subtree);
        if is_ephemeral(node) || granted.flatten().is_some_and(|it| self.held.contains(&it)) {
            let mut above = path::ancestors(path);
            while above.next().is_some_and(|it| self.held.insert(it.into())) {}
            return;
        }
        if self.snapshot.get(path).is_some() {
            self.replaced.note_node(path, node);
        }
        self.visits.push((path.into(), Visit::Delete));
        self.visits
            .extend(children(path, node).map(|child| (child, Visit::Remove)));
    }

    /// The old children go before the ACL changes, and the new ones come after, because the ACL
    /// also protects their names.
    fn mend(&mut self, tree: &DataTree, path: &str, now: Option<Node<'_>>, wanted: Node<'_>) {
        let floor = self.floors.get(path).max(self.replaced.get(path));
        let mut own = Vec::from_iter(now.is_none().then(|| self.creation(tree, path, wanted)));
        own.extend(steps(path, now, wanted, floor));
        if self.is_repeated
            && let [
                Restore::Create(acl, owner, above),
                Restore::Data(data, version, _),
            ] = &own[..]
        {
            let (acl, above, data) = (acl.clone(), above.clone(), data.clone());
            own = vec![Restore::CreateWith(acl, *owner, above, data, *version)];
        }
        // The number cannot go back. With a higher one, no name is given twice.
        let (has, next) = (
            now.map_or(0, |it| it.persisted().cversion),
            wanted.persisted().cversion.max(floor.sequence.unwrap_or(0)),
        );
        // Each child that is created counts, too. If one is not, the next walk sees that.
        let has = match self.is_repeated && now.is_none() {
            true => i32::try_from(wanted.num_children()).unwrap_or(0),
            false => has,
        };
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
        match self.towards_root(path) {
            Some(next) => self.visits.push(visit(next)),
            None => {
                let (grants, others): (Vec<_>, Vec<_>) =
                    children(path, wanted).partition(|it| path::is_within(path::GRANTS, it));
                self.visits
                    .extend(others.into_iter().chain(grants).map(visit));
            }
        }
        self.visits.extend(in_order(own));
        self.visits.extend(old.map(visit));
    }

    fn creation(&self, tree: &DataTree, path: &str, wanted: Node<'_>) -> Restore {
        let parent = path::parent(path);
        // A parent outside the scope keeps its ACL.
        let outside = self.towards_root(parent).and_then(|_| tree.get(parent));
        let above = outside
            .or_else(|| self.snapshot.get(parent))
            .unwrap_or(wanted);
        let owner = wanted.persisted().ephemeral_owner;
        Restore::Create(wanted.acl().clone(), owner, above.acl().clone())
    }
}

/// The steps for a node's data and ACL. Neither the old nor the new data is ever under the other's
/// ACL. They name the least version that may result; the leader also keeps it above the one that
/// the node has by then.
fn steps(path: &str, now: Option<Node<'_>>, wanted: Node<'_>, floor: Floor) -> Vec<Restore> {
    let (has, stat) = (
        now.map(|it| it.persisted()).unwrap_or_default(),
        wanted.persisted(),
    );
    let (data, acl) = (now.map_or(Some(&[][..]), |it| it.data()), || {
        wanted.acl().clone()
    });
    let least =
        |saved: i32, floor: Option<i32>| saved.max(floor.map_or(0, |it| it.saturating_add(1)));
    // A node that exists may be the one that has set the floor.
    let is_behind = |has: i32, saved: i32, floor: Option<i32>| match now {
        Some(_) => (0..saved.max(floor.unwrap_or(0))).contains(&has),
        None => least(saved, floor) > 0,
    };
    let differs = data != wanted.data() || is_behind(has.version, stat.version, floor.version);
    let sets_data = differs && !quota::is_usage(path);
    let old_acl = now.map(|it| it.acl()).filter(|it| *it != wanted.acl());
    let (mut steps, mut mzxid) = (Vec::new(), has.mzxid);
    if let Some(old_acl) = old_acl.filter(|_| sets_data) {
        steps.push(Restore::Data(
            None,
            least(0, floor.version),
            old_acl.clone(),
        ));
        // No node has this one. So if the step above fails, the ACL stays.
        mzxid = Zxid(-1);
    }
    if old_acl.is_some() || is_behind(has.aversion, stat.aversion, floor.aversion) {
        let before = old_acl.cloned().unwrap_or_else(acl);
        steps.push(Restore::Acl(
            acl(),
            least(stat.aversion, floor.aversion),
            before,
            mzxid,
        ));
    }
    if sets_data {
        steps.push(Restore::Data(
            wanted.data_bytes(),
            least(stat.version, floor.version),
            acl(),
        ));
    }
    steps
}

fn is_ephemeral(node: Node<'_>) -> bool {
    matches!(node.owner(), Owner::Session(_))
}

/// This takes as long as the subtree is large, but only a node that has changed its kind needs it.
fn has_ephemeral(Node { tree, id: top }: Node<'_>) -> bool {
    let mut below = std::iter::successors(Some(top), |id| tree.nodes.next_below(top, *id));
    below.any(|id| is_ephemeral(Node { tree, id }))
}

fn children(path: &str, node: Node<'_>) -> impl Iterator<Item = String> {
    node.children()
        .map(move |name| path::join(path, &String::from_utf8_lossy(name)))
}
