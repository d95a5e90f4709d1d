//! What the server tells administrators and their tools. `facts` collects it; `four_letter` puts it into text, and `commands` into JSON.
//! Nothing here opens a socket or waits for the disk.

pub mod commands;
pub(crate) mod facts;
pub mod four_letter;
