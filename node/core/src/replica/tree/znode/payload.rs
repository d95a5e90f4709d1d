//! The name and the data of a znode.

use crate::budget;

/// Name and data in one allocation, after a header of one to five bytes that holds the length of
/// the name and a flag for null data.
#[derive(Debug)]
pub(in crate::replica::tree) struct Payload(pub(super) Box<[u8]>);

impl Payload {
    #[inline]
    pub(in crate::replica::tree) fn new(name: &[u8], data: Option<&[u8]>) -> Self {
        let bytes = data.unwrap_or_default();
        let mut header = (name.len() as u64) << 1 | u64::from(data.is_none());
        let header_len = (64 - (header | 1).leading_zeros() as usize).div_ceil(7);
        let mut payload = Vec::with_capacity(header_len + name.len() + bytes.len());
        while header >= 0x80 {
            payload.push(header as u8 | 0x80);
            header >>= 7;
        }
        payload.push(header as u8);
        payload.extend_from_slice(name);
        payload.extend_from_slice(bytes);
        Self(payload.into_boxed_slice())
    }

    pub(super) fn memory(&self) -> usize {
        budget::allocated(self.0.len())
    }

    /// The header's value, and where the name begins.
    #[inline]
    fn header(&self) -> (usize, usize) {
        if let Some(byte @ ..0x80) = self.0.first().copied() {
            return (byte.into(), 1);
        }
        let mut value = 0;
        for (at, byte) in self.0.iter().enumerate() {
            value |= usize::from(byte & 0x7f) << (7 * at);
            if byte & 0x80 == 0 {
                return (value, at + 1);
            }
        }
        (0, 0)
    }

    pub(in crate::replica::tree) fn name(&self) -> &[u8] {
        let (header, at) = self.header();
        &self.0[at..at + (header >> 1)]
    }

    #[inline]
    pub(in crate::replica::tree) fn data(&self) -> Option<&[u8]> {
        let (header, at) = self.header();
        (header & 1 == 0).then(|| &self.0[at + (header >> 1)..])
    }

    pub(super) fn set_data(&mut self, data: Option<&[u8]>) {
        let (header, at) = self.header();
        let start = at + (header >> 1);
        match data {
            Some(data) if header & 1 == 0 && self.0.len() - start == data.len() => {
                self.0[start..].copy_from_slice(data);
            }
            _ => *self = Self::new(&self.0[at..start], data),
        }
    }
}
