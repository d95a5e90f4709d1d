//! Rewrites private keys that our libraries do not read in the form in which Java's users have
//! them.

use rustls::pki_types::{PrivateKeyDer, PrivateSec1KeyDer};
use x509_parser::der_parser::parse_der;

/// An elliptic-curve key in PKCS8, completed with its public `point`. `keytool` leaves that out,
/// and ring needs it. If the point is another key's, ring refuses the result.
pub(crate) fn with_point(key: &PrivateKeyDer<'_>, point: &[u8]) -> Option<PrivateKeyDer<'static>> {
    let field = |sequence, at: usize| {
        parse_der(sequence)
            .ok()?
            .1
            .as_sequence()
            .ok()?
            .get(at)?
            .as_slice()
            .ok()
    };
    let secret = field(field(key.secret_der(), 2)?, 1)?;
    let padding = vec![0; (point.len() / 2).checked_sub(secret.len())?];
    let public = der(tagged(1), &[&der(BIT_STRING, &[&[0], point])]);
    let sec1 = der(
        SEQUENCE,
        &[
            &der(INTEGER, &[&[1]]),
            &der(OCTET_STRING, &[&padding, secret]),
            &public,
        ],
    );
    Some(PrivateSec1KeyDer::from(sec1).into())
}

/// A PKCS12 file with nothing but this encrypted key. The library for PKCS12 knows all ciphers for
/// keys, including 3DES, which Apache's server needs in a PEM file. The crate `pkcs8` lacks that
/// scheme (PBE-SHA1-3DES), which the case "PEM, key encrypted with 3DES" of `java.py` uses.
pub(crate) fn as_pkcs12(encrypted: &[u8]) -> Vec<u8> {
    let typed = |oid: &[u8], value: &[u8]| {
        der(
            SEQUENCE,
            &[&der(OID, &[PKCS, oid]), &der(tagged(0), &[value])],
        )
    };
    let data_of_one = |item: &[u8]| typed(DATA, &der(OCTET_STRING, &[&der(SEQUENCE, &[item])]));
    der(
        SEQUENCE,
        &[
            &der(INTEGER, &[&[3]]),
            &data_of_one(&data_of_one(&typed(ENCRYPTED_KEY, encrypted))),
        ],
    )
}

fn der(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let mut length: Vec<u8> = content
        .len()
        .to_be_bytes()
        .into_iter()
        .skip_while(|byte| *byte == 0)
        .collect();
    if content.len() >= 0x80 {
        length.insert(0, 0x80 | length.len() as u8);
    }
    length.resize(length.len().max(1), 0);
    [&[tag], &length[..], &content].concat()
}

const fn tagged(number: u8) -> u8 {
    0xa0 | number
}

pub(crate) const SEQUENCE: u8 = 0x30;
const INTEGER: u8 = 2;
const BIT_STRING: u8 = 3;
const OCTET_STRING: u8 = 4;
const OID: u8 = 6;

/// 1.2.840.113549.1, and the ends of two identifiers below it.
const PKCS: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1];
const DATA: &[u8] = &[7, 1];
const ENCRYPTED_KEY: &[u8] = &[12, 10, 1, 2];
