//! Sizes that one thread adds up for a batch of requests. To count each by itself would take a good
//! part of its time.

use std::time::Duration;

use node_core::proto::client::OpCode;
use node_core::proto::txn::Txn;

use super::Metrics;
use crate::measure::{PerKey, Totals};

/// Longer names of namespaces are cut off.
pub(super) const NAME_BYTES: usize = 48;

/// Sizes by namespace, which is the first name in a path. Neighbours mostly have the same, so only
/// the last one is kept here.
#[derive(Debug)]
pub(crate) struct Namespaces {
    name: [u8; NAME_BYTES],
    name_len: usize,
    of_name: Totals,
    of_others: Totals,
}

impl Default for Namespaces {
    fn default() -> Self {
        Self {
            name: [0; NAME_BYTES],
            name_len: 0,
            of_name: Totals::default(),
            of_others: Totals::default(),
        }
    }
}

impl Namespaces {
    /// Adds a size. The root and the empty path are in no namespace.
    fn add(&mut self, into: &PerKey, path: &[u8], bytes: usize) {
        let path = path.get(1..).unwrap_or_default();
        let rest = path.strip_prefix(&self.name[..self.name_len]);
        if rest.is_none_or(|rest| rest.first().is_some_and(|next| *next != b'/')) {
            self.hand_in(into);
            let name = path.iter().take_while(|byte| **byte != b'/');
            self.name_len = name.take(NAME_BYTES).count();
            self.name[..self.name_len].copy_from_slice(&path[..self.name_len]);
        }
        self.of_name.add(bytes);
    }

    /// Passes on what is left. Returns the sizes of all namespaces together.
    pub(crate) fn hand_in(&mut self, into: &PerKey) -> &Totals {
        let totals = std::mem::take(&mut self.of_name);
        if totals.count > 0 && self.name_len > 0 {
            into.merge(
                &String::from_utf8_lossy(&self.name[..self.name_len]),
                &totals,
            );
        }
        self.of_others.merge(&totals);
        &self.of_others
    }

    /// Adds the paths and data that a transaction writes.
    pub(crate) fn add_writes(&mut self, into: &PerKey, txn: &Txn) {
        let (path, data) = match txn {
            Txn::Create(create) => (&create.path, create.data.as_ref()),
            Txn::SetData { path, data, .. } => (path, data.as_ref()),
            Txn::Delete { path } => (path, None),
            Txn::Multi(all) => return all.iter().for_each(|txn| self.add_writes(into, txn)),
            _ => return,
        };
        self.add(
            into,
            path.as_bytes(),
            path.len() + data.map_or(0, |data| data.len()),
        );
    }
}

/// Reads that are answered, but not counted yet.
#[derive(Debug, Default)]
pub(crate) struct Reads {
    sizes: Namespaces,
    pub(crate) count: u64,
    /// The xid and the operation of the last one.
    pub(crate) last: (i32, i32),
    /// The value of `count` when the operation last changed. Neighbours mostly have the same.
    counted: u64,
}

impl Reads {
    /// Adds a read of this path, which may be empty, with the whole frame of its answer.
    pub(crate) fn add(
        &mut self,
        metrics: &Metrics,
        request: (i32, i32),
        path: &[u8],
        answer: &[u8],
    ) {
        // A path that does not exist could be anything, and would use up the keys.
        let is_found = answer.get(16..20) == Some(&[0; 4]);
        let path = if is_found { path } else { &[] };
        self.add_sized(metrics, request, path, answer.len());
    }

    /// Like `add`, with a path that exists or is empty, and the size of the frame.
    #[inline]
    pub(crate) fn add_sized(
        &mut self,
        metrics: &Metrics,
        request: (i32, i32),
        path: &[u8],
        bytes: usize,
    ) {
        metrics.warnings.check_size(path, bytes);
        let by_name = &metrics.counted.read_per_namespace;
        self.sizes.add(by_name, path, bytes.saturating_sub(4));
        if request.1 != self.last.1 {
            self.hand_in_operations(metrics);
        }
        self.count += 1;
        self.last = request;
    }

    fn hand_in_operations(&mut self, metrics: &Metrics) {
        let count = self.count - std::mem::replace(&mut self.counted, self.count);
        if let Some(op) = OpCode::from_number(self.last.1).filter(|_| count > 0) {
            metrics.counted.add_operations(op, count);
        }
    }

    /// Counts them all. They took this long.
    pub(crate) fn hand_in(&mut self, metrics: &Metrics, took: Duration) {
        self.hand_in_operations(metrics);
        let counted = &metrics.counted;
        counted.read_latency.times(took, self.count);
        counted.sent.add(self.count);
        let sizes = self.sizes.hand_in(&counted.read_per_namespace);
        metrics.answer_sizes.merge(sizes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_added_up_by_the_first_name_of_the_path() {
        let (mut sizes, into) = (Namespaces::default(), PerKey::default());
        for (path, bytes) in [
            ("/a/x", 1),
            ("/a", 2),
            ("/ab/x", 4),
            ("/", 8),
            ("", 16),
            ("/a/y", 32),
        ] {
            sizes.add(&into, path.as_bytes(), bytes);
        }
        assert_eq!(sizes.hand_in(&into).sum(), 63.0);
        let sums: Vec<_> = into
            .read()
            .into_iter()
            .map(|(key, it)| (key, it.sum()))
            .collect();
        assert_eq!(sums, [("a".into(), 35.0), ("ab".into(), 4.0)]);
    }
}
