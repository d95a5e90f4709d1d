//! Damage of every kind to every file, in an ensemble of three. It is found, and either repaired
//! from the other members or reported. Acknowledged data is never missing without a message.

#![expect(clippy::unwrap_used, clippy::expect_used, reason = "tests may panic")]

mod alone;
mod apache;
mod backups;
mod cases;
mod checks;
mod cleaning;
mod ends;
mod ensemble;
mod halves;
mod hidden_loss;
mod killed;
mod mounts;
mod notes;
mod observers;
mod peers;
mod replaced;
mod setups;
mod stories;
mod uncommitted;
mod unfinished;

/// The offset after the last record of a log file.
fn end_of_records(log: &[u8]) -> usize {
    let mut end = 16;
    while let Some(len) = log.get(end + 8..end + 12).filter(|it| *it != [0; 4]) {
        end += 13 + u32::from_be_bytes(len.try_into().unwrap()) as usize;
    }
    end
}
