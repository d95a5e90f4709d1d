//! Faults on real processes. Ensembles run under load in their own network namespaces, on disks
//! that can be frozen, filled and broken. Each run reports what the clients saw, and whether any
//! acknowledged write was lost.
//!
//! How the faults are made:
//!
//! - A link is blocked in one direction. By nftables in the namespace of the receiver.
//! - A machine loses power. Its link goes down, then SIGKILL: the others get no RST.
//! - A slow link. `tbf` on both ends.
//! - A hanging disk. `fsfreeze -f`.
//! - A slow disk. `fsfreeze` for 300 ms, 100 ms of work, and so on.
//! - A full disk. A file that takes all free space.
//! - EIO at fsync. The disk image is in a tmpfs that is full: the file system has space, but the
//!   device below it has none.
//! - Damaged files. A flipped bit, a wrong record length or a block of zeros in the middle of the
//!   newest log; a flipped bit in snapshots; a damaged `currentEpoch`; all files deleted.

mod calls;
pub mod campaign;
pub mod damage;
pub mod disk;
pub mod histories;
pub mod hostile;
mod impostors;
pub mod lab;
mod largest;
pub mod network;
pub mod readers;
pub mod recorder;
pub mod row;
pub mod rows;
pub mod stage;
pub mod storm;
pub mod table;
pub mod verdict;
