//! Log lines about clients and nodes that have reached no limit of this server, but need attention.
//! Each is limited in rate.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use node_core::limits;
use node_core::proto::txn::Txn;
use node_core::replica::path;
use node_core::replica::tree::DataTree;
use node_core::zxid::Zxid;
use parking_lot::Mutex;

/// The times of recent warnings.
#[derive(Debug, Default)]
pub(crate) struct Warnings {
    ahead: Mutex<Option<Instant>>,
    digests: Mutex<Option<Instant>>,
    large: Mutex<RecentPaths>,
}

impl Warnings {
    /// Reports a client that has `seen` a later transaction than the last one `here`. People search
    /// for the words of Apache's line.
    pub(crate) fn client_is_ahead(&self, client: SocketAddr, seen: Zxid, here: Zxid) {
        if take_turn(&self.ahead) {
            tracing::warn!(%client, "session request refused: the client has seen zxid {seen}, and our last zxid is {here}. It must try another server. If the data was emptied or restored, restart the client");
        }
    }

    /// Reports a tree that differs from the leader's. This line begins with Apache's words, too.
    pub(crate) fn digests_differ(&self, zxid: Zxid, expected: i64, found: i64) {
        if take_turn(&self.digests) {
            tracing::error!(%zxid, expected, found, "Digests are not matching: this server's tree differs from its leader's, and clients may read wrong data. See the runbook ZooKeeperDigestMismatch");
        }
    }

    /// Warns if the data or the list of a node is large. An empty path stands for none.
    #[inline]
    pub(crate) fn check_size(&self, path: &[u8], bytes: usize) {
        if bytes > limits::WARNED_BYTES && !path.is_empty() {
            self.warn_of_size(path, bytes);
        }
    }

    /// Checks what a transaction is about to write. Nobody may list a growing queue until it is too
    /// late.
    pub(crate) fn check_write(&self, tree: &DataTree, txn: &Txn) {
        let (path, data) = match txn {
            Txn::Create(create) => {
                if create.parent_cversion % CREATES_PER_CHECK == 0 {
                    self.check_list(tree, path::parent(&create.path));
                }
                (&create.path, &create.data)
            }
            Txn::SetData { path, data, .. } => (path, data),
            // If one operation has failed, so has the last, and nothing is written.
            Txn::Multi(all) if !matches!(all.last(), Some(Txn::Error { .. })) => {
                return all.iter().for_each(|txn| self.check_write(tree, txn));
            }
            _ => return,
        };
        self.check_size(path.as_bytes(), data.as_ref().map_or(0, |data| data.len()));
    }

    /// Estimates the size of a list from some of its names.
    #[cold]
    fn check_list(&self, tree: &DataTree, path: &str) {
        if let Some(node) = tree.get(path) {
            let sample: usize = node
                .children()
                .take(SAMPLED_NAMES)
                .map(|name| 4 + name.len())
                .sum();
            let bytes = sample * node.num_children().max(SAMPLED_NAMES) / SAMPLED_NAMES;
            self.check_size(
                if path.is_empty() {
                    b"/"
                } else {
                    path.as_bytes()
                },
                bytes,
            );
        }
    }

    #[cold]
    fn warn_of_size(&self, path: &[u8], bytes: usize) {
        let path = String::from_utf8_lossy(&path[..path.len().min(limits::LOGGED_CHARACTERS)]);
        if self.large.lock().admit(Instant::now(), &path) {
            tracing::warn!(%path, bytes, "a node's data or list of children has passed half of the 1 MiB that a Java client reads by default. Make it smaller, or raise jute.maxbuffer on such clients");
        }
    }
}

/// True if a line that was `last` logged at that time is to be logged now.
fn take_turn(last: &Mutex<Option<Instant>>) -> bool {
    let mut last = last.lock();
    let is_due = last.is_none_or(|at| at.elapsed() >= limits::LOG_AGAIN_AFTER);
    if is_due {
        *last = Some(Instant::now());
    }
    is_due
}

/// The paths that were logged, each with its time. One busy node must neither fill the log nor hide
/// the others.
#[derive(Debug, Default)]
struct RecentPaths(BTreeMap<String, Instant>);

impl RecentPaths {
    /// True if the path is to be logged now.
    fn admit(&mut self, now: Instant, path: &str) -> bool {
        self.0.retain(|_, at| now - *at < SAME_PATH_AFTER);
        let is_due = self.0.len() < PATHS && !self.0.contains_key(path);
        if is_due {
            self.0.insert(path.to_owned(), now);
        }
        is_due
    }
}

const SAME_PATH_AFTER: Duration = Duration::from_secs(3600);

/// The most paths that are logged in that time.
const PATHS: usize = 100;

/// A list is looked at once for this many new children.
const CREATES_PER_CHECK: i32 = 256;

const SAMPLED_NAMES: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_so_many_paths_are_logged_in_an_hour() {
        let (mut recent, start) = (RecentPaths::default(), Instant::now());
        for now in [start, start + SAME_PATH_AFTER] {
            let logged = (0..2 * PATHS).filter(|n| recent.admit(now, &n.to_string()));
            assert_eq!(logged.count(), PATHS);
        }
    }
}
