//! The link between a site and its home (docs/internals/server.md#a-sites-link). `port` is home's
//! end, and `calls` the site's.
//!
//! Each connection has TLS, and begins with a line from each side. One then carries a learner's
//! packets. Another repeats the lines every second: on the first, news of the lag would wait behind
//! the writes that cause it.

pub(crate) mod calls;
pub(crate) mod port;

use std::fmt::Display;
use std::io::{self, ErrorKind};

use bytes::BytesMut;
use tokio::io::AsyncReadExt;

use super::wire::Wire;

async fn send_line(wire: &mut Wire, line: impl Display) -> io::Result<()> {
    let bytes = format!("{line}\n");
    wire.send(bytes.as_bytes()).await
}

/// Takes the next line off `input`, and reads as much as that needs.
async fn read_line<T>(
    wire: &mut Wire,
    input: &mut BytesMut,
    parse: fn(&str) -> Option<T>,
) -> io::Result<T> {
    let foreign = || io::Error::other("the other side speaks another protocol");
    loop {
        if let Some(end) = input.iter().position(|it| *it == b'\n') {
            let line = input.split_to(end + 1);
            return parse(&String::from_utf8_lossy(&line)).ok_or_else(foreign);
        }
        if input.len() > LINE_BYTES {
            return Err(foreign());
        }
        if wire.stream().read_buf(input).await? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
    }
}

/// Several times what a line of this release takes.
const LINE_BYTES: usize = 1024;
