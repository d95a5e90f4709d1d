//! Takes packets off the stream of a link.

use std::sync::Arc;

use bytes::{Buf, Bytes, BytesMut};

use super::{BARE_LEN, Packet, QuorumPacket, kind};
use crate::jute::{self, DecodeError};
use crate::limits;
use crate::proto::data::Id;
use crate::zxid::Zxid;

/// The length field of a value that is null.
const NULL: [u8; 4] = [0xff; 4];

/// The decoder of one link. Each request carries its client's identities, so it remembers the last
/// ones.
#[derive(Debug, Default)]
pub struct PacketDecoder {
    encoded_ids: Vec<u8>,
    ids: Option<Arc<[Id]>>,
}

impl PacketDecoder {
    /// See [`decode_packet`].
    pub fn decode(
        &mut self,
        input: &mut BytesMut,
        max_len: usize,
    ) -> Result<Option<Packet>, DecodeError> {
        let Some(len) = packet_len(input, max_len)? else {
            return Ok(None);
        };
        let mut head = &input[..16];
        let (kind, zxid, data_len) = (head.get_i32(), Zxid(head.get_i64()), head.get_i32());
        if kind == kind::COMMIT && len == BARE_LEN {
            input.advance(len);
            return Ok(Some(Packet::Commit(zxid)));
        }
        input.advance(16);
        let data = usize::try_from(data_len)
            .ok()
            .map(|len| input.split_to(len).freeze());
        let ids_len = len - 16 - data.as_ref().map_or(0, Bytes::len);
        let auth = self.identities(&input[..ids_len])?;
        input.advance(ids_len);
        Packet::from_wire(QuorumPacket {
            kind,
            zxid,
            data,
            auth,
        })
        .map(Some)
    }

    fn identities(&mut self, encoded: &[u8]) -> Result<Option<Arc<[Id]>>, DecodeError> {
        if encoded == NULL {
            return Ok(None);
        }
        if encoded != self.encoded_ids {
            let ids = jute::decode(Bytes::copy_from_slice(encoded))?;
            if encoded.len() > limits::UNCOUNTED_BYTES {
                return Ok(ids);
            }
            self.ids = ids;
            encoded.clone_into(&mut self.encoded_ids);
        }
        Ok(self.ids.clone())
    }
}

/// Takes the next packet off the front of `input`; `None` if it is not complete yet. Records longer
/// than `max_len` are errors. After [`Packet::Snap`], the stream contains no packets until the
/// snapshot has ended.
pub fn decode_packet(input: &mut BytesMut, max_len: usize) -> Result<Option<Packet>, DecodeError> {
    PacketDecoder::default().decode(input, max_len)
}

/// The length of the record at the front of `bytes`. Reads only its length fields.
fn packet_len(bytes: &[u8], max_len: usize) -> Result<Option<usize>, DecodeError> {
    // kind, zxid
    let Some(mut at) = skip_buffer(bytes, 12, max_len)? else {
        return Ok(None);
    };
    let Some(ids) = read_i32(bytes, at) else {
        return Ok(None);
    };
    if ids < -1 || usize::try_from(ids).is_ok_and(|n| n.saturating_mul(8) > max_len) {
        return Err(DecodeError::Length(ids));
    }
    at += 4;
    for _ in 0..ids.max(0) {
        for _scheme_and_id in 0..2 {
            let Some(next) = skip_buffer(bytes, at, max_len)? else {
                return Ok(None);
            };
            at = next;
        }
    }
    Ok(Some(at))
}

fn skip_buffer(bytes: &[u8], at: usize, max_len: usize) -> Result<Option<usize>, DecodeError> {
    let Some(len) = read_i32(bytes, at) else {
        return Ok(None);
    };
    let size = if len == -1 {
        0
    } else {
        usize::try_from(len).map_err(|_| DecodeError::Length(len))?
    };
    let end = at + 4 + size;
    if end > max_len {
        return Err(DecodeError::Length(len));
    }
    Ok((end <= bytes.len()).then_some(end))
}

fn read_i32(bytes: &[u8], at: usize) -> Option<i32> {
    bytes
        .get(at..)?
        .first_chunk::<4>()
        .copied()
        .map(i32::from_be_bytes)
}

#[cfg(test)]
mod tests {
    use bytes::BufMut;

    use super::*;
    use crate::proto::quorum::{ForwardedRequest, Route};
    use crate::zxid::SessionId;

    #[test]
    fn no_request_gets_the_identities_of_another() {
        let long = "x".repeat(limits::UNCOUNTED_BYTES);
        let (mut decoder, mut input) = (PacketDecoder::default(), BytesMut::new());
        for name in ["a", "a", "b", "", "b", &long, "b", "a"] {
            let id = Id {
                scheme: "sasl".into(),
                id: name.into(),
            };
            let packet = Packet::Request(ForwardedRequest {
                session: SessionId(5),
                xid: 1,
                op: 2,
                body: Bytes::from_static(b"body"),
                auth: (!name.is_empty()).then(|| [id].into()),
                route: Route::NONE,
            });
            packet.encode(&mut input);
            assert_eq!(input, jute::encode(&packet.to_wire()));
            assert_eq!(decoder.decode(&mut input, 1 << 20), Ok(Some(packet)));
        }
    }

    #[test]
    fn a_packet_is_decoded_only_when_it_is_whole() {
        let auth: Option<Arc<[Id]>> = Some(Arc::new([Id {
            scheme: "ip".into(),
            id: "127.0.0.1".into(),
        }]));
        let body = Bytes::from_static(b"body");
        let packet = Packet::Request(ForwardedRequest {
            session: SessionId(5),
            xid: 1,
            op: 2,
            body,
            auth,
            route: Route::NONE,
        });
        let mut whole = BytesMut::new();
        packet.encode(&mut whole);
        for cut in 0..whole.len() {
            assert_eq!(
                decode_packet(&mut BytesMut::from(&whole[..cut]), 1000),
                Ok(None),
                "cut at {cut}"
            );
        }
        whole.put_u8(1);
        assert_eq!(decode_packet(&mut whole, 1000), Ok(Some(packet)));
        assert_eq!(whole.len(), 1);
    }

    #[test]
    fn a_length_beyond_the_limit_is_refused_before_its_bytes_arrive() {
        let mut input = BytesMut::new();
        Packet::Ack(Zxid(1)).encode(&mut input);
        input[12..16].copy_from_slice(&1_000_000i32.to_be_bytes());
        assert_eq!(
            decode_packet(&mut input, 1000),
            Err(DecodeError::Length(1_000_000))
        );
    }
}
