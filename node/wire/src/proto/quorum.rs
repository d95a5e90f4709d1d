//! The messages between a leader and its learners on the quorum port
//! (docs/internals/protocol.md §4.1).
//!
//! The stream is a plain sequence of `QuorumPacket` records without a length in front. So
//! [`decode_packet`] measures a record before it reads it.

mod decoder;
mod greeting;
mod health;
mod route;

use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::client::{OpCode, write_frame};
use super::data::{Id, SessionTimeout};
use super::identity::IdentityMessage;
use super::txn::TxnHeader;
use crate::jute::{self, DecodeError, Jute, Reader};
use crate::record;
use crate::zxid::{Epoch, ServerId, SessionId, Zxid};
pub use decoder::{PacketDecoder, decode_packet};
pub(super) use greeting::FIRST_VERSION;
pub use greeting::{LeaderInfo, LearnerInfo, PROTOCOL_VERSION};
pub use health::Health;
pub use route::Route;

record! {
    /// A packet as a record on the wire.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct QuorumPacket {
        /// One of the numbers in [`kind`].
        pub kind: i32,
        /// Its meaning depends on the kind.
        pub zxid: Zxid,
        /// Its meaning depends on the kind.
        pub data: Option<Bytes>,
        /// The identities of the client of a REQUEST.
        pub auth: Option<Arc<[Id]>>,
    }
}

/// A proposed transaction, with the exact bytes of its log entry.
#[derive(Clone, PartialEq, Eq)]
pub struct Proposal {
    /// The transaction's id.
    pub zxid: Zxid,
    /// Header, transaction and digest, as in the log.
    pub data: Bytes,
}

impl std::fmt::Debug for Proposal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}({} B)", self.zxid, self.data.len())
    }
}

/// The type of a reconfiguration in a transaction's header.
const RECONFIG: [u8; 4] = 16i32.to_be_bytes();
/// The same for the end of a session.
const CLOSE_SESSION: [u8; 4] = (OpCode::CloseSession as i32).to_be_bytes();
/// The length of a transaction's header. Its last field is the type.
const TXN_HEADER_LEN: usize = 32;

impl Proposal {
    /// The transaction's header.
    pub fn header(&self) -> Result<TxnHeader, DecodeError> {
        Reader::new(self.data.clone()).read()
    }

    /// The session that the transaction ends, if it ends one. This decodes nothing else.
    #[must_use]
    pub fn closed_session(&self) -> Option<SessionId> {
        let header: &[u8; TXN_HEADER_LEN] = self.data.first_chunk()?;
        let session = SessionId(i64::from_be_bytes(*header.first_chunk()?));
        header.ends_with(&CLOSE_SESSION).then_some(session)
    }

    /// The text of the new configuration, if this is a reconfiguration. This is all that the
    /// protocol itself needs to know about a transaction.
    #[inline]
    pub fn reconfig(&self) -> Result<Option<String>, DecodeError> {
        if self.data.get(TXN_HEADER_LEN - 4..TXN_HEADER_LEN) != Some(&RECONFIG[..]) {
            return Ok(None);
        }
        let mut input = Reader::new(self.data.slice(TXN_HEADER_LEN..));
        let _path: String = input.read()?;
        input.read::<String>().map(Some)
    }
}

/// A client's request that a learner forwards to the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardedRequest {
    /// The client's session.
    pub session: SessionId,
    /// The number that the client gave the request.
    pub xid: i32,
    /// The op code.
    pub op: i32,
    /// The request's record, as the client sent it.
    pub body: Bytes,
    /// The client's identities.
    pub auth: Option<Arc<[Id]>>,
    /// Its way to the leader.
    pub route: Route,
}

