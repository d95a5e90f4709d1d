//! Plants a difference in a server's log, ours or Apache's, that no checksum reveals.

use std::fs;

use anyhow::{Context, Result};

use super::Server;

impl Server {
    /// The first log's content, and the place of `path` in one of its first transactions.
    pub fn find_in_log(&self, path: &str) -> Result<(Vec<u8>, usize)> {
        let log = fs::read(self.data_dir().join(LOG))?;
        let at = log
            .windows(path.len())
            .take(4096)
            .position(|it| it == path.as_bytes());
        Ok((log, at.context("the log lacks the write")?))
    }

    /// Gives the node `path` another first letter at the next start. The server must be stopped.
    pub fn flip_bit(&self, path: &str) -> Result<()> {
        let (mut log, at) = self.find_in_log(path)?;
        log[at + 1] ^= 1;
        // Before the path stand the record's checksum and length, the transaction's header, and the
        // path's length.
        let (head, rest) = log[at - 48..].split_at_mut(12);
        let txn = &rest[..u32::from_be_bytes(head[8..].try_into()?) as usize];
        head[4..8].copy_from_slice(&simd_adler32::adler32(&txn).to_be_bytes());
        Ok(fs::write(self.data_dir().join(LOG), log)?)
    }
}

const LOG: &str = "version-2/log.100000001";
