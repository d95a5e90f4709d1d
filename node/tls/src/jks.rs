//! Reads Java's old format for stores: a header, a list of entries, and a checksum that depends on
//! the password.

use sha1::{Digest, Sha1};
use x509_parser::der_parser::parse_der;

use crate::{Error, Store};

pub(crate) const MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];

pub(crate) fn read(bytes: &[u8], password: &str) -> Result<Store, Error> {
    let password: Vec<u8> = password.encode_utf16().flat_map(u16::to_be_bytes).collect();
    let (content, checksum) = bytes.split_last_chunk::<HASH_BYTES>().ok_or_else(damaged)?;
    if hash(&[&password, b"Mighty Aphrodite", content]) != *checksum {
        return Err(Error::Password);
    }
    let (mut input, mut store) = (Input(content), Store::default());
    let [_magic, version, entries] = [input.number(4)?, input.number(4)?, input.number(4)?];
    if version != 2 {
        return Err(damaged());
    }
    for _ in 0..entries {
        let (kind, _alias, _date) = (input.number(4)?, input.sized(2)?, input.take(8)?);
        let certificates = match kind {
            KEY_ENTRY => {
                store.add_key(recover(input.sized(4)?, &password)?);
                input.number(4)?
            }
            TRUSTED_ENTRY => 1,
            _ => return Err(damaged()),
        };
        for at in 0..certificates {
            let (_type, certificate) = (input.sized(2)?, input.sized(4)?);
            store.add_certificate(certificate, at == 0);
        }
    }
    Ok(store)
}

/// Decrypts a key. It is stored as a salt, the key masked with a chain of hashes that begins at the
/// salt, and a checksum.
fn recover(protected: &[u8], password: &[u8]) -> Result<Vec<u8>, Error> {
    let (_, info) = parse_der(protected).map_err(|_| damaged())?;
    let field = info
        .as_sequence()
        .ok()
        .and_then(|fields| fields.get(1)?.as_slice().ok());
    let (salt, rest) = field
        .and_then(|it| it.split_first_chunk::<HASH_BYTES>())
        .ok_or_else(damaged)?;
    let (masked, checksum) = rest.split_last_chunk::<HASH_BYTES>().ok_or_else(damaged)?;
    let hashes = std::iter::successors(Some(*salt), |last| Some(hash(&[password, last])));
    let key: Vec<u8> = masked
        .iter()
        .zip(hashes.skip(1).flatten())
        .map(|(a, b)| a ^ b)
        .collect();
    (hash(&[password, &key]) == *checksum)
        .then_some(key)
        .ok_or(Error::Password)
}

fn hash(parts: &[&[u8]]) -> [u8; HASH_BYTES] {
    parts
        .iter()
        .fold(Sha1::new(), Sha1::chain_update)
        .finalize()
        .into()
}

fn damaged() -> Error {
    Error::Malformed("it is a damaged JKS file".into())
}

struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn take(&mut self, len: usize) -> Result<&'a [u8], Error> {
        self.0.split_off(..len).ok_or_else(damaged)
    }

    fn number(&mut self, width: usize) -> Result<usize, Error> {
        Ok(self
            .take(width)?
            .iter()
            .fold(0, |high, low| high << 8 | usize::from(*low)))
    }

    /// Bytes behind a length of this width.
    fn sized(&mut self, width: usize) -> Result<&'a [u8], Error> {
        let len = self.number(width)?;
        self.take(len)
    }
}

const HASH_BYTES: usize = 20;
const KEY_ENTRY: usize = 1;
const TRUSTED_ENTRY: usize = 2;
