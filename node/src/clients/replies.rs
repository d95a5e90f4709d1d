//! The bodies of large replies, encoded once for all who read the same node.
//!
//! When Solr's `state.json` changes, hundreds of watchers read it within a moment. Each gets a
//! header of its own, and all outboxes point to one body. That counts once towards the clients'
//! memory, for no connection in particular. So a client that stops reading keeps a body alive
//! without being the one to be closed, and the bodies have only a part of that memory. Beyond it,
//! each reply is a copy that counts for its connection.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::{Bytes, BytesMut};
use node_core::limits;
use node_core::proto::client::OpCode;
use node_core::proto::data::Stat;
use node_core::replica::read::PlainRead;
use parking_lot::Mutex;

use super::memory::{Charge, Memory};

/// The latest bodies; see the module.
#[derive(Debug, Default)]
pub struct Replies {
    /// By path. No other lock is taken while this one is held.
    latest: Mutex<HashMap<Box<str>, Vec<Entry>>>,
    /// The size of all bodies, also of those that only outboxes still have.
    alive: Arc<AtomicUsize>,
}

#[derive(Debug)]
struct Entry {
    op: OpCode,
    /// Every change of data or children shows in the stat. The number tells one replica from the
    /// one that has replaced it.
    version: (u64, Stat),
    body: Bytes,
}

struct Body {
    bytes: Vec<u8>,
    counted: usize,
    alive: Arc<AtomicUsize>,
    _charge: Charge,
}

impl Replies {
    /// The body of the reply to a read in this `generation` of the replica. `None` if it is small,
    /// or if there is no room for it.
    #[inline]
    pub(crate) fn body(
        &self,
        memory: &Memory,
        generation: impl FnOnce() -> u64,
        read: &PlainRead<'_>,
    ) -> Option<Bytes> {
        let stat = read.large_node()?.stat();
        self.find_or_encode(memory, (generation(), stat), read)
    }

    /// Forgets all bodies. A node that is still read costs one more encoding, which is cheaper than
    /// to track the use of each.
    pub(crate) fn clear(&self) {
        let forgotten = std::mem::take(&mut *self.latest.lock());
        drop(forgotten);
    }

    fn find_or_encode(
        &self,
        memory: &Memory,
        version: (u64, Stat),
        read: &PlainRead<'_>,
    ) -> Option<Bytes> {
        if let Some(entries) = self.latest.lock().get_mut(read.path) {
            entries.retain(|it| it.version == version);
            if let Some(entry) = entries.iter().find(|it| it.op == read.op) {
                return Some(entry.body.clone());
            }
        }
        let data_bytes = match read.op {
            OpCode::GetData => version.1.data_length as usize,
            _ => 0,
        };
        let room = memory.limit() / limits::SHARED_REPLIES_PART;
        if self.alive.load(Ordering::Relaxed) + data_bytes > room {
            return None;
        }
        let mut encoded = BytesMut::with_capacity(data_bytes + 96);
        read.write_body(&mut encoded)?;
        let body = self.keep(memory, encoded.into(), read.path);
        let entry = Entry {
            op: read.op,
            version,
            body: body.clone(),
        };
        let mut latest = self.latest.lock();
        latest.entry(read.path.into()).or_default().push(entry);
        Some(body)
    }

    fn keep(&self, memory: &Memory, bytes: Vec<u8>, path: &str) -> Bytes {
        // A list of short names is hardly larger than its entry, of which a `Vec` has room for
        // four.
        let counted = bytes.capacity() + path.len() + 4 * size_of::<Entry>();
        self.alive.fetch_add(counted, Ordering::Relaxed);
        Bytes::from_owner(Body {
            bytes,
            counted,
            alive: self.alive.clone(),
            _charge: memory.charge(counted),
        })
    }
}

impl AsRef<[u8]> for Body {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Body {
    fn drop(&mut self) {
        self.alive.fetch_sub(self.counted, Ordering::Relaxed);
    }
}
