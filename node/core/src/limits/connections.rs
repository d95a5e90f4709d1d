//! Limits of clients' connections: their number, their memory and their silence.

/// File descriptors reserved for logs, snapshots, other servers and metrics when only the system
/// limits client connections (`maxCnxns=0`).
pub const FILES_KEPT_BACK: u32 = 256;

/// Connections allowed above those limits, for probes and for administrators who change the
/// ensemble.
pub const RESERVED_CONNECTIONS: u32 = 32;

/// How long such a connection may last, in ms, unless it is the superuser's.
pub const RESERVED_MS: u64 = 2_000;

/// The most bytes of a session handshake. The client is not authenticated yet, and a genuine
/// handshake takes 45 bytes.
pub const CONNECT_REQUEST_BYTES: usize = 10_240;

/// The system's memory is divided by this to get the most that clients may use together, unless
/// `clientMemoryLimitInMb` is set.
pub const CLIENT_MEMORY_PART: u64 = 4;

/// If they use more, connections are closed until one of this many parts of the limit is free.
pub const CLIENT_MEMORY_SLACK: usize = 32;

/// The approximate size of a watch without its path.
pub const WATCH_BYTES: usize = 120;

/// The most bytes to read from a client's socket at once.
pub const SOCKET_READ_BYTES: usize = 64 * 1024;

/// How long a connection may take to send its first frame, in ms (Apache's
/// `nio.sessionlessCnxnTimeout`).
pub const SESSIONLESS_MS: u64 = 10_000;

/// How long to wait, before closing a connection, for its client to read what was sent, in ms.
pub const LINGER_MS: u64 = 2_000;

/// How often to look for silent connections, in ms.
pub const IDLE_CHECK_MS: u64 = 1_000;
