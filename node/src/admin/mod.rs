//! Reports for administrators and their tools. `facts` collects them; `four_letter` puts them into
//! text, and `commands` into JSON. Nothing here opens a socket or waits for the disk.

pub mod commands;
pub(crate) mod facts;
pub mod four_letter;
pub(crate) mod shedding;
mod usage;
