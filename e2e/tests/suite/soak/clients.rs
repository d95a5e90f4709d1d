//! All clients of the soak test, at home and at the site.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::bed::Bed;
use e2e::report::{millis, say};
use e2e::servers::MAX_WAIT;
use e2e::writers::{Writers, stop_and_check};

use super::ensembles::Ensembles;
use super::stock::Stock;
use super::visitors::Visitors;

/// Of each library, at home and at the site.
const REAL_CLIENTS: usize = 3;

pub(super) struct Clients {
    stock: Stock,
    writers: Writers,
    pub(super) visitors: Visitors,
    beds: [Bed; 2],
    pub(super) begun: Instant,
}

impl Clients {
    /// Fills the tree with this many nodes, and starts all clients.
    pub(super) fn start(ensembles: &mut Ensembles, nodes: u32) -> Result<Self> {
        let [home, site] = ensembles.serving()?;
        let stock = Stock::fill(home[0], nodes)?;
        ensembles.serving()?;
        let (dir, tls) = (ensembles.home.operator.dir(), ensembles.certificate());
        let beds = [
            Bed::start("home", &dir, &home, REAL_CLIENTS, Some(&tls))?,
            Bed::start("site", &dir, &site, REAL_CLIENTS, None)?,
        ];
        let sides = [home, site];
        Ok(Self {
            stock,
            // The writers remember every write, so they go slowly. Each stays on its side: a
            // session of home is bound to a certificate, and the site asks for none.
            writers: Writers::start_apart(&sides, Duration::from_millis(100))?,
            visitors: Visitors::start(&sides.concat())?,
            beds,
            begun: Instant::now(),
        })
    }

    /// Gives the clients the members of home and of the site. Fails unless all go on, and have
    /// lost nothing.
    pub(super) fn go_on_with(&self, sides: &[Vec<SocketAddr>; 2]) -> Result<()> {
        let members = sides.concat();
        self.writers.set_addresses_apart(sides);
        self.visitors.set_addresses(&members);
        self.writers.wait_progress(10, MAX_WAIT)?;
        for bed in &self.beds {
            let table = bed.all_along()?;
            ensure!(table.total().lost_nothing(), "{table}");
        }
        self.stock.replace_a_folder(members[0])
    }

    /// Ends all clients, and checks that home's members have all their writes.
    pub(super) fn stop_and_check(self, home: &[SocketAddr]) -> Result<()> {
        let acknowledged = self.writers.acknowledged();
        let pause = acknowledged.longest_gap(self.begun, Instant::now());
        say(format!("the longest pause of writes: {}", millis(pause)));
        for bed in self.beds {
            let table = bed.all_along()?;
            say(format!("the real clients: {table}"));
            ensure!(table.total().lost_nothing(), "they have lost something");
            bed.finish(home[0])?;
        }
        self.visitors.stop_and_check(home)?;
        let (_, logs) = stop_and_check(self.writers, home)?;
        let expired: usize = logs.iter().map(|log| log.expired).sum();
        ensure!(expired == 0, "the writers have lost {expired} sessions");
        Ok(())
    }
}
