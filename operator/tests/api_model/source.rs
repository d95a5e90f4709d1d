//! The ensemble elsewhere that a standby follows. It has three voters, and takes the clients'
//! writes until the promotion.

use operator::observed::query::Report;
use operator::observed::{Answer, State};

use super::ensemble::{Kind, Mode, Server};
use super::world::World;

/// The source of a standby.
#[derive(Clone, Debug, Default)]
pub struct Source {
    pub runs: bool,
    /// True if nothing in this cluster reaches it. Its own clients still do.
    pub is_cut_off: bool,
    /// A member of a site that does not reach it, though the others do.
    pub unheard: Option<u32>,
    /// Its last transaction.
    pub zxid: u64,
    /// As a home: the edition of its last Secret for the site, and the first one whose key it
    /// admits.
    pub edition: u32,
    pub revoked_before: u32,
    /// True if it has begun anew, and gives the site the ids 61 to 68.
    pub has_other_ids: bool,
}

impl Source {
    /// True if it serves, as far as this cluster can tell.
    pub fn is_heard(&self) -> bool {
        self.runs && !self.is_cut_off
    }

    /// The answer of one of its voters. The first one leads.
    pub fn answer(&self, address: &str) -> Option<Report> {
        let state = match address.strip_suffix(".example:2181")? {
            "a" => State::Leader,
            _ => State::Follower,
        };
        self.is_heard().then(|| Report {
            id: None,
            answer: Answer {
                state,
                zxid: self.zxid,
                ..Answer::default()
            },
            membership: None,
            certificates: Vec::new(),
        })
    }
}

impl World {
    /// Starts the source, and its clients.
    pub fn install_source(&mut self) {
        (self.source.runs, self.source.zxid) = (true, 1 << 32);
        (self.ensemble.epoch, self.ensemble.load) = (1, true);
    }

    /// Lets the source's clients write, and the standby's members copy that.
    pub fn tick_source(&mut self) {
        if self.source.runs && self.ensemble.load && self.ensemble.committed.is_none() {
            self.source.zxid += 1;
            self.ensemble.acknowledged += 1;
        }
        for (pod, server) in self.ensemble.servers.clone() {
            if server.kind != Kind::Standby || matches!(server.mode, Mode::Starting(_)) {
                continue;
            }
            let is_admitted = self.reception(&server).is_none_or(|it| it.is_admitted());
            let follows = self.source.is_heard() && self.connected(&server) && is_admitted;
            let Server { mode, heard, .. } = self.ensemble.servers.get_mut(&pod).unwrap();
            *mode = Mode::Looking;
            if let Some(volume) = self.volumes.get_mut(&server.volume).filter(|_| follows) {
                *mode = Mode::Observing;
                *heard = Some((self.store.now.as_second(), self.source.zxid));
                volume.disk.zxid = self.source.zxid;
                volume.disk.held = self.ensemble.acknowledged;
            }
        }
    }

    /// Checks the first leader of a promoted standby, which has `held` writes. It serves only when
    /// the others have them, too.
    pub fn leave_source(&mut self, held: u64) {
        if self.source.runs {
            self.violation(
                "two ensembles serve under one name: the standby is promoted while its source runs",
            );
        }
        let servers = self.ensemble.servers.values();
        let mut volumes = servers.filter_map(|it| self.volumes.get(&it.volume));
        if volumes.any(|it| it.disk.held > held) {
            self.violation("the promotion drops a write that a member has");
        }
        if self.approvals.promotion.given == "latest" {
            self.ensemble.acknowledged = held;
        }
        for server in self.ensemble.servers.values() {
            let volume = self.volumes.get_mut(&server.volume);
            if let Some(volume) = volume.filter(|it| it.disk.zxid > 0) {
                volume.disk.held = held;
            }
        }
    }
}
