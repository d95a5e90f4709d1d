//! The jute record codec (docs/internals/protocol.md §1.1): big-endian, no tags, no padding.
//!
//! A record lists its fields once, with [`record!`](crate::record); the codec follows from their
//! types. Every length is checked against the rest of the input before anything is allocated.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};

/// The reason why bytes could not be decoded. They came from the network or a file, so this is
/// never a reason to panic.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The input ended within a field.
    #[error("the record ends early: {wanted} more bytes expected, {left} left")]
    Short {
        /// Bytes that the field needs.
        wanted: usize,
        /// Bytes left in the input.
        left: usize,
    },
    /// A negative or too large length.
    #[error("Unreasonable length = {0}")]
    Length(i32),
    /// A string that is not UTF-8.
    #[error("a string is not UTF-8")]
    Utf8,
    /// A value that the field does not allow.
    #[error("{what} has the invalid value {value}")]
    Value {
        /// The field.
        what: &'static str,
        /// The value.
        value: i64,
    },
    /// Bytes after the end of the record.
    #[error("{0} extra bytes after the end of the record")]
    Trailing(usize),
    /// More operations than [`Reader::limit_operations`] allows.
    #[error("too many operations")]
    TooMany,
}

/// Reads records from a buffer. The buffers it returns share the memory of the input.
#[derive(Clone, Debug)]
pub struct Reader {
    input: Bytes,
    /// The operations of a multi that may still be read.
    operations: usize,
}

impl Reader {
    /// Reads from `input`.
    pub fn new(input: impl Into<Bytes>) -> Self {
        Self {
            input: input.into(),
            operations: usize::MAX,
        }
    }

    /// Limits the operations of a multi.
    #[must_use]
    #[inline]
    pub fn limit_operations(self, operations: usize) -> Self {
        Self { operations, ..self }
    }

    /// Counts operations that were read.
    pub(crate) fn count_operations(&mut self, count: usize) -> Result<(), DecodeError> {
        self.operations = self
            .operations
            .checked_sub(count)
            .ok_or(DecodeError::TooMany)?;
        Ok(())
    }

    /// The number of bytes left.
    #[must_use]
    pub fn left(&self) -> usize {
        self.input.len()
    }

    /// Takes all remaining bytes.
    #[inline]
    pub fn rest(&mut self) -> Bytes {
        std::mem::take(&mut self.input)
    }

    /// Takes `n` bytes.
    #[inline]
    pub fn take(&mut self, n: usize) -> Result<Bytes, DecodeError> {
        if self.input.len() < n {
            return Err(self.short(n));
        }
        Ok(self.input.split_to(n))
    }

    /// Skips `bytes` if the input begins with them, and returns true.
    pub fn skip(&mut self, bytes: &[u8]) -> bool {
        let found = self.input.starts_with(bytes);
        if found {
            self.input.advance(bytes.len());
        }
        found
    }

    #[inline]
    fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let Some(bytes) = self.input.first_chunk::<N>().copied() else {
            return Err(self.short(N));
        };
        self.input.advance(N);
        Ok(bytes)
    }

    fn short(&self, wanted: usize) -> DecodeError {
        DecodeError::Short {
            wanted,
            left: self.left(),
        }
    }

    /// Reads one value.
    #[inline]
    pub fn read<T: Jute>(&mut self) -> Result<T, DecodeError> {
        T::read(self)
    }

    /// Fails if any bytes are left.
    pub fn end(&self) -> Result<(), DecodeError> {
        if self.input.is_empty() {
            Ok(())
        } else {
            Err(DecodeError::Trailing(self.input.len()))
        }
    }
}

/// A value with a jute encoding.
pub trait Jute: Sized {
    /// The least size of a value in bytes. Limits how many elements a vector in an input of a given
    /// size can have.
    const MIN_LEN: usize;
    /// Reads the value from the front of `input`.
    fn read(input: &mut Reader) -> Result<Self, DecodeError>;
    /// Appends the value to `out`.
    fn write(&self, out: &mut BytesMut);
}

/// The value's bytes.
pub fn encode<T: Jute>(value: &T) -> Bytes {
    let mut out = BytesMut::new();
    value.write(&mut out);
    out.freeze()
}

/// Decodes a value that must fill `input` completely.
pub fn decode<T: Jute>(input: impl Into<Bytes>) -> Result<T, DecodeError> {
    let mut reader = Reader::new(input);
    let value = reader.read()?;
    reader.end()?;
    Ok(value)
}

impl Jute for bool {
    const MIN_LEN: usize = 1;
    #[inline]
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        Ok(input.array::<1>()? != [0])
    }
    #[inline]
    fn write(&self, out: &mut BytesMut) {
        out.put_u8(u8::from(*self));
    }
}

