//! The feature flags by which ClickHouse's client learns of its operations (docs/reference/protocol.md §1.12).
//!
//! They are not stored. A node would travel to Apache's servers, which would then announce what they cannot do.

use bytes::Bytes;

use crate::proto::client::Response;
use crate::proto::data::Stat;

/// The path at which the client asks for the flags.
pub const FLAGS_PATH: &str = "/keeper/feature_flags";

/// The paths that the client reads when it connects. It gives up at any error but "no node".
pub(super) const ASKED_AT_START: [&str; 3] = [
    FLAGS_PATH,
    "/keeper/api_version",
    "/keeper/availability_zone",
];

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

/// The answer to a `getData` of the flags. Flag 0 is the highest bit of the first byte.
pub(super) fn flags() -> Response {
    let bits: u16 = FLAGS.iter().map(|flag| 0x8000_u16 >> flag).sum();
    let data = Bytes::copy_from_slice(&bits.to_be_bytes());
    let stat = Stat {
        data_length: data.len() as i32,
        ..Stat::default()
    };
    Response::Data(Some(data), stat)
}
