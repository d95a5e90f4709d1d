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