impl Jute for i32 {
    const MIN_LEN: usize = 4;
    #[inline]
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        input.array().map(Self::from_be_bytes)
    }
    #[inline]
    fn write(&self, out: &mut BytesMut) {
        out.extend_from_slice(&self.to_be_bytes());
    }
}

impl Jute for i64 {
    const MIN_LEN: usize = 8;
    #[inline]
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        input.array().map(Self::from_be_bytes)
    }
    #[inline]
    fn write(&self, out: &mut BytesMut) {
        out.extend_from_slice(&self.to_be_bytes());
    }
}

/// A length field: `None` for −1, which means null.
#[inline]
fn read_len(input: &mut Reader) -> Result<Option<usize>, DecodeError> {
    let len: i32 = input.read()?;
    if len == -1 {
        return Ok(None);
    }
    usize::try_from(len)
        .map(Some)
        .map_err(|_| DecodeError::Length(len))
}

/// Writes a length. Lengths are bounded by the frame limit long before `i32::MAX`.
#[inline]
fn write_len(len: usize, out: &mut BytesMut) {
    out.put_i32(i32::try_from(len).expect("a field is shorter than 2 GiB: frames are limited"));
}

/// A buffer that may be null: null and empty are different, and a znode may hold either.
impl Jute for Option<Bytes> {
    const MIN_LEN: usize = 4;
    #[inline]
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        let Some(len) = read_len(input)? else {
            return Ok(None);
        };
        input.take(len).map(Some)
    }
    fn write(&self, out: &mut BytesMut) {
        match self {
            None => out.put_i32(-1),
            Some(bytes) => {
                write_len(bytes.len(), out);
                out.put_slice(bytes);
            }
        }
    }
}

/// A buffer that is not null; null is read as empty.
impl Jute for Bytes {
    const MIN_LEN: usize = 4;
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        Ok(input.read::<Option<Self>>()?.unwrap_or_default())
    }
    fn write(&self, out: &mut BytesMut) {
        write_len(self.len(), out);
        out.put_slice(self);
    }
}

/// Decodes text as other implementations write it. Java encodes a character beyond 16 bits as two
/// surrogates of three bytes each; they are joined again. Invalid text becomes U+FFFD, as in Java.
#[must_use]
pub fn text(bytes: &[u8]) -> Cow<'_, str> {
    let (mut text, mut rest) = (String::new(), bytes);
    loop {
        let error = match std::str::from_utf8(rest) {
            Ok(end) if text.is_empty() => return Cow::Borrowed(end),
            Ok(end) => return Cow::Owned(text + end),
            Err(error) => error,
        };
        let (valid, odd) = rest.split_at(error.valid_up_to());
        text += std::str::from_utf8(valid).unwrap_or_default();
        let (read, len) = match (surrogate(odd), odd.get(3..).and_then(surrogate)) {
            (Some(high), Some(low)) => match char::decode_utf16([high, low]).next() {
                Some(Ok(read)) => (read, 6),
                _ => (char::REPLACEMENT_CHARACTER, 3),
            },
            (Some(_), None) => (char::REPLACEMENT_CHARACTER, 3),
            _ => (
                char::REPLACEMENT_CHARACTER,
                error.error_len().unwrap_or(odd.len()),
            ),
        };
        text.push(read);
        rest = odd.get(len..).unwrap_or_default();
    }
}

/// The surrogate at the start of these bytes, if there is one.
fn surrogate(bytes: &[u8]) -> Option<u16> {
    match *bytes.first_chunk()? {
        [0xed, b @ 0xa0..=0xbf, c @ 0x80..=0xbf] => {
            Some(0xd000 | u16::from(b & 0x3f) << 6 | u16::from(c & 0x3f))
        }
        _ => None,
    }
}

/// A string that may be null.
impl Jute for Option<String> {
    const MIN_LEN: usize = 4;
    #[inline]
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        let Some(len) = read_len(input)? else {
            return Ok(None);
        };
        let Some(bytes) = input.input.get(..len) else {
            return Err(input.short(len));
        };
        let text = match std::str::from_utf8(bytes) {
            Ok(text) => text.to_owned(),
            Err(_) => text(bytes).into_owned(),
        };
        input.input.advance(len);
        Ok(Some(text))
    }
    fn write(&self, out: &mut BytesMut) {
        match self {
            None => out.put_i32(-1),
            Some(text) => text.write(out),
        }
    }
}

/// A string that is not null; null is read as empty.
impl Jute for String {
    const MIN_LEN: usize = 4;
    #[inline]
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        Ok(input.read::<Option<Self>>()?.unwrap_or_default())
    }
    fn write(&self, out: &mut BytesMut) {
        write_len(self.len(), out);
        out.put_slice(self.as_bytes());
    }
}

