//! The note whose history this is, beside the snapshots (docs/internals/identity.md).
//!
//! Without it, a server gets its identity from the next leader. So its loss is no damage.

use std::fmt::Write;
use std::sync::Arc;

use node_core::proto::identity::{EnsembleId, Identity, Origin, SessionKey};
use node_core::zxid::{Epoch, ServerId, Zxid};
use parking_lot::Mutex;

use crate::StorageError;
use crate::disk::files::Dir;
use crate::notes::marks;

/// The name of the file, in the snapshots' directory.
pub const FILE: &str = "zookeeper-node.identity";

/// Reads the note. One that is missing or damaged says nothing.
pub fn read(snap_dir: &Dir) -> Result<Identity, StorageError> {
    let Some(content) = snap_dir.content(FILE)? else {
        return Ok(Identity::default());
    };
    Ok(parse(&String::from_utf8_lossy(&content)).unwrap_or_else(|| {
        tracing::warn!(file = %snap_dir.join(FILE).display(), "the file is damaged: this server gets its identity from the next leader");
        Identity::default()
    }))
}

fn parse(text: &str) -> Option<Identity> {
    let (lines, seal) = text.rsplit_once("sum ")?;
    let hex = |word: &str| u64::from_str_radix(word, 16).ok().map(u64::cast_signed);
    (hex(seal.trim_end())? == marks::sum(lines.as_bytes()).cast_signed()).then_some(())?;
    let mut identity = Identity::default();
    for line in lines.lines() {
        match Vec::from_iter(line.split(' '))[..] {
            ["ensemble", number, state] => {
                identity.ensemble = EnsembleId {
                    number: hex(number)?,
                    is_settled: state == "settled",
                };
            }
            ["epoch", epoch, "tag", tag, "from", from] => identity.lineage.push(Origin {
                epoch: Epoch(epoch.parse().ok()?),
                tag: hex(tag)?,
                from: Zxid(hex(from)?),
            }),
            ["server", id, "generation", it] => identity.seat(ServerId(id.parse().ok()?), hex(it)?),
            ["sessions", key] => {
                identity.session_key = SessionKey(u128::from_str_radix(key, 16).ok()?);
            }
            _ => {}
        }
    }
    Some(identity)
}

fn text(identity: &Identity) -> String {
    let EnsembleId { number, is_settled } = identity.ensemble;
    let state = if is_settled { "settled" } else { "proposed" };
    let mut text = format!("These files belong to one ensemble.\nensemble {number:016x} {state}\n");
    // Writing to a string cannot fail.
    for Origin { epoch, tag, from } in &identity.lineage {
        let _ = writeln!(text, "epoch {epoch} tag {tag:016x} from {:x}", from.0);
    }
    for seat in &identity.seats {
        let _ = writeln!(text, "server {} generation {:x}", seat.id, seat.generation);
    }
    if identity.session_key.bytes().is_some() {
        let _ = writeln!(text, "sessions {:032x}", identity.session_key.0);
    }
    format!("{text}sum {:016x}\n", marks::sum(text.as_bytes()))
}

/// The note of a running server. Any thread may save it, and none brings back an older content.
#[derive(Clone, Debug)]
pub struct IdentityFile {
    dir: Dir,
    wanted: Arc<Mutex<Identity>>,
    /// What is on disk. The lock is held while the file is written.
    saved: Arc<Mutex<Identity>>,
}

impl IdentityFile {
    /// The note in this directory. Nothing is written for a server without an identity.
    #[must_use]
    pub fn new(snap_dir: &Dir) -> Self {
        Self {
            dir: snap_dir.clone(),
            wanted: Arc::default(),
            saved: Arc::default(),
        }
    }

    /// Sets the content for the next [`save`](Self::save). This never waits for the disk.
    pub fn set(&self, identity: Identity) {
        *self.wanted.lock() = identity;
    }

    /// Writes the latest content durably, and returns it.
    pub fn save(&self) -> Result<Identity, StorageError> {
        let mut saved = self.saved.lock();
        let wanted = self.wanted.lock().clone();
        if wanted != *saved {
            self.dir
                .replace(&self.dir.join(FILE), text(&wanted).as_bytes())?;
            saved.clone_from(&wanted);
        }
        Ok(wanted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_is_read_whole_or_not_at_all() {
        let mut identity = Identity {
            ensemble: EnsembleId::settled(-5),
            ..Identity::default()
        };
        let (epoch, tag, from) = (Epoch(12), i64::MIN, Zxid(0xb_0000_0007));
        identity.lineage.push(Origin { epoch, tag, from });
        identity.seat(ServerId(13), 0xc_0000_0001);
        let text = text(&identity);
        assert_eq!(parse(&text), Some(identity));
        assert_eq!(parse(&text.replace("13", "14")), None);
        assert!((0..text.len() - 1).all(|end| parse(&text[..end]).is_none()));
    }
}
