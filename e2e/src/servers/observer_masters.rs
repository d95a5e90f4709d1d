//! Ensembles in which the followers serve the observers.

use std::net::Ipv4Addr;

use anyhow::Result;

use super::{Ensemble, MAX_WAIT, Server, Spec, four_letter_word, wait_for};
use crate::config::{Place, Role, free_port};

impl Spec {
    /// Sets `observerMasterPort`. That is one port for all, so each member gets a loopback address
    /// of its own.
    pub fn with_observer_masters(self) -> Result<Self> {
        let place = |last| Place {
            address: Ipv4Addr::new(127, 0, 0, last),
            ..Place::LOCAL
        };
        let places = (2..).map(place).take(self.members.len()).collect();
        Ok(self
            .at(places)
            .setting(format!("observerMasterPort={}", free_port()?)))
    }
}

impl Ensemble {
    /// The number of observers that each voter serves.
    #[must_use]
    pub fn observers_of_voters(&self) -> Vec<usize> {
        let count = |server: &Server| {
            let mntr = four_letter_word(server.address(), "mntr").ok()?;
            mntr.lines()
                .find_map(|line| line.strip_prefix("zk_synced_observers\t"))?
                .parse()
                .ok()
        };
        let voters = self.servers.iter().filter(|it| it.role == Role::Voter);
        voters.map(|it| count(it).unwrap_or(0)).collect()
    }

    /// Waits until all observers serve behind followers, and returns [how many each
    /// has](Self::observers_of_voters).
    pub fn wait_observer_masters(&mut self) -> Result<Vec<usize>> {
        let counts = wait_for("all observers to learn from followers", MAX_WAIT, || {
            let (leader, counts) = (self.wait_leader()? as usize, self.observers_of_voters());
            let are_all = counts.len() + counts.iter().sum::<usize>() == self.servers.len();
            Ok((are_all && counts[leader - 1] == 0).then_some(counts))
        })?;
        self.wait_serving().map(|()| counts)
    }
}
