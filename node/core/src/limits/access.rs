//! Limits of ACLs, identities, logins and TLS.

use std::time::Duration;

/// Entries of an ACL, including those that `auth` expands to.
pub const ACL_ENTRIES: usize = 1_000;

/// Bytes that expanding `auth` may add to one request. Without this limit, a short `multi` from a
/// client with many identities could become a transaction that no server accepts. Apache's take
/// twice `jute.maxbuffer`.
pub const ACL_ADDED_BYTES: usize = 1024 * 1024;

/// ACL entries that are checked for one request, or for the events of one transaction. Each of
/// thousands of nodes can have a long ACL of its own. Further operations fail with `ThrottledOp`,
/// and further watchers lose their connections.
///
/// An `ip` entry counts twice, because each check parses its text. Each check also counts one for
/// each identity of its client.
pub const ACL_CHECKED_ENTRIES: usize = 125_000;

/// Entries of unused ACLs that are freed after one transaction. That is about as many as one
/// request can add.
pub const ACL_FREED_ENTRIES: usize = 75_000;

/// Where paths or ACL entries are counted to limit work, each counts once more for this many of its
/// bytes.
pub const LONG_TEXT_BYTES: usize = 256;

/// Identities of one connection. Each of its requests is checked against all of them.
pub const IDENTITIES: usize = 64;

/// The most bytes of a user's name or a certificate's subject. Of a password, only the hash is
/// kept, so it may fill a request.
pub const CREDENTIAL_BYTES: usize = 1024;

/// The most bytes of a SASL token. A Kerberos ticket from Active Directory lists all groups of its
/// user.
pub const SASL_TOKEN_BYTES: usize = 64 * 1024;

/// How long the election port waits to see if a caller uses SASL, while that is optional. A caller
/// that waits longer for its KDC fails once, and has its ticket for the next call.
pub const SASL_BEGINS_WITHIN: Duration = Duration::from_millis(250);

/// The most bytes that a client with TLS may send without any data in them. A chain of certificates
/// fits, and so does a record.
pub const TLS_HANDSHAKE_BYTES: usize = 40 * 1024;

/// The most bytes of a key store or trust store. All public CAs take a fifth of it.
pub const STORE_BYTES: u64 = 1024 * 1024;

/// How often the stores and the passwords are read, to see if they have changed.
pub const READ_STORES_EVERY: Duration = Duration::from_secs(1);
