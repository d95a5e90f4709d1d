//! The keys of `zoo.cfg` that tell a server which history it must have.

/// The key of the ensemble's id.
pub const ENSEMBLE: &str = "history.ensemble";
/// The key of a zxid that the ensemble is known to have committed.
pub const AT_LEAST: &str = "history.atLeast";

/// Parses the value of either, as `srvr` shows it.
#[must_use]
pub fn parse(text: &str) -> Option<u64> {
    u64::from_str_radix(text.strip_prefix("0x")?, 16).ok()
}
