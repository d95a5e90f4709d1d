//! A limit for the memory that all clients take up together.
//!
//! It counts, for each connection, answers and events that the client has not read, a partly
//! received request, identities and watches. If they take up too much together, those that hold the
//! most are closed at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering, fence};

use node_core::limits;

/// Kind of memory that a connection holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// Answers and events that wait in its outbox.
    Outbox,
    /// Bytes on their way into the socket, the beginning of the next requests, and its identities.
    Buffers,
    /// Its watches.
    Watches,
}

/// Memory that one connection holds.
#[derive(Debug, Default)]
pub struct Held {
    parts: [AtomicUsize; 3],
    /// True if the connection was closed for holding the most. Nothing of it counts any more.
    is_given_up: AtomicBool,
}

impl Held {
    fn sum(&self) -> usize {
        let parts = self.parts.iter();
        parts.map(|part| part.load(Ordering::Relaxed)).sum()
    }

    /// True if it had more than a few watches when they were last counted.
    #[must_use]
    pub fn has_watches(&self) -> bool {
        self.parts[Part::Watches as usize].load(Ordering::Relaxed) > 0
    }

    /// True if the connection has to end at once.
    #[must_use]
    pub fn is_given_up(&self) -> bool {
        self.is_given_up.load(Ordering::Acquire)
    }
}

/// Memory that all connections hold together.
#[derive(Debug)]
pub struct Memory {
    limit: AtomicUsize,
    held: Arc<AtomicUsize>,
    in_sockets: AtomicUsize,
}

/// Bytes that count for no connection in particular, until this is dropped.
pub(super) struct Charge {
    held: Arc<AtomicUsize>,
    bytes: usize,
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.held.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

impl Memory {
    /// Allows this number of bytes.
    #[must_use]
    pub fn new(limit: usize) -> Self {
        Self {
            limit: limit.into(),
            held: Arc::default(),
            in_sockets: AtomicUsize::new(0),
        }
    }

    /// The buffers of all sockets, as far as the kernel charges them to this server's memory limit.
    pub(crate) fn in_sockets(&self) -> usize {
        self.in_sockets.load(Ordering::Relaxed)
    }

    pub(crate) fn set_in_sockets(&self, bytes: usize) {
        self.in_sockets.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn set_limit(&self, bytes: usize) {
        self.limit.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn limit(&self) -> usize {
        self.limit.load(Ordering::Relaxed)
    }

    /// Number of bytes that are held now.
    #[must_use]
    pub fn held(&self) -> usize {
        self.held.load(Ordering::Relaxed)
    }

    pub(super) fn charge(&self, bytes: usize) -> Charge {
        self.held.fetch_add(bytes, Ordering::Relaxed);
        Charge {
            held: self.held.clone(),
            bytes,
        }
    }

    /// Notes how much of one kind a connection holds now. Returns false if all connections hold too
    /// much together.
    pub fn note(&self, connection: &Held, part: Part, bytes: usize) -> bool {
        // Most answers are small and sent at once. Rounding down saves writes to memory that all
        // threads share.
        let bytes = bytes - bytes % limits::UNCOUNTED_BYTES;
        let part = &connection.parts[part as usize];
        if part.load(Ordering::Relaxed) != bytes {
            let before = part.swap(bytes, Ordering::Relaxed);
            let more = bytes.wrapping_sub(before);
            self.held.fetch_add(more, Ordering::Relaxed);
            // Either this thread sees that the connection was given up, or the thread that gave it
            // up sees its bytes.
            fence(Ordering::SeqCst);
            if connection.is_given_up() {
                self.forget(connection);
            }
        }
        self.held() <= self.limit()
    }

    /// Gives up the connections that hold the most, and returns them; none if the total is below
    /// the limit by now. Makes [some room](limits::CLIENT_MEMORY_SLACK), so that not every further
    /// event needs another look at all connections.
    pub fn give_up<'a, T>(&self, connections: impl Iterator<Item = (&'a Held, T)>) -> Vec<T> {
        let (mut given_up, limit) = (Vec::new(), self.limit());
        if self.held() <= limit {
            return given_up;
        }
        let sums = connections.map(|(held, connection)| (held.sum(), held, connection));
        let mut holding: Vec<_> = sums.filter(|(sum, ..)| *sum > 0).collect();
        holding.sort_unstable_by_key(|(sum, ..)| *sum);
        while self.held() > limit - limit / limits::CLIENT_MEMORY_SLACK
            && let Some((_, most, connection)) = holding.pop()
        {
            most.is_given_up.store(true, Ordering::Release);
            fence(Ordering::SeqCst);
            self.forget(most);
            given_up.push(connection);
        }
        given_up
    }

    /// Stops counting a connection that has ended.
    pub fn forget(&self, connection: &Held) {
        for part in &connection.parts {
            self.held
                .fetch_sub(part.swap(0, Ordering::Relaxed), Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_closed_connection_no_longer_counts_and_an_idle_one_is_not_closed() {
        let memory = Memory::new(1_000_000);
        let (greedy, modest) = (Held::default(), Held::default());
        let all = || [(&greedy, "greedy"), (&modest, "modest")].into_iter();
        assert!(!memory.note(&greedy, Part::Outbox, 2_000_000));
        assert_eq!(memory.give_up(all()), ["greedy"]);
        // The connection's own task has not noticed yet.
        assert!(memory.note(&greedy, Part::Buffers, 3_000_000));
        assert_eq!((memory.held(), memory.give_up(all())), (0, vec![]));
    }

    /// With 18,000 connections, one look for each that was closed took half a second in one
    /// transaction.
    #[test]
    fn many_small_connections_are_closed_in_one_look() {
        let memory = Memory::new(3_200 * limits::UNCOUNTED_BYTES);
        let all: Vec<_> = (0..3_201).map(|_| Held::default()).collect();
        for held in &all {
            memory.note(held, Part::Watches, limits::UNCOUNTED_BYTES);
        }
        assert_eq!(memory.give_up(all.iter().map(|held| (held, ()))).len(), 101);
    }
}