/// A message between leader and learner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Packet {
    /// learner → leader: a client's write.
    Request(ForwardedRequest),
    /// leader → follower: log this.
    Proposal(Proposal),
    /// learner → leader: this proposal is on my disk.
    Ack(Zxid),
    /// leader → follower: apply this proposal.
    Commit(Zxid),
    /// leader → follower, only among our servers: my disk has everything up to here, and we two are
    /// a quorum (docs/internals/guarantees.md#early-commits).
    Flushed(Zxid),
    /// Both ways. The leader sends no sessions; the learner answers with those that were active.
    Ping {
        /// The leader's last proposed zxid, repeated in the answer.
        zxid: Zxid,
        /// Sessions that were active since the last answer. From our leaders: a lease, see
        /// `peer/zab/lease`.
        sessions: Option<Vec<SessionTimeout>>,
    },
    /// learner → leader: is this session still alive?
    Revalidate(SessionTimeout, Route),
    /// leader → learner: the answer to `Revalidate`.
    Revalidated {
        /// The session.
        session: SessionId,
        /// True if it is alive.
        valid: bool,
    },
    /// leader → learner: your oldest sync is done.
    Sync,
    /// leader → observer: this was committed.
    Inform(Proposal),
    /// leader → follower: commit a reconfiguration and switch to the new configuration.
    CommitAndActivate {
        /// The reconfiguration.
        zxid: Zxid,
        /// The leader from now on.
        leader: ServerId,
    },
    /// leader → learner: the history is complete; once it is durable, acknowledge.
    NewLeader {
        /// The new epoch.
        epoch: Epoch,
        /// The leader's last seen configuration.
        config: Option<Bytes>,
    },
    /// follower → leader: the first message.
    FollowerInfo {
        /// The last epoch that it promised to follow.
        accepted_epoch: Epoch,
        /// Its other properties.
        info: LearnerInfo,
    },
    /// leader → learner: a quorum has the history, so start serving.
    UpToDate,
    /// leader → learner, only among our servers: I step down on purpose, perhaps for this successor
    /// (docs/internals/protocol.md §4.13).
    Handover(Option<ServerId>),
    /// In both directions, only among our servers: my pings or answers wait for a flush or behind a
    /// large packet. It confirms nothing.
    Alive,
    /// In both directions, only among our servers: the state of the tree.
    Health(Health),
    /// In both directions, only among our servers: whose disks count.
    Identity(IdentityMessage),
    /// leader → learner: your history is a prefix of mine; what is missing follows.
    Diff(Zxid),
    /// leader → learner: truncate your history; what is missing follows.
    Trunc {
        /// The last zxid to keep.
        to: Zxid,
        /// The header of the transaction with that zxid. The learner must have the same one.
        /// Apache's leaders do not send this, and its learners ignore it.
        txn: Option<TxnHeader>,
    },
    /// leader → learner: a snapshot follows in the stream, then newer transactions.
    Snap(Zxid),
    /// observer → leader: the first message.
    ObserverInfo {
        /// The last epoch that it promised to follow.
        accepted_epoch: Epoch,
        /// Its other properties.
        info: LearnerInfo,
    },
    /// leader → learner: the new epoch.
    LeaderInfo {
        /// The new epoch.
        epoch: Epoch,
        /// The leader's properties.
        leader: LeaderInfo,
    },
    /// learner → leader: I promise to follow the new epoch.
    AckEpoch {
        /// The end of the learner's history.
        last_zxid: Zxid,
        /// The epoch of its history; `None` if it had already promised the new epoch.
        current_epoch: Option<Epoch>,
        /// The header of the transaction at `last_zxid`, if the learner has it at hand. Another
        /// history can have another transaction with the same zxid. Apache's learners do not send
        /// this, and its leaders ignore it.
        last_txn: Option<TxnHeader>,
    },
    /// leader → observer: a reconfiguration was committed.
    InformAndActivate {
        /// The reconfiguration.
        proposal: Proposal,
        /// The leader from now on.
        leader: ServerId,
    },
}

/// The numbers of the packet types.
pub mod kind {
    #![allow(
        missing_docs,
        reason = "the names are the documentation: see the variants of Packet"
    )]
    pub const REQUEST: i32 = 1;
    pub const PROPOSAL: i32 = 2;
    pub const ACK: i32 = 3;
    pub const COMMIT: i32 = 4;
    pub const PING: i32 = 5;
    pub const REVALIDATE: i32 = 6;
    pub const SYNC: i32 = 7;
    pub const INFORM: i32 = 8;
    pub const COMMIT_AND_ACTIVATE: i32 = 9;
    pub const NEW_LEADER: i32 = 10;
    pub const FOLLOWER_INFO: i32 = 11;
    pub const UP_TO_DATE: i32 = 12;
    pub const DIFF: i32 = 13;
    pub const TRUNC: i32 = 14;
    pub const SNAP: i32 = 15;
    pub const OBSERVER_INFO: i32 = 16;
    pub const LEADER_INFO: i32 = 17;
    pub const ACK_EPOCH: i32 = 18;
    pub const INFORM_AND_ACTIVATE: i32 = 19;
    pub const HANDOVER: i32 = 1000;
    pub const ALIVE: i32 = 1001;
    pub const HEALTH: i32 = 1002;
    pub const IDENTITY: i32 = 1003;
    pub const FLUSHED: i32 = 1004;
}

