//! What our servers tell each other about their disks (docs/internals/identity.md).

use bytes::{BufMut, BytesMut};

use crate::jute::{DecodeError, Jute, Reader};
use crate::record;
use crate::zxid::{Epoch, ServerId, Zxid};

record! {
    /// The ensemble that a disk belongs to.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct EnsembleId {
        /// A random number; 0 if the disk has none yet.
        pub number: i64,
        /// True once every voter has had it on disk. Until then, a new leader may draw another.
        pub is_settled: bool,
    }
}

impl EnsembleId {
    /// An id that will not change.
    #[must_use]
    pub fn settled(number: i64) -> Self {
        let is_settled = true;
        Self { number, is_settled }
    }

    /// True if the two are known to be different ensembles.
    #[must_use]
    pub fn is_foreign_to(self, other: Self) -> bool {
        self.is_settled && other.is_settled && self.number != other.number
    }

    /// True if the two are known to be the same.
    #[must_use]
    pub fn is_same_as(self, other: Self) -> bool {
        self.number != 0 && self.number == other.number
    }
}

record! {
    /// How an epoch began. Histories that have grown apart may use the same zxids, but not the same
    /// origins.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct Origin {
        /// The epoch.
        pub epoch: Epoch,
        /// A random number of its leader.
        pub tag: i64,
        /// The end of the history that it took over.
        pub from: Zxid,
    }
}

record! {
    /// The disk that counts for a server id.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct Seat {
        /// The server.
        pub id: ServerId,
        /// Grows whenever another disk takes the seat. The first one has 0.
        pub generation: i64,
    }
}

/// The random bytes from which the passwords of sessions are derived. All zeros stand for none.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct SessionKey(pub u128);

impl SessionKey {
    /// The bytes, if there are any.
    #[must_use]
    pub fn bytes(self) -> Option<[u8; 16]> {
        (self.0 != 0).then(|| self.0.to_be_bytes())
    }
}

/// Shows nothing, because packets are logged.
impl std::fmt::Debug for SessionKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SessionKey")
    }
}

impl Jute for SessionKey {
    const MIN_LEN: usize = 16;

    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        let (high, low) = (input.read::<i64>()?, input.read::<i64>()?);
        Ok(Self(u128::from(high as u64) << 64 | u128::from(low as u64)))
    }

    fn write(&self, out: &mut BytesMut) {
        out.put_u128(self.0);
    }
}

record! {
    /// A server's knowledge of whose history it has.
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    pub struct Identity {
        /// Its ensemble.
        pub ensemble: EnsembleId,
        /// The latest established epochs, oldest first.
        pub lineage: Vec<Origin>,
        /// The seats that have changed disks. Its own entry is the generation of this disk.
        pub seats: Vec<Seat>,
        /// Only an ensemble that has begun on our servers has one.
        pub session_key: SessionKey,
    }
}

impl Identity {
    /// The generation that counts for a server.
    #[must_use]
    pub fn generation(&self, id: ServerId) -> i64 {
        let seat = self.seats.iter().find(|seat| seat.id == id);
        seat.map_or(0, |seat| seat.generation)
    }

    /// True if this disk's generation can be compared with those of that ensemble. One without an
    /// id has the first.
    #[must_use]
    pub fn may_be_of(&self, ensemble: EnsembleId) -> bool {
        self.ensemble.number == 0 || self.ensemble.is_same_as(ensemble)
    }

    /// Gives a seat to a generation.
    pub fn seat(&mut self, id: ServerId, generation: i64) {
        self.seats.retain(|seat| seat.id != id);
        if generation != 0 {
            let place = self.seats.partition_point(|seat| seat.id < id);
            self.seats.insert(place, Seat { id, generation });
        }
    }
}

record! {
    /// What a vote tells about its sender's own disk.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct Card {
        /// Its ensemble.
        pub ensemble: EnsembleId,
        /// The end of its history, or the start of its epoch if that is later.
        pub position: Zxid,
        /// True if its files are a copy.
        pub is_copy: bool,
        /// What it knows of the voters' seats.
        pub seats: Vec<Seat>,
    }
}

/// The content of an IDENTITY packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IdentityMessage {
    /// leader → learner: my identity. follower → leader: this is on my disk.
    Record(Box<Identity>),
    /// learner → leader: my disk is new, or a copy, so it needs a generation.
    AskSeat,
    /// leader → learner: a quorum without you has this generation on disk.
    GrantSeat(i64),
}

impl Jute for IdentityMessage {
    const MIN_LEN: usize = 4;

    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        match input.read::<i32>()? {
            1 => Ok(Self::Record(Box::new(input.read()?))),
            2 => Ok(Self::AskSeat),
            3 => Ok(Self::GrantSeat(input.read()?)),
            topic => Err(DecodeError::Value {
                what: "the topic of an IDENTITY packet",
                value: topic.into(),
            }),
        }
    }

    fn write(&self, out: &mut BytesMut) {
        match self {
            Self::Record(identity) => {
                1_i32.write(out);
                identity.write(out);
            }
            Self::AskSeat => 2_i32.write(out),
            Self::GrantSeat(generation) => {
                3_i32.write(out);
                generation.write(out);
            }
        }
    }
}
