//! A list of names in a reply.

use bytes::{BufMut, BytesMut};

use crate::jute::{DecodeError, Jute, Reader};

/// Names or paths, kept as they are sent. As strings, the 200,000 children of a node would need as
/// many allocations.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Names {
    count: usize,
    /// Each name after its length.
    encoded: Vec<u8>,
}

impl Names {
    /// Appends a name, which must be UTF-8.
    pub fn push(&mut self, name: &[u8]) {
        self.count += 1;
        self.encoded.put_i32(name.len() as i32);
        self.encoded.put_slice(name);
    }

    /// The bytes that the names and their lengths take in a reply.
    pub fn bytes(&self) -> usize {
        self.encoded.len()
    }

    /// The names, in the order in which they were added.
    pub fn iter(&self) -> impl Iterator<Item = &str> {
        let mut rest = &self.encoded[..];
        std::iter::from_fn(move || {
            let (len, name) = rest.split_first_chunk()?;
            let (name, after) = name.split_at(u32::from_be_bytes(*len) as usize);
            rest = after;
            Some(std::str::from_utf8(name).expect("names come from strings"))
        })
    }
}

impl<S: AsRef<str>> FromIterator<S> for Names {
    fn from_iter<I: IntoIterator<Item = S>>(all: I) -> Self {
        let mut names = Self::default();
        for name in all {
            names.push(name.as_ref().as_bytes());
        }
        names
    }
}

impl Jute for Names {
    const MIN_LEN: usize = 4;
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        Ok(input.read::<Vec<String>>()?.iter().collect())
    }
    fn write(&self, out: &mut BytesMut) {
        out.put_i32(self.count as i32);
        out.put_slice(&self.encoded);
    }
}

impl std::fmt::Debug for Names {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}
