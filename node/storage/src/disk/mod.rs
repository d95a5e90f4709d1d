//! Files and directories, real or simulated. Nothing here knows what is in them.

pub(crate) mod atomic;
pub mod dirs;
pub(crate) mod dry_run;
pub mod files;
pub mod simulated;
pub mod watchdog;