/// Sent in packets that have no zxid.
const NO_ZXID: Zxid = Zxid(-1);

impl Packet {
    /// The bytes of a PROPOSAL or an INFORM in three parts, if its transaction has at least `least`
    /// bytes. That is the middle part, and is not copied.
    #[inline]
    #[must_use]
    pub fn around_transaction(&self, least: usize) -> Option<(Vec<u8>, Bytes, [u8; 4])> {
        let (kind, Proposal { zxid, data }) = match self {
            Self::Proposal(it) if it.data.len() >= least => (kind::PROPOSAL, it),
            Self::Inform(it) if it.data.len() >= least => (kind::INFORM, it),
            _ => return None,
        };
        let len = i32::try_from(data.len()).ok()?;
        let head = [
            &kind.to_be_bytes()[..],
            &zxid.0.to_be_bytes(),
            &len.to_be_bytes(),
        ];
        let no_identities = (-1_i32).to_be_bytes();
        Some((head.concat(), data.clone(), no_identities))
    }

    /// True if a learner forwards it for a client. On a busy leader, other packets overtake it.
    #[must_use]
    pub fn is_of_client(&self) -> bool {
        matches!(self, Self::Request(_) | Self::Revalidate(..))
    }

    /// The record for the wire.
    #[must_use]
    pub fn to_wire(&self) -> QuorumPacket {
        let plain = |kind, zxid: Zxid, data| QuorumPacket {
            kind,
            zxid,
            data,
            auth: None,
        };
        match self {
            Self::Request(request) => QuorumPacket {
                kind: kind::REQUEST,
                zxid: request.route.to_wire(),
                data: Some(request_data(request)),
                auth: request.auth.clone(),
            },
            Self::Proposal(p) => plain(kind::PROPOSAL, p.zxid, Some(p.data.clone())),
            Self::Ack(zxid) => plain(kind::ACK, *zxid, None),
            Self::Commit(zxid) => plain(kind::COMMIT, *zxid, None),
            Self::Flushed(zxid) => plain(kind::FLUSHED, *zxid, None),
            Self::Ping { zxid, sessions } => {
                plain(kind::PING, *zxid, sessions.as_deref().map(sessions_data))
            }
            Self::Revalidate(it, route) => {
                plain(kind::REVALIDATE, route.to_wire(), Some(jute::encode(it)))
            }
            Self::Revalidated { session, valid } => {
                plain(kind::REVALIDATE, NO_ZXID, Some(pair(session, valid)))
            }
            Self::Sync => plain(kind::SYNC, Zxid::ZERO, None),
            Self::Inform(p) => plain(kind::INFORM, p.zxid, Some(p.data.clone())),
            Self::CommitAndActivate { zxid, leader } => {
                plain(kind::COMMIT_AND_ACTIVATE, *zxid, Some(jute::encode(leader)))
            }
            Self::NewLeader { epoch, config } => {
                plain(kind::NEW_LEADER, epoch.start(), config.clone())
            }
            Self::FollowerInfo {
                accepted_epoch,
                info,
            } => plain(
                kind::FOLLOWER_INFO,
                accepted_epoch.start(),
                Some(jute::encode(info)),
            ),
            Self::UpToDate => plain(kind::UP_TO_DATE, NO_ZXID, None),
            Self::Handover(next) => plain(kind::HANDOVER, NO_ZXID, next.as_ref().map(jute::encode)),
            Self::Alive => plain(kind::ALIVE, NO_ZXID, None),
            Self::Health(it) => plain(kind::HEALTH, NO_ZXID, Some(jute::encode(it))),
            Self::Identity(it) => plain(kind::IDENTITY, NO_ZXID, Some(jute::encode(it))),
            Self::Diff(zxid) => plain(kind::DIFF, *zxid, None),
            Self::Trunc { to, txn } => plain(kind::TRUNC, *to, txn.as_ref().map(jute::encode)),
            Self::Snap(zxid) => plain(kind::SNAP, *zxid, None),
            Self::ObserverInfo {
                accepted_epoch,
                info,
            } => plain(
                kind::OBSERVER_INFO,
                accepted_epoch.start(),
                Some(jute::encode(info)),
            ),
            Self::LeaderInfo { epoch, leader } => {
                plain(kind::LEADER_INFO, epoch.start(), Some(jute::encode(leader)))
            }
            Self::AckEpoch {
                last_zxid,
                current_epoch,
                last_txn,
            } => {
                let data = ack_epoch_data(*current_epoch, last_txn.as_ref());
                plain(kind::ACK_EPOCH, *last_zxid, Some(data))
            }
            Self::InformAndActivate { proposal, leader } => {
                let mut data = BytesMut::with_capacity(8 + proposal.data.len());
                leader.write(&mut data);
                data.put_slice(&proposal.data);
                let data = Some(data.freeze());
                plain(kind::INFORM_AND_ACTIVATE, proposal.zxid, data)
            }
        }
    }

