//! The names and contents of a backup's objects (docs/reference/backup.md). No I/O.

use std::collections::BTreeSet;
use std::num::ParseIntError;

use bytes::{Buf, Bytes};
use jiff::Timestamp;
use node_core::zxid::Zxid;
use node_storage::dirs::VERSION_DIR;
use node_storage::log_file::{file_header, put_record};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};
use crate::record::Record;

/// An object in the folder of a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Object {
    /// Holds a [`Beginning`]. The history exists from the moment that this does.
    Beginning,
    /// Holds a [`Head`].
    Head,
    /// Is empty. It says that a snapshot was proved, and when.
    Proof(Zxid, Timestamp),
    Snapshot(Zxid),
    /// Holds a segment of the log. It begins with this transaction, with which the segment before
    /// ends.
    Segment(Zxid),
}

impl Object {
    pub(crate) fn name(self) -> String {
        match self {
            Self::Beginning => "history.json".to_owned(),
            Self::Head => "head.json".to_owned(),
            Self::Proof(zxid, at) => format!("proved/snapshot.{:x}.{}", zxid.0, at.as_second()),
            Self::Snapshot(zxid) => format!("{VERSION_DIR}/snapshot.{:x}.gz", zxid.0),
            Self::Segment(zxid) => format!("{VERSION_DIR}/log.{:x}", zxid.0),
        }
    }

    /// The snapshot, proof or segment with this name.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let mut parts = name.split('.').skip(1);
        let zxid = Zxid(i64::from_str_radix(parts.next()?, 16).ok()?);
        let object = match parts.next() {
            None => Self::Segment(zxid),
            Some("gz") => Self::Snapshot(zxid),
            Some(at) => Self::Proof(zxid, Timestamp::from_second(at.parse().ok()?).ok()?),
        };
        (object.name() == name).then_some(object)
    }
}

/// The name of a history's folder. With numbers, two shippers want the same name, and no clock
/// decides which is newest.
pub(crate) fn folder_name(history: u32) -> String {
    format!("history.{history:06}")
}

pub(crate) fn folder_number(name: &str) -> Option<u32> {
    let number = name.strip_prefix("history.")?.parse().ok()?;
    (folder_name(number) == name).then_some(number)
}

/// The reason why a history of a backup began.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Origin {
    /// There was no backup.
    First,
    /// The ensemble was restored, copied or replaced, or a history was abandoned.
    Fork,
    /// No member had the next transaction any more.
    Gap,
    /// The history before it was damaged.
    Damage,
}

/// The content of `history.json`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Beginning {
    pub(crate) origin: Origin,
    /// The last transaction of the first snapshot.
    pub(crate) first: Mark,
    /// The id of its ensemble, if that has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ensemble: Option<Id>,
    /// The earlier histories that had ended when it began, or have ended by that. `None` in
    /// backups of formats 1 to 5, where it means all.
    #[serde(default)]
    pub(crate) ends: Option<BTreeSet<u32>>,
}

/// The id of an ensemble, as text like a zxid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(crate) struct Id(pub(crate) u64);

impl From<Id> for String {
    fn from(id: Id) -> Self {
        format!("{:#x}", id.0)
    }
}

impl TryFrom<String> for Id {
    type Error = ParseIntError;

    fn try_from(text: String) -> std::result::Result<Self, ParseIntError> {
        u64::from_str_radix(text.trim_start_matches("0x"), 16).map(Self)
    }
}

/// The content of `head.json`: the chain reaches at least this far. Nothing else would show the
/// loss of its last segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Head {
    pub(crate) last: Mark,
    /// The segment that ends with `last`. Equal to that while there is no segment.
    #[serde(with = "hex")]
    #[serde(rename = "piece")]
    pub(crate) segment: Zxid,
    /// The chain has every write that was acknowledged before this time.
    pub(crate) until: Timestamp,
    /// The id of its ensemble, which may have got one after the history began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ensemble: Option<Id>,
}

impl Head {
    /// The head of a history that has no segments yet.
    pub(crate) fn at(first: Mark) -> Self {
        Self {
            last: first,
            segment: first.zxid,
            until: first.time,
            ensemble: None,
        }
    }
}

