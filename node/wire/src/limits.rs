//! The limits that encoding and decoding need. The server's others are in `node_core::limits`.

/// An operation of a `multi` or `multiRead` counts once more for this many levels of its path,
/// because each level is looked up.
pub const LEVELS_PER_OPERATION: usize = 8;

/// The buffers of a connection count towards the clients' memory in steps of this size. Smaller
/// ones do not count.
pub const UNCOUNTED_BYTES: usize = 4 * 1024;
