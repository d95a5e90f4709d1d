//! The messages on the election port (docs/internals/protocol.md §3.1–§3.2).
//!
//! There is one connection per pair of servers. The caller sends an [`Introduction`]. Then both
//! sides send [`Notification`]s, each after its length. Our servers also send [`Probe`]s.

use bytes::{BufMut, Bytes, BytesMut};
use zoo::server_list::bracketed;

use super::identity::Card;
use crate::jute::{DecodeError, Jute, Reader};
use crate::zxid::{Epoch, ServerId, Zxid};

/// The longest message after the introduction.
pub const MESSAGE_LEN_MAX: usize = 512 * 1024;

/// The state of a server, as in its notifications.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PeerState {
    /// Looking for a leader.
    Looking,
    /// Following a leader.
    Following,
    /// Leading.
    Leading,
    /// Observing.
    Observing,
}

impl PeerState {
    fn from_wire(value: i32) -> Result<Self, DecodeError> {
        match value {
            0 => Ok(Self::Looking),
            1 => Ok(Self::Following),
            2 => Ok(Self::Leading),
            3 => Ok(Self::Observing),
            other => Err(DecodeError::Value {
                what: "the state of a notification",
                value: other.into(),
            }),
        }
    }

    fn to_wire(self) -> i32 {
        match self {
            Self::Looking => 0,
            Self::Following => 1,
            Self::Leading => 2,
            Self::Observing => 3,
        }
    }
}

/// A vote, sent to another server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notification {
    /// The sender's state.
    pub state: PeerState,
    /// The server that the sender votes for or follows.
    pub leader: ServerId,
    /// The last zxid of that server.
    pub zxid: Zxid,
    /// The sender's round ("electionEpoch").
    pub round: i64,
    /// The current epoch of the proposed server.
    pub peer_epoch: Epoch,
    /// The format: 0 from servers before 3.4.6, 1 without a configuration, 2 with one. We always
    /// send 2.
    pub version: i32,
    /// The sender's committed configuration; empty in older formats.
    pub config: String,
    /// Only our servers append this. Others read no further than the configuration.
    pub card: Option<Card>,
}

/// Precedes a [`Card`].
const CARD: &[u8] = b"card";

impl Notification {
    /// The format that we send.
    pub const VERSION: i32 = 2;

    /// Decodes a message without its length. Accepts all formats that ever existed.
    pub fn decode(message: Bytes) -> Result<Self, DecodeError> {
        let len = message.len();
        let mut input = Reader::new(message);
        let state = PeerState::from_wire(input.read()?)?;
        let leader = input.read()?;
        let zxid: Zxid = input.read()?;
        let round = input.read()?;
        let peer_epoch = if len == 28 {
            zxid.epoch()
        } else {
            input.read()?
        };
        let version = if len <= 40 { 0 } else { input.read()? };
        let config = if version > 1 {
            input.read::<String>()?
        } else {
            String::new()
        };
        let card = (version > 1 && input.skip(CARD)).then(|| input.read());
        Ok(Self {
            state,
            leader,
            zxid,
            round,
            peer_epoch,
            version,
            config,
            card: card.transpose()?,
        })
    }

    /// The message, without its length.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut out = BytesMut::with_capacity(44 + self.config.len());
        out.put_i32(self.state.to_wire());
        out.put_i64(self.leader.0);
        out.put_i64(self.zxid.0);
        out.put_i64(self.round);
        out.put_i64(self.peer_epoch.0);
        out.put_i32(Self::VERSION);
        self.config.write(&mut out);
        if let Some(card) = &self.card {
            out.put_slice(CARD);
            card.write(&mut out);
        }
        out.freeze()
    }
}

/// A message that tests the speed of a link (docs/internals/protocol.md §4.13). It has the form of
/// a notification with an unknown state, which other servers ignore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probe {
    /// Asks for an answer.
    Question = 1000,
    /// The whole question has arrived.
    Answer = 1001,
}

impl Probe {
    /// The message, without its length. It has at least `len` bytes.
    #[must_use]
    pub fn encode(self, len: usize) -> Bytes {
        let mut out = BytesMut::new();
        out.put_i32(self as i32);
        // Apache's servers read the fields of a notification before they look at its state.
        out.resize(len.max(44), 0);
        out.freeze()
    }

    /// `None` if the message is no probe.
    #[must_use]
    pub fn decode(message: &[u8]) -> Option<Self> {
        let state = i32::from_be_bytes(*message.first_chunk()?);
        let mut all = [Self::Question, Self::Answer].into_iter();
        all.find(|it| *it as i32 == state)
    }
}

/// Takes the next message off the front of `input`; `None` if it is not complete yet.
pub fn decode_frame(input: &mut BytesMut) -> Result<Option<Bytes>, DecodeError> {
    let Some(header) = input.first_chunk::<4>() else {
        return Ok(None);
    };
    let len = i32::from_be_bytes(*header);
    let Some(size) = usize::try_from(len)
        .ok()
        .filter(|n| (1..=MESSAGE_LEN_MAX).contains(n))
    else {
        return Err(DecodeError::Length(len));
    };
    if input.len() < 4 + size {
        return Ok(None);
    }
    let mut frame = input.split_to(4 + size).freeze();
    Ok(Some(frame.split_off(4)))
}

