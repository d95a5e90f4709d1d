//! What learner and leader say about themselves in their first packets.

use bytes::{BufMut, BytesMut};

use crate::jute::{DecodeError, Jute, Reader};
use crate::proto::identity::Identity;
use crate::zxid::{ServerId, Zxid};

/// Apache's protocol version ("Zab 1.0", since 3.4).
pub const PROTOCOL_VERSION: i32 = 0x10000;

/// The version that a first packet stands for. The oldest servers below the floor send Apache's,
/// and append a word.
fn version_of(protocol: i32, appended: &[u8]) -> i32 {
    match appended {
        b"sync" | b"move" => FIRST_VERSION + 1,
        _ => protocol,
    }
}

/// Feature level N is sent as this plus N. It leaves Apache room for minor versions, and does not
/// claim its next major one.
pub(crate) const FIRST_VERSION: i32 = 0x1_7a00;

/// The leader's properties in LEADERINFO.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderInfo {
    /// [`PROTOCOL_VERSION`], or the number of a [feature level](crate::proto::feature_level).
    pub protocol: i32,
}

impl Jute for LeaderInfo {
    const MIN_LEN: usize = 4;

    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        let protocol = input.read()?;
        let protocol = version_of(protocol, &input.rest());
        Ok(Self { protocol })
    }

    fn write(&self, out: &mut BytesMut) {
        self.protocol.write(out);
    }
}

/// A learner's properties in its first packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LearnerInfo {
    /// Its id.
    pub id: ServerId,
    /// [`PROTOCOL_VERSION`], or the number of a [feature level](crate::proto::feature_level).
    pub protocol: i32,
    /// The version of its committed configuration.
    pub config_version: Zxid,
    /// True if `mstr` is appended: this observer knows that it calls no leader, and asks for an
    /// observer master. Without that, a follower must not answer at its quorum port, because the
    /// caller would take it for the leader.
    pub wants_master: bool,
    /// Its ensemble, and the seats of the voters. Only a call to the leader has that.
    pub identity: Option<Box<Identity>>,
}

impl Jute for LearnerInfo {
    const MIN_LEN: usize = 20;

    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        let (id, protocol, config_version) = (input.read()?, input.read()?, input.read()?);
        let identity = input.skip(IDENTITY).then(|| input.read()).transpose()?;
        let rest = input.rest();
        Ok(Self {
            identity: identity.map(Box::new),
            id,
            protocol: version_of(protocol, &rest),
            config_version,
            wants_master: rest == WANTS_MASTER.to_be_bytes()[..],
        })
    }

    fn write(&self, out: &mut BytesMut) {
        self.id.write(out);
        self.protocol.write(out);
        self.config_version.write(out);
        if let Some(identity) = &self.identity {
            out.put_slice(IDENTITY);
            identity.write(out);
        }
        if self.wants_master {
            WANTS_MASTER.write(out);
        }
    }
}

const WANTS_MASTER: i32 = i32::from_be_bytes(*b"mstr");
const IDENTITY: &[u8] = b"disk";
