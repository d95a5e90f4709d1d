//! Free ports for the servers of tests.
//!
//! A port that the system has picked for `bind(0)` is its to pick again once it is closed. A server
//! that calls another one can then get it as the source of that call, before the port's owner has
//! started or while it is down. So these ports lie below the system's range.

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::sync::atomic::{AtomicU16, Ordering};

const FIRST: u16 = 10_240;
const SPAN: u16 = 22_000;

/// A port that is free at every address. Calls go through the range in turn, so no two tests of a
/// process share one.
pub fn free() -> io::Result<u16> {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    // Processes that run side by side begin at different places.
    let start = (std::process::id() as u16).wrapping_mul(131) % SPAN;
    (0..SPAN)
        .map(|_| FIRST + (start + NEXT.fetch_add(1, Ordering::Relaxed) % SPAN) % SPAN)
        .find(|port| TcpListener::bind((Ipv4Addr::UNSPECIFIED, *port)).is_ok())
        .ok_or_else(|| io::Error::other("there is no free port"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    #[test]
    fn ports_differ_and_lie_below_those_that_linux_picks_by_default() {
        let ports = BTreeSet::from_iter((0..1000).map(|_| super::free().unwrap()));
        assert_eq!(ports.len(), 1000);
        assert!(ports.iter().all(|port| *port < 32_768));
    }
}
