//! Finds the end of a snapshot's body without building its tree. A leader does not say how long the
//! body is.

use super::{Cursor, ImageError, Progress, RECORD_MAX, Section};
use crate::jute::DecodeError;
use crate::proto::data::StatPersisted;
use crate::replica::path;
use crate::zxid::Zxid;

/// Passes over a body, and keeps only the node with the ensemble's configuration.
#[derive(Debug)]
pub struct Skimmer {
    section: Section,
    /// The bytes of an incomplete record.
    carry: Vec<u8>,
    config: Option<(Vec<u8>, Zxid)>,
}

impl Default for Skimmer {
    fn default() -> Self {
        Self {
            section: Section::SessionCount,
            carry: Vec::new(),
            config: None,
        }
    }
}

impl Skimmer {
    /// Reads the next piece. Leaves bytes after the body alone.
    pub fn feed(&mut self, piece: &[u8]) -> Result<Progress, ImageError> {
        self.visit(piece, |_, _, _| {})
    }

    /// The same without a copy: it passes only over whole records. The caller keeps the rest, and
    /// brings it again with what follows.
    pub fn skip_records(&mut self, bytes: &[u8]) -> Result<Progress, ImageError> {
        self.visit_records(bytes, |_, _, _| {})
    }

    /// Like [`feed`](Self::feed), and shows the path, the data and the stat of each node to
    /// `visitor`.
    pub(crate) fn visit(
        &mut self,
        piece: &[u8],
        visitor: impl FnMut(&[u8], Option<&[u8]>, &StatPersisted),
    ) -> Result<Progress, ImageError> {
        let mut carry = std::mem::take(&mut self.carry);
        carry.extend_from_slice(piece);
        let Progress { consumed, done } = self.visit_records(&carry, visitor)?;
        carry.drain(..consumed);
        let consumed = piece.len() - if done { carry.len() } else { 0 };
        self.carry = carry;
        Ok(Progress { consumed, done })
    }

    fn visit_records(
        &mut self,
        bytes: &[u8],
        mut visitor: impl FnMut(&[u8], Option<&[u8]>, &StatPersisted),
    ) -> Result<Progress, ImageError> {
        let (mut input, mut left) = (Cursor(bytes), bytes.len());
        while self.section != Section::Done {
            match self.skip_record(&mut input, &mut visitor) {
                Ok(next) => (self.section, left) = (next, input.0.len()),
                Err(ImageError::Decode(DecodeError::Short { .. })) if left > RECORD_MAX => {
                    return Err(ImageError::TooLong(left));
                }
                Err(ImageError::Decode(DecodeError::Short { .. })) => break,
                Err(error) => return Err(error),
            }
        }
        let (consumed, done) = (bytes.len() - left, self.section == Section::Done);
        Ok(Progress { consumed, done })
    }

    /// The data and the `mzxid` of the configuration's node.
    #[must_use]
    pub fn config(&self) -> Option<(&[u8], Zxid)> {
        self.config
            .as_ref()
            .map(|(data, mzxid)| (&data[..], *mzxid))
    }

    /// Returns the section of the next record.
    fn skip_record(
        &mut self,
        input: &mut Cursor<'_>,
        visitor: &mut impl FnMut(&[u8], Option<&[u8]>, &StatPersisted),
    ) -> Result<Section, ImageError> {
        Ok(match self.section {
            Section::SessionCount => Section::Sessions(input.i32()?),
            Section::Sessions(..=0) => Section::AclCount,
            Section::Sessions(count) => {
                let _session_and_timeout = (input.i64()?, input.i32()?);
                Section::Sessions(count - 1)
            }
            Section::AclCount => Section::Acls(input.i32()?),
            Section::Acls(..=0) => Section::Nodes,
            Section::Acls(count) => {
                let _number_and_list = (input.i64()?, input.acls()?);
                Section::Acls(count - 1)
            }
            Section::Nodes => match input.buffer()?.unwrap_or_default() {
                b"/" => Section::Done,
                node => {
                    let (data, _acl, stat) = (input.buffer()?, input.i64()?, input.stat()?);
                    visitor(node, data, &stat);
                    if node == path::CONFIG.as_bytes() {
                        self.config = data.map(|data| (data.to_vec(), stat.mzxid));
                    }
                    Section::Nodes
                }
            },
            Section::Done => Section::Done,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::data::SessionTimeout;
    use crate::replica::tree::{DataTree, TreeOptions};
    use crate::zxid::SessionId;

    #[test]
    fn the_end_and_the_configuration_are_found_in_pieces_of_any_size() {
        let mut tree = DataTree::new(TreeOptions::default());
        tree.set_config("servers", Zxid(7), 0);
        let id = tree.begin_snapshot(
            [SessionTimeout {
                session: SessionId(1),
                timeout_ms: 2,
            }]
            .into_iter(),
        );
        let mut body = Vec::new();
        assert!(tree.snapshot_chunk(id, 100, &mut body));
        let stream = [&body[..], b"what follows"].concat();
        for size in 1..=stream.len() {
            let (mut skimmer, mut consumed) = (Skimmer::default(), 0);
            assert!(stream.chunks(size).any(|piece| {
                let progress = skimmer.feed(piece).unwrap();
                consumed += progress.consumed;
                progress.done
            }));
            assert_eq!(
                (consumed, skimmer.config()),
                (body.len(), Some((&b"servers"[..], Zxid(7))))
            );
        }
    }
}
