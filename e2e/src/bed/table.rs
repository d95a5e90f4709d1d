//! The bed's figures, for each library and address.

use std::fmt;
use std::iter::Sum;
use std::time::{Duration, SystemTime};

use crate::report::millis;

/// The figures of an interval.
#[derive(Clone, Debug)]
pub struct Table {
    /// One row for each library and address.
    pub rows: Vec<Row>,
    /// The end of the interval.
    pub to: SystemTime,
}

impl Table {
    /// The figures of all clients together.
    #[must_use]
    pub fn total(&self) -> Figures {
        self.rows.iter().map(|row| row.figures).sum()
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("\n      address    library  clients  expired  nodes gone  watches lost  reconnects  longest wait")?;
        for row in &self.rows {
            let it = row.figures;
            write!(
                f,
                "\n      {:<9}  {:<7}  {:>7}  {:>7}  {:>10}  {:>12}  {:>10}  {:>12}",
                row.address,
                row.library,
                it.clients,
                it.expired,
                it.nodes_gone,
                it.watches_lost,
                it.reconnects,
                millis(it.longest_wait)
            )?;
        }
        Ok(())
    }
}

/// The clients of one library on one address.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    /// `kazoo`, `java`, `curator`, `go` or `c`.
    pub library: &'static str,
    /// The name of the address in the plan.
    pub address: &'static str,
    /// The figures of these clients.
    pub figures: Figures,
}

/// The experience of some clients.
#[derive(Clone, Copy, Debug, Default)]
pub struct Figures {
    /// Number of clients.
    pub clients: usize,
    /// Sessions that a library has declared lost.
    pub expired: usize,
    /// Ephemeral nodes that their clients have missed.
    pub nodes_gone: usize,
    /// Watches that stayed silent about a change, although their session lived.
    pub watches_lost: usize,
    /// Connections after a client's first.
    pub reconnects: usize,
    /// The longest time from the first attempt at an operation to its success. Zero if all took
    /// less than 50 ms.
    pub longest_wait: Duration,
}

impl Figures {
    /// True if every session, ephemeral node and watch has survived.
    #[must_use]
    pub fn lost_nothing(&self) -> bool {
        self.expired + self.nodes_gone + self.watches_lost == 0
    }
}

impl Sum for Figures {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |a, b| Self {
            clients: a.clients + b.clients,
            expired: a.expired + b.expired,
            nodes_gone: a.nodes_gone + b.nodes_gone,
            watches_lost: a.watches_lost + b.watches_lost,
            reconnects: a.reconnects + b.reconnects,
            longest_wait: a.longest_wait.max(b.longest_wait),
        })
    }
}