/// A vector that may be null.
impl<T: Jute> Jute for Option<Vec<T>> {
    const MIN_LEN: usize = 4;
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        let Some(count) = read_len(input)? else {
            return Ok(None);
        };
        if count.saturating_mul(T::MIN_LEN) > input.left() {
            return Err(input.short(count.saturating_mul(T::MIN_LEN)));
        }
        (0..count)
            .map(|_| input.read())
            .collect::<Result<_, _>>()
            .map(Some)
    }
    fn write(&self, out: &mut BytesMut) {
        match self {
            None => out.put_i32(-1),
            Some(items) => items.write(out),
        }
    }
}

/// A vector that is not null; null is read as empty.
impl<T: Jute> Jute for Vec<T> {
    const MIN_LEN: usize = 4;
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        Ok(input.read::<Option<Self>>()?.unwrap_or_default())
    }
    fn write(&self, out: &mut BytesMut) {
        write_len(self.len(), out);
        for item in self {
            item.write(out);
        }
    }
}

/// A shared list, encoded like a vector.
impl<T: Jute> Jute for Arc<[T]> {
    const MIN_LEN: usize = 4;
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        input.read::<Vec<T>>().map(Self::from)
    }
    fn write(&self, out: &mut BytesMut) {
        write_len(self.len(), out);
        for item in self.iter() {
            item.write(out);
        }
    }
}

/// A shared list that may be null.
impl<T: Jute> Jute for Option<Arc<[T]>> {
    const MIN_LEN: usize = 4;
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        let list: Option<Vec<T>> = input.read()?;
        Ok(list.map(Arc::from))
    }
    fn write(&self, out: &mut BytesMut) {
        match self {
            None => out.put_i32(-1),
            Some(items) => items.write(out),
        }
    }
}

/// Declares a struct whose fields are encoded in order.
#[macro_export]
macro_rules! record {
    ($(#[$meta:meta])* pub struct $name:ident { $($(#[$field_meta:meta])* pub $field:ident: $type:ty,)* }) => {
        $(#[$meta])*
        pub struct $name { $($(#[$field_meta])* pub $field: $type,)* }

        impl $crate::jute::Jute for $name {
            const MIN_LEN: usize = 0 $(+ <$type as $crate::jute::Jute>::MIN_LEN)*;
            #[inline]
            fn read(input: &mut $crate::jute::Reader) -> Result<Self, $crate::jute::DecodeError> {
                Ok(Self { $($field: input.read()?,)* })
            }
            #[inline]
            fn write(&self, out: &mut ::bytes::BytesMut) {
                $($crate::jute::Jute::write(&self.$field, out);)*
            }
        }
    };
}

/// Encodes the newtype of a number like the number.
macro_rules! newtype {
    ($($name:path => $inner:ty;)*) => {
        $(impl Jute for $name {
            const MIN_LEN: usize = <$inner as Jute>::MIN_LEN;
            #[inline]
            fn read(input: &mut Reader) -> Result<Self, DecodeError> {
                input.read().map(Self)
            }
            #[inline]
            fn write(&self, out: &mut BytesMut) {
                self.0.write(out);
            }
        })*
    };
}

newtype! {
    crate::zxid::Zxid => i64;
    crate::zxid::SessionId => i64;
    crate::zxid::ServerId => i64;
    crate::zxid::Epoch => i64;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn null_and_empty_buffers_differ() {
        for value in [None, Some(Bytes::new()), Some(Bytes::from_static(b"ab"))] {
            assert_eq!(decode::<Option<Bytes>>(encode(&value)), Ok(value));
        }
    }

    #[test]
    fn a_vector_never_allocates_more_than_its_input_could_hold() {
        let bytes = [0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 1];
        assert!(matches!(
            decode::<Vec<i64>>(bytes.to_vec()),
            Err(DecodeError::Short { .. })
        ));
    }

    #[test]
    fn text_of_others_is_read_as_java_reads_it_and_surrogates_as_they_were_meant() {
        let rows: [(&[u8], &str); 6] = [
            ("/ö/😀".as_bytes(), "/ö/😀"),
            (b"a\xed\xa0\xbd\xed\xb8\x80b", "a😀b"),
            (b"\xed\xa0\xbdx", "\u{fffd}x"),
            (b"\xed\xb8\x80\xed\xa0\xbd", "\u{fffd}\u{fffd}"),
            (b"a\xffb\xe2\x82", "a\u{fffd}b\u{fffd}"),
            (b"\xed\xa0", "\u{fffd}\u{fffd}"),
        ];
        for (bytes, expected) in rows {
            assert_eq!(text(bytes), expected, "{bytes:x?}");
        }
    }

    #[test]
    fn negative_lengths_are_refused() {
        assert_eq!(
            decode::<Option<Bytes>>(vec![0xff, 0xff, 0xff, 0xfe]),
            Err(DecodeError::Length(-2))
        );
    }
}