    /// Appends the record to `out`.
    pub fn encode(&self, out: &mut BytesMut) {
        // The packets of every write need no record in between.
        match self {
            Self::Ack(zxid) => out.extend_from_slice(&bare(kind::ACK, *zxid)),
            Self::Commit(zxid) => out.extend_from_slice(&bare(kind::COMMIT, *zxid)),
            Self::Flushed(zxid) => out.extend_from_slice(&bare(kind::FLUSHED, *zxid)),
            Self::Proposal(proposal) => write_proposal(kind::PROPOSAL, proposal, out),
            Self::Inform(proposal) => write_proposal(kind::INFORM, proposal, out),
            Self::Request(request) => {
                out.extend_from_slice(&bare(kind::REQUEST, request.route.to_wire())[..12]);
                write_frame(out, |out| write_request(request, out));
                request.auth.write(out);
            }
            _ => self.to_wire().write(out),
        }
    }

    /// Decodes a record from the wire.
    pub fn from_wire(wire: QuorumPacket) -> Result<Self, DecodeError> {
        let QuorumPacket {
            kind,
            zxid,
            data,
            auth,
        } = wire;
        let (has_data, bytes) = (data.is_some(), data.unwrap_or_default());
        Ok(match kind {
            kind::REQUEST => {
                let mut input = Reader::new(bytes);
                let (session, xid, op) = (input.read()?, input.read()?, input.read()?);
                Self::Request(ForwardedRequest {
                    session,
                    xid,
                    op,
                    body: input.rest(),
                    auth,
                    route: Route::from_wire(zxid),
                })
            }
            kind::PROPOSAL => Self::Proposal(proposal(zxid, bytes)?),
            kind::ACK => Self::Ack(zxid),
            kind::COMMIT => Self::Commit(zxid),
            kind::FLUSHED => Self::Flushed(zxid),
            kind::PING => Self::Ping {
                zxid,
                sessions: has_data.then(|| read_sessions(bytes)).transpose()?,
            },
            kind::REVALIDATE if bytes.len() == 9 => {
                let mut input = Reader::new(bytes);
                Self::Revalidated {
                    session: input.read()?,
                    valid: input.read()?,
                }
            }
            kind::REVALIDATE => Self::Revalidate(jute::decode(bytes)?, Route::from_wire(zxid)),
            kind::SYNC => Self::Sync,
            kind::INFORM => Self::Inform(proposal(zxid, bytes)?),
            kind::COMMIT_AND_ACTIVATE => Self::CommitAndActivate {
                zxid,
                leader: jute::decode(bytes)?,
            },
            kind::NEW_LEADER => Self::NewLeader {
                epoch: epoch_start(zxid)?,
                config: has_data.then_some(bytes),
            },
            kind::FOLLOWER_INFO => Self::FollowerInfo {
                accepted_epoch: epoch_start(zxid)?,
                info: jute::decode(bytes)?,
            },
            kind::UP_TO_DATE => Self::UpToDate,
            kind::HANDOVER => Self::Handover(has_data.then(|| jute::decode(bytes)).transpose()?),
            kind::ALIVE => Self::Alive,
            kind::HEALTH => Self::Health(jute::decode(bytes)?),
            kind::IDENTITY => Self::Identity(jute::decode(bytes)?),
            kind::DIFF => Self::Diff(zxid),
            kind::TRUNC => Self::Trunc {
                to: zxid,
                txn: txn_at(zxid, bytes),
            },
            kind::SNAP => Self::Snap(zxid),
            kind::OBSERVER_INFO => Self::ObserverInfo {
                accepted_epoch: epoch_start(zxid)?,
                info: jute::decode(bytes)?,
            },
            kind::LEADER_INFO => Self::LeaderInfo {
                epoch: epoch_start(zxid)?,
                leader: jute::decode(bytes)?,
            },
            kind::ACK_EPOCH => ack_epoch(zxid, bytes)?,
            kind::INFORM_AND_ACTIVATE => {
                let mut input = Reader::new(bytes);
                let leader = input.read()?;
                Self::InformAndActivate {
                    proposal: proposal(zxid, input.rest())?,
                    leader,
                }
            }
            other => {
                let (what, value) = ("the type of a quorum packet", other.into());
                return Err(DecodeError::Value { what, value });
            }
        })
    }
}

