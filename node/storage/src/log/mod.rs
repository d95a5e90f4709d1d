//! The transaction log: the format of a file, and how the files are read and written.

pub mod log_file;
pub mod log_reader;
mod trailer;
pub mod txn_log;
