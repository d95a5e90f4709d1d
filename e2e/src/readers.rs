//! Sessions that read one node again and again. Its data is their pause in milliseconds, so a test
//! changes the load with a write.

use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::mpsc;
use std::thread::{sleep, spawn};
use std::time::Duration;

use anyhow::{Result, bail};

use crate::client::{ConnectError, Request};
use crate::roaming::Roaming;

/// The node that they read.
pub const PAUSE: &str = "/pause-ms";

/// Reads through `service` (`HOST:PORT`) until a session expires or a read is refused, which is an
/// error.
pub fn run(service: &str, sessions: usize) -> Result<()> {
    let (members, (ended, first)) = (Vec::from_iter(service.to_socket_addrs()?), mpsc::channel());
    for n in 0..sessions {
        let (members, ended) = (members.clone(), ended.clone());
        spawn(move || ended.send(read(Roaming::new(n, SESSION_TIMEOUT), &members)));
    }
    first.recv()?
}

fn read(mut roaming: Roaming, members: &[SocketAddr]) -> Result<()> {
    let batch = vec![Request::get(PAUSE); BATCH];
    loop {
        match roaming.connect(members) {
            Err(ConnectError::Expired) => bail!("a session has expired"),
            Err(_) => sleep(RETRY),
            Ok(mut client) => {
                roaming.keep(&client);
                while let Ok(replies) = client.pipeline(&batch) {
                    let pause = replies[0].data()?.0.unwrap_or_default();
                    sleep(Duration::from_millis(str::from_utf8(&pause)?.parse()?));
                }
            }
        }
    }
}

const BATCH: usize = 50;
const RETRY: Duration = Duration::from_millis(100);
const SESSION_TIMEOUT: Duration = Duration::from_secs(20);