/// Tells a transaction from one that has its zxid in another history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mark {
    #[serde(with = "hex")]
    pub(crate) zxid: Zxid,
    pub(crate) time: Timestamp,
    crc: u32,
}

impl Mark {
    pub(crate) fn of(record: &Record) -> Self {
        Self {
            zxid: record.zxid,
            time: record.time,
            crc: crc32fast::hash(&record.bytes),
        }
    }
}

/// The JSON of a note. Its last field is a checksum of the bytes before it.
pub(crate) fn encode_note(note: &impl Serialize) -> Bytes {
    let json = serde_json::to_string(note).expect("a note is a plain struct");
    let text = format!("{{\"format\":{FORMAT},{}", &json[1..json.len() - 1]);
    format!("{text}{}", seal(text.as_bytes())).into()
}

pub(crate) fn decode_note<T: DeserializeOwned>(place: &str, bytes: &[u8]) -> Result<T> {
    let broken = |error| Error::damaged(place, error);
    let note: serde_json::Value = serde_json::from_slice(bytes).map_err(broken)?;
    if let Some(found) = note["format"].as_u64().filter(|found| *found > FORMAT) {
        let place = place.to_owned();
        return Err(Error::NewerFormat { place, found });
    }
    let (text, end) = bytes.split_at(bytes.len().saturating_sub(seal(&[]).len()));
    if end != seal(text).as_bytes() {
        return Err(Error::damaged(place, "its checksum is wrong"));
    }
    serde_json::from_value(note).map_err(broken)
}

fn seal(text: &[u8]) -> String {
    format!(",\"sum\":\"{:08x}\"}}\n", crc32fast::hash(text))
}

/// A segment that is being filled.
pub(crate) struct Segment {
    pub(crate) bytes: Vec<u8>,
    pub(crate) last: Record,
}

impl Segment {
    pub(crate) fn new(first: Record) -> Self {
        let mut bytes = file_header().to_vec();
        put_record(&first.bytes, &mut bytes);
        Self { bytes, last: first }
    }

    pub(crate) fn push(&mut self, record: Record) {
        put_record(&record.bytes, &mut self.bytes);
        self.last = record;
    }
}

/// The records of the segment `name`. Unlike a server's log file, a segment is never torn or
/// padded, and has at least two. The caller stops at the first error.
pub(crate) fn read_segment(
    place: String,
    name: Zxid,
    bytes: Bytes,
) -> impl Iterator<Item = Result<Record>> {
    let header = file_header();
    let mut offset = if bytes.starts_with(&header) {
        header.len()
    } else {
        0
    };
    let mut last: Option<Zxid> = None;
    std::iter::from_fn(move || {
        if offset == bytes.len() && last > Some(name) {
            return None;
        }
        let mut rest = bytes.slice(offset..);
        let fits =
            |record: &Record| last.map_or(record.zxid == name, |last| record.zxid.follows(last));
        let Some(record) = take_record(&mut rest).filter(fits) else {
            let what = format!(
                "the record at byte {offset}, after {}, is broken, cut off or out of order",
                last.unwrap_or(name)
            );
            return Some(Err(Error::damaged(&place, what)));
        };
        (offset, last) = (bytes.len() - rest.len(), Some(record.zxid));
        Some(Ok(record))
    })
}

fn take_record(rest: &mut Bytes) -> Option<Record> {
    let (sum, len) = (rest.try_get_u64().ok()?, rest.try_get_u32().ok()? as usize);
    let txn = (len < rest.len()).then(|| rest.split_to(len))?;
    let is_whole = rest.get_u8() == b'B' && u64::from(simd_adler32::adler32(&&txn[..])) == sum;
    Record::parse(txn).ok().filter(|_| is_whole)
}

/// Zxids as text, because many readers of JSON round large numbers.
pub(crate) mod hex {
    use node_core::zxid::Zxid;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<S: Serializer>(zxid: &Zxid, out: S) -> Result<S::Ok, S::Error> {
        zxid.to_string().serialize(out)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Zxid, D::Error> {
        let text = String::deserialize(input)?;
        i64::from_str_radix(text.trim_start_matches("0x"), 16)
            .map(Zxid)
            .map_err(D::Error::custom)
    }
}

/// The version that is written, and the highest that is read.
const FORMAT: u64 = 1;
