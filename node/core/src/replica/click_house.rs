//! The feature flags by which ClickHouse's client learns of its operations, and the server's zone
//! (docs/internals/protocol.md §1.12).
//!
//! They are not stored. A node would travel to Apache's servers, which would then announce what
//! they cannot do.

use bytes::Bytes;

use super::Replica;
use crate::proto::client::Response;
use crate::proto::data::Stat;

/// The path at which the client asks for the flags.
pub const FLAGS_PATH: &str = "/keeper/feature_flags";

/// The path at which the client asks for the server's zone, to compare it with its own.
const ZONE_PATH: &str = "/keeper/availability_zone";

/// The paths that the client reads when it connects. It gives up at any error but "no node".
pub(super) const ASKED_AT_START: [&str; 3] = [FLAGS_PATH, "/keeper/api_version", ZONE_PATH];

/// The flags that are set. A test sees the real client use each of them.
const FLAGS: &[u8] = &[
    0,  // FILTERED_LIST
    1,  // MULTI_READ
    2,  // CHECK_NOT_EXISTS
    3,  // CREATE_IF_NOT_EXISTS
    4,  // REMOVE_RECURSIVE
    6,  // CHECK_STAT
    10, // LIST_WITH_STAT_AND_DATA
];

/// The answer to a `getData`, if the data at this path comes from a setting.
#[inline]
pub(super) fn setting(replica: &Replica, path: &str) -> Option<Response> {
    let data = match path {
        _ if !replica.announces_extensions => return None,
        FLAGS_PATH => flags(),
        ZONE_PATH => replica.zone.clone()?,
        _ => return None,
    };
    let stat = Stat {
        data_length: data.len() as i32,
        ..Stat::default()
    };
    Some(Response::Data(Some(data), stat))
}

/// Flag 0 is the highest bit of the first byte.
fn flags() -> Bytes {
    let bits: u16 = FLAGS.iter().map(|flag| 0x8000_u16 >> flag).sum();
    Bytes::copy_from_slice(&bits.to_be_bytes())
}