/// The length of a record without data and identities.
pub const BARE_LEN: usize = 20;

/// A record without data and identities.
fn bare(kind: i32, zxid: Zxid) -> [u8; BARE_LEN] {
    let mut record = [0xff; BARE_LEN];
    record[..4].copy_from_slice(&kind.to_be_bytes());
    record[4..12].copy_from_slice(&zxid.0.to_be_bytes());
    record
}

/// Checks that the transaction has a header, and that its zxid is that of the packet.
fn proposal(zxid: Zxid, data: Bytes) -> Result<Proposal, DecodeError> {
    if data.len() < TXN_HEADER_LEN {
        return Err(DecodeError::Short {
            wanted: TXN_HEADER_LEN,
            left: data.len(),
        });
    }
    let inner = Zxid((&data[12..]).get_i64());
    if inner != zxid {
        return Err(DecodeError::Value {
            what: "the zxid in a proposal's header",
            value: inner.0,
        });
    }
    Ok(Proposal { zxid, data })
}

fn ack_epoch_data(current_epoch: Option<Epoch>, last_txn: Option<&TxnHeader>) -> Bytes {
    let epoch = current_epoch.map_or(-1, |e| i32::try_from(e.0).expect("an epoch has 32 bits"));
    let mut data = BytesMut::with_capacity(4 + TXN_HEADER_LEN);
    epoch.write(&mut data);
    if let Some(header) = last_txn {
        header.write(&mut data);
    }
    data.freeze()
}

fn ack_epoch(last_zxid: Zxid, data: Bytes) -> Result<Packet, DecodeError> {
    let mut input = Reader::new(data);
    let epoch: i32 = input.read()?;
    Ok(Packet::AckEpoch {
        last_zxid,
        current_epoch: (epoch != -1).then_some(Epoch(epoch.into())),
        last_txn: txn_at(last_zxid, input.rest()),
    })
}

/// Reads the header of the transaction at `zxid`, which our servers append to some packets.
/// Anything else there is ignored, as Apache's servers ignore this.
fn txn_at(zxid: Zxid, data: Bytes) -> Option<TxnHeader> {
    let header: TxnHeader = jute::decode(data).ok()?;
    (header.zxid == zxid).then_some(header)
}

fn epoch_start(zxid: Zxid) -> Result<Epoch, DecodeError> {
    if zxid.counter() != 0 || zxid.0 < 0 {
        return Err(DecodeError::Value {
            what: "the zxid that stands for an epoch",
            value: zxid.0,
        });
    }
    Ok(zxid.epoch())
}

fn request_data(request: &ForwardedRequest) -> Bytes {
    let mut out = BytesMut::with_capacity(16 + request.body.len());
    write_request(request, &mut out);
    out.freeze()
}

fn write_request(request: &ForwardedRequest, out: &mut BytesMut) {
    request.session.write(out);
    request.xid.write(out);
    request.op.write(out);
    out.extend_from_slice(&request.body);
}

fn write_proposal(kind: i32, Proposal { zxid, data }: &Proposal, out: &mut BytesMut) {
    out.reserve(BARE_LEN + data.len());
    out.extend_from_slice(&bare(kind, *zxid)[..12]);
    data.write(out);
    (-1i32).write(out);
}

fn pair(session: &SessionId, valid: &bool) -> Bytes {
    let mut out = BytesMut::with_capacity(9);
    session.write(&mut out);
    valid.write(&mut out);
    out.freeze()
}

fn sessions_data(sessions: &[SessionTimeout]) -> Bytes {
    let mut out = BytesMut::with_capacity(sessions.len() * 12);
    for session in sessions {
        session.write(&mut out);
    }
    out.freeze()
}

fn read_sessions(data: Bytes) -> Result<Vec<SessionTimeout>, DecodeError> {
    let mut input = Reader::new(data);
    let mut sessions = Vec::with_capacity(input.left() / SessionTimeout::MIN_LEN);
    while input.left() > 0 {
        sessions.push(input.read()?);
    }
    Ok(sessions)
}