/// The first message on an election connection: the caller's id, and its addresses for calling
/// back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Introduction {
    /// The caller; `None` for an old caller without an id (`i64::MAX`).
    pub id: Option<ServerId>,
    /// Its election addresses, as (host as written, port). Empty from servers before 3.5.
    pub addresses: Vec<(String, u16)>,
}

/// The protocol version with one address.
const PROTOCOL_V1: i64 = -65536;
/// The protocol version with several addresses.
const PROTOCOL_V2: i64 = -65535;
/// The longest list of addresses, in bytes.
const ADDRESSES_LEN_MAX: usize = 2048;

impl Introduction {
    /// Encodes it: in the first version for one address, in the second for several.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let text: Vec<String> = self
            .addresses
            .iter()
            .map(|(host, port)| format!("{}:{port}", bracketed(host)))
            .collect();
        let text = text.join("|");
        let mut out = BytesMut::with_capacity(20 + text.len());
        out.put_i64(if self.addresses.len() > 1 {
            PROTOCOL_V2
        } else {
            PROTOCOL_V1
        });
        out.put_i64(self.id.map_or(i64::MAX, |id| id.0));
        text.write(&mut out);
        out.freeze()
    }

    /// Takes an introduction off the front of `input`; `None` if it is not complete yet.
    pub fn decode(input: &mut BytesMut) -> Result<Option<Self>, DecodeError> {
        let Some(first) = input.first_chunk::<8>().copied().map(i64::from_be_bytes) else {
            return Ok(None);
        };
        if first >= 0 {
            let _ = input.split_to(8);
            return Ok(Some(Self {
                id: server_id(first),
                addresses: Vec::new(),
            }));
        }
        if first != PROTOCOL_V1 && first != PROTOCOL_V2 {
            return Err(DecodeError::Value {
                what: "the protocol of an introduction",
                value: first,
            });
        }
        let Some(header) = input.first_chunk::<20>().copied() else {
            return Ok(None);
        };
        let mut reader = Reader::new(header.to_vec());
        let (_protocol, id, len): (i64, i64, i32) =
            (reader.read()?, reader.read()?, reader.read()?);
        let Some(size) = usize::try_from(len)
            .ok()
            .filter(|n| (1..=ADDRESSES_LEN_MAX).contains(n))
        else {
            return Err(DecodeError::Length(len));
        };
        if input.len() < 20 + size {
            return Ok(None);
        }
        let message = input.split_to(20 + size);
        let text = std::str::from_utf8(&message[20..]).map_err(|_| DecodeError::Utf8)?;
        let bad = DecodeError::Value {
            what: "an address of an introduction",
            value: id,
        };
        let addresses = text
            .split('|')
            .map(split_host_port)
            .collect::<Option<_>>()
            .ok_or(bad)?;
        Ok(Some(Self {
            id: server_id(id),
            addresses,
        }))
    }
}

fn server_id(wire: i64) -> Option<ServerId> {
    (wire != i64::MAX).then_some(ServerId(wire))
}

/// Splits `host:port`. Removes the brackets around an IPv6 address.
fn split_host_port(text: &str) -> Option<(String, u16)> {
    let (host, port) = text.rsplit_once(':')?;
    let host = host
        .strip_prefix('[')
        .and_then(|h| h.strip_suffix(']'))
        .unwrap_or(host);
    (!host.is_empty()).then_some(())?;
    Some((host.to_owned(), port.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn notification() -> Notification {
        Notification {
            state: PeerState::Following,
            leader: ServerId(3),
            zxid: Zxid(0x1_0000_0005),
            round: 7,
            peer_epoch: Epoch(2),
            version: 2,
            config: "server.1=a:1:2:participant\nversion=0".into(),
            card: None,
        }
    }

    #[test]
    fn the_forms_of_old_servers_are_understood() {
        let new = notification();
        let bytes = new.encode();
        assert_eq!(Notification::decode(bytes.clone()), Ok(new.clone()));
        let plain = Notification {
            version: 0,
            config: String::new(),
            ..new
        };
        assert_eq!(Notification::decode(bytes.slice(..40)), Ok(plain.clone()));
        let oldest = Notification {
            peer_epoch: Epoch(1),
            ..plain
        };
        assert_eq!(Notification::decode(bytes.slice(..28)), Ok(oldest));
        assert!(Notification::decode(bytes.slice(..27)).is_err());
    }

    #[test]
    fn an_introduction_comes_back() {
        let one = Introduction {
            id: Some(ServerId(2)),
            addresses: vec![("::1".into(), 3888)],
        };
        let two = Introduction {
            id: None,
            addresses: vec![("a".into(), 1), ("b".into(), 2)],
        };
        for value in [one, two] {
            let whole = value.encode();
            for cut in 0..whole.len() {
                assert_eq!(
                    Introduction::decode(&mut BytesMut::from(&whole[..cut])),
                    Ok(None)
                );
            }
            let mut input = BytesMut::from(&whole[..]);
            input.put_u8(9);
            assert_eq!(Introduction::decode(&mut input), Ok(Some(value)));
            assert_eq!(&input[..], [9]);
        }
    }
}
