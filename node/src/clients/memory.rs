//! A limit for the memory that all clients take up together.
//!
//! It counts, for each connection, answers and events that the client has not read, a partly received request,
//! identities and watches. If they take up too much together, those that hold the most are closed at once.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering, fence};

use node_core::limits;

use crate::storage::files::{FileSystem, RealFiles};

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
    held: AtomicUsize,
}

/// The clients' share of the memory that this process may use: that of the machine, or the limit of its control group.
fn share_of_system(files: &dyn FileSystem) -> io::Result<u64> {
    // Without this file, only the top is looked at.
    let groups = read(files, Path::new("/proc/self/cgroup"))?;
    let limit = of_groups(files, Path::new("/sys/fs/cgroup"), &groups)?;
    Ok(share_of(limit))
}

fn share_of(limit: Option<u64>) -> u64 {
    limit.unwrap_or(u64::MAX).min(of_machine()) / limits::CLIENT_MEMORY_PART
}

#[cfg(target_os = "linux")]
fn of_machine() -> u64 {
    let system = rustix::system::sysinfo();
    // The width of these numbers depends on the machine.
    system.totalram as u64 * u64::from(system.mem_unit)
}

/// Assumes the memory of a small laptop.
#[cfg(not(target_os = "linux"))]
fn of_machine() -> u64 {
    8 << 30
}

/// The lowest limit of a process's control group and of those above it, in either version. `groups` has lines of the
/// form `ID:CONTROLLERS:PATH`. A container may see its own group at the top, whatever the path says.
fn of_groups(files: &dyn FileSystem, mount: &Path, groups: &str) -> io::Result<Option<u64>> {
    let mut limits = Vec::new();
    for (controller, file) in [("", "memory.max"), ("memory", "memory.limit_in_bytes")] {
        let own = groups.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(":/")?;
            controllers
                .split(',')
                .any(|it| it == controller)
                .then_some(path)
        });
        for group in Path::new(own.unwrap_or_default()).ancestors() {
            let text = read(files, &mount.join(controller).join(group).join(file))?;
            limits.extend(text.trim().parse::<u64>());
        }
    }
    Ok(limits.into_iter().min())
}

/// A short file of the kernel; empty if this process has none. Other errors, such as too many open files, must not lift a limit.
fn read(files: &dyn FileSystem, path: &Path) -> io::Result<String> {
    let mut bytes = [0; 16 * 1024];
    let read = files
        .open_read(path)
        .and_then(|it| it.read_at(&mut bytes, 0));
    match read.map_err(|error| (error.kind(), error)) {
        Ok(len) => Ok(String::from_utf8_lossy(&bytes[..len]).into_owned()),
        Err((ErrorKind::NotFound | ErrorKind::PermissionDenied, _)) => Ok(String::new()),
        Err((_, error)) => Err(error),
    }
}

fn saturated(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

impl Memory {
    /// Allows this number of bytes, or by default a share of the system's memory.
    #[must_use]
    pub fn new(limit: Option<u64>) -> Self {
        Self::on(&RealFiles, limit)
    }

    /// Like [`new`](Self::new), with the control groups in any file system.
    pub(crate) fn on(files: &dyn FileSystem, limit: Option<u64>) -> Self {
        let of_system = || share_of_system(files).unwrap_or_else(|_| share_of(None));
        Self {
            limit: saturated(limit.unwrap_or_else(of_system)).into(),
            held: AtomicUsize::new(0),
        }
    }

    /// Takes the share of the system's memory anew, because a container can be resized while it runs. This blocks.
    pub(crate) fn follow_the_system(&self, files: &dyn FileSystem) {
        let bytes = match share_of_system(files) {
            Ok(bytes) => saturated(bytes),
            Err(error) => return tracing::debug!(%error, "cannot read the memory limit: it stays"),
        };
        let before = self.limit.swap(bytes, Ordering::Relaxed);
        if bytes != before {
            tracing::info!(
                bytes,
                before,
                "this server's memory limit has changed, and the memory for clients with it"
            );
        }
    }

    pub(crate) fn limit(&self) -> usize {
        self.limit.load(Ordering::Relaxed)
    }

    /// Number of bytes that are held now.
    #[must_use]
    pub fn held(&self) -> usize {
        self.held.load(Ordering::Relaxed)
    }

    /// Notes how much of one kind a connection holds now. Returns false if all connections hold too much together.
    pub fn note(&self, connection: &Held, part: Part, bytes: usize) -> bool {
        // Most answers are small and sent at once. Rounding down saves writes to memory that all threads share.
        let bytes = bytes - bytes % limits::UNCOUNTED_BYTES;
        let part = &connection.parts[part as usize];
        if part.load(Ordering::Relaxed) != bytes {
            let before = part.swap(bytes, Ordering::Relaxed);
            let more = bytes.wrapping_sub(before);
            self.held.fetch_add(more, Ordering::Relaxed);
            // Either this thread sees that the connection was given up, or the thread that gave it up sees its bytes.
            fence(Ordering::SeqCst);
            if connection.is_given_up() {
                self.forget(connection);
            }
        }
        self.held() <= self.limit()
    }

    /// Gives up the connections that hold the most, and returns them; none if the total is below the limit by now. Makes
    /// [some room](limits::CLIENT_MEMORY_SLACK), so that not every further event needs another look at all connections.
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
    use std::fs;

    use super::*;

    #[test]
    fn the_lowest_limit_on_the_way_to_the_own_control_group_counts() {
        for (start, top, file, none) in [
            ("0::", "", "memory.max", "max"),
            (
                "4:memory:",
                "memory",
                "memory.limit_in_bytes",
                "9223372036854771712",
            ),
        ] {
            let mount = tempfile::tempdir().unwrap();
            let limit = |path: &str| {
                let groups = format!("1:cpu:/a/low\n{start}{path}\n");
                of_groups(&RealFiles, mount.path(), &groups).unwrap()
            };
            assert_eq!(limit("/a"), None);
            for (group, text) in [
                ("", "900"),
                ("a", "500"),
                ("a/low", "100"),
                ("a/free", none),
            ] {
                let dir = mount.path().join(top).join(group);
                fs::create_dir_all(&dir).unwrap();
                fs::write(dir.join(file), format!("{text}\n")).unwrap();
            }
            let found = ["/a/low", "/a/free", "/", "/docker/unseen"].map(limit);
            assert_eq!(found, [100, 500, 900, 900].map(Some));
        }
    }

    #[test]
    fn a_closed_connection_no_longer_counts_and_an_idle_one_is_not_closed() {
        let memory = Memory::new(Some(1_000_000));
        let (greedy, modest) = (Held::default(), Held::default());
        let all = || [(&greedy, "greedy"), (&modest, "modest")].into_iter();
        assert!(!memory.note(&greedy, Part::Outbox, 2_000_000));
        assert_eq!(memory.give_up(all()), ["greedy"]);
        // The connection's own task has not noticed yet.
        assert!(memory.note(&greedy, Part::Buffers, 3_000_000));
        assert_eq!((memory.held(), memory.give_up(all())), (0, vec![]));
    }

    /// With 18,000 connections, one look for each that was closed took half a second in one transaction.
    #[test]
    fn many_small_connections_are_closed_in_one_look() {
        let memory = Memory::new(Some(3_200 * limits::UNCOUNTED_BYTES as u64));
        let all: Vec<_> = (0..3_201).map(|_| Held::default()).collect();
        for held in &all {
            memory.note(held, Part::Watches, limits::UNCOUNTED_BYTES);
        }
        assert_eq!(memory.give_up(all.iter().map(|held| (held, ()))).len(), 101);
    }
}
