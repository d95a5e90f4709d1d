//! The parts of the answers to `srvr`, `conf` and `mntr` that the server writes, and that probes
//! and the operator read (docs/internals/protocol.md §8.1). Lines that none of them reads are known
//! only to the server.

/// The mode of a server that serves clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// It leads an ensemble.
    Leader,
    /// It follows a leader.
    Follower,
    /// It learns from a leader without voting.
    Observer,
    /// It has no ensemble.
    Standalone,
}

impl Mode {
    /// The word after [`MODE`].
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::Observer => "observer",
            Self::Standalone => "standalone",
        }
    }
}

/// An answer to `srvr`. It may have been cut short.
#[derive(Clone, Copy, Debug)]
pub struct Srvr<'a>(pub &'a str);

impl<'a> Srvr<'a> {
    /// True if the server says explicitly that it does not serve clients, or serves only reads.
    /// Either way it has no quorum.
    #[must_use]
    pub fn is_not_serving(self) -> bool {
        self.0.contains(NOT_SERVING) || self.is_read_only()
    }

    /// True if it serves only reads.
    #[must_use]
    pub fn is_read_only(self) -> bool {
        field(self.0, MODE) == Some(READ_ONLY)
    }

    /// The version of `zookeeper-node`. `None` for Apache's server, and for one that does not
    /// serve.
    #[must_use]
    pub fn release(self) -> Option<&'a str> {
        let (_, rest) = self.0.split_once(OUR_NAME)?;
        Some(rest.strip_prefix('-')?.split_once([',', '\n'])?.0)
    }

    /// True if it is one of our servers, of a release before [`FLOOR`](crate::FLOOR).
    #[must_use]
    pub fn is_below_floor(self) -> bool {
        let numbers = |release: &'a str| {
            release
                .split('.')
                .map_while(|part| part.parse::<u32>().ok())
        };
        self.release()
            .is_some_and(|release| numbers(release).lt(numbers(crate::FLOOR)))
    }

    /// True if one of our servers began this answer, and the line with the epoch is missing or
    /// incomplete. A member of an ensemble sends that line last, so a warning about its history or
    /// its disk may be missing, too.
    #[must_use]
    pub fn is_cut_short(self) -> bool {
        self.0.contains(OUR_NAME) && (self.epoch().is_none() || !self.0.ends_with('\n'))
    }

    /// The mode in which it serves.
    #[must_use]
    pub fn mode(self) -> Option<Mode> {
        let word = field(self.0, MODE)?;
        let modes = [
            Mode::Leader,
            Mode::Follower,
            Mode::Observer,
            Mode::Standalone,
        ];
        modes.into_iter().find(|mode| mode.word() == word)
    }

    /// Its last zxid.
    #[must_use]
    pub fn zxid(self) -> Option<u64> {
        self.hex(ZXID)
    }

    /// The zxid up to which a standby has its source's history on disk. It tells that also while it
    /// does not serve.
    #[must_use]
    pub fn standby_at(self) -> Option<u64> {
        self.hex(STANDBY_AT)
    }

    /// The id of its ensemble, once that is settled.
    #[must_use]
    pub fn ensemble(self) -> Option<u64> {
        self.hex(ENSEMBLE)
    }

    /// True if it keeps files with committed writes that a leader has lacked.
    #[must_use]
    pub fn has_lost_writes(self) -> bool {
        field(self.0, LOST_WRITES) == Some("")
    }

    /// True if it would refuse writes as the leader.
    #[must_use]
    pub fn holds_writes(self) -> bool {
        field(self.0, HOLDS_WRITES) == Some("")
    }

    fn hex(self, label: &str) -> Option<u64> {
        crate::history::parse(field(self.0, label)?)
    }

    /// The epoch in which it serves.
    #[must_use]
    pub fn epoch(self) -> Option<u64> {
        field(self.0, EPOCH)?.parse().ok()
    }

    /// True if its history is not known to be complete, so it may not vote.
    #[must_use]
    pub fn is_unconfirmed(self) -> bool {
        field(self.0, UNCONFIRMED) == Some("")
    }

    /// True if it is listed as a voter, and may not vote yet.
    #[must_use]
    pub fn lacks_vote(self) -> bool {
        field(self.0, NO_VOTE) == Some("")
    }

    /// True if it is an observer that lags too far for new clients.
    #[must_use]
    pub fn is_lagging(self) -> bool {
        field(self.0, LAGGING) == Some("")
    }

    /// True if its disk is full or hangs.
    #[must_use]
    pub fn is_disk_blocked(self) -> bool {
        field(self.0, DISK).is_some()
    }

    /// True if it was told to stop. It may still serve, and even lead.
    #[must_use]
    pub fn is_shutting_down(self) -> bool {
        field(self.0, SHUTTING_DOWN).is_some()
    }

    /// The last leader that it has lost. Apache's servers do not tell.
    #[must_use]
    pub fn loss(self) -> Option<Loss> {
        let mut parts = field(self.0, LAST_CHANGE)?.split('/');
        Some(Loss {
            epoch: parts.next()?.parse().ok()?,
            leader: parts.next()?.parse().ok()?,
            is_handover: matches!(parts.next()?, "handover" | "reconfiguration"),
        })
    }

    /// The last slow write that it has logged.
    #[must_use]
    pub fn slow_write(self) -> Option<SlowWrite> {
        let mut parts = field(self.0, SLOW_WRITE)?.split('/');
        Some(SlowWrite {
            at_s: parts.next()?.parse().ok()?,
            queue_ms: parts.next()?.parse().ok()?,
            flush_ms: parts.next()?.parse().ok()?,
            quorum_ms: parts.next()?.parse().ok()?,
            apply_ms: parts.next()?.parse().ok()?,
        })
    }
}

/// The stages of a slow write (docs/reference/server.md#slow-writes).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlowWrite {
    /// The time of its answer, since 1970.
    pub at_s: i64,
    /// From its arrival to its proposal.
    pub queue_ms: u32,
    /// From then until the server had flushed it.
    pub flush_ms: u32,
    /// From then to its commit.
    pub quorum_ms: u32,
    /// From then to its answer.
    pub apply_ms: u32,
}

impl SlowWrite {
    /// Its line in `srvr`.
    #[must_use]
    pub fn line(self) -> String {
        format!(
            "{SLOW_WRITE} {}/{}/{}/{}/{}\n",
            self.at_s, self.queue_ms, self.flush_ms, self.quorum_ms, self.apply_ms
        )
    }
}

/// A member's account of how an epoch ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The epoch.
    pub epoch: i64,
    /// The server id of its leader.
    pub leader: u32,
    /// True if the leader gave notice.
    pub is_handover: bool,
}

/// An answer to `conf`. It may have been cut short.
#[derive(Clone, Copy, Debug)]
pub struct Conf<'a>(pub &'a str);

impl<'a> Conf<'a> {
    /// The server's own id.
    #[must_use]
    pub fn server_id(self) -> Option<u32> {
        self.value(SERVER_ID)?.parse().ok()
    }

    /// True if the server knows of a membership that is proposed and not yet committed.
    #[must_use]
    pub fn has_proposal(self) -> bool {
        self.value(PROPOSED_VERSION).is_some()
    }

    /// The [list of servers](crate::server_list) at the end. The version is its last line; if that
    /// is missing, servers may be missing too, and the result is `None`.
    #[must_use]
    pub fn membership(self) -> Option<&'a str> {
        let (_, text) = self.0.split_once(MEMBERSHIP)?;
        let whole = text.lines().next_back()?.trim().starts_with("version=");
        whole.then_some(text)
    }

    /// The certificates that the server uses at this moment, for one family of keys: [`CLIENT_TLS`]
    /// or [`QUORUM_TLS`]. `None` if it has no such TLS.
    #[must_use]
    pub fn certificates(self, family: &str) -> Option<Certificates<'a>> {
        let trusted = self.value(&format!("{family}{TRUSTED}"))?.split(',');
        Some(Certificates {
            own: self.value(&format!("{family}{CERTIFICATE}"))?,
            trusted: trusted.filter(|it| !it.is_empty()).collect(),
        })
    }

    fn value(self, key: &str) -> Option<&'a str> {
        field(self.0, &format!("{key}="))
    }
}

/// An answer to `mntr`. It may have been cut short.
#[derive(Clone, Copy, Debug)]
pub struct Mntr<'a>(pub &'a str);

impl Mntr<'_> {
    /// The number of other voters to which a voter has no election connection. `None` for an
    /// observer, a server that does not serve, and Apache's servers.
    #[must_use]
    pub fn unreached_servers(self) -> Option<u32> {
        let (whole_lines, _) = self.0.rsplit_once('\n')?;
        field(whole_lines, "zk_unreached_servers\t")?.parse().ok()
    }
}

/// Certificates by their fingerprints: the SHA-256 of their DER form, in lowercase hex.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificates<'a> {
    /// The one that the server shows.
    pub own: &'a str,
    /// Those of its trust store.
    pub trusted: Vec<&'a str>,
}

/// The rest of the first line that begins with `label`.
fn field<'a>(answer: &'a str, label: &str) -> Option<&'a str> {
    let rest = answer.lines().find_map(|line| line.strip_prefix(label));
    rest.map(str::trim)
}

/// The words by which the answer of a server without a leader is recognized.
pub const NOT_SERVING: &str = "not currently serving";
/// In `srvr`: the part of the version that tells our servers from Apache's.
const OUR_NAME: &str = "zookeeper-node";
/// In `srvr`: the label of the [`Mode`].
pub const MODE: &str = "Mode:";
/// In `srvr`: the word in place of a [`Mode`] on a server that answers reads without a quorum.
pub const READ_ONLY: &str = "read-only";
/// In `srvr`: the label of the last zxid.
pub const ZXID: &str = "Zxid:";
/// In `srvr`: the label of a standby's last zxid on disk.
pub const STANDBY_AT: &str = "Standby at:";
/// In `srvr`: the label of the epoch in which a member of an ensemble serves. Apache's servers do
/// not have it.
pub const EPOCH: &str = "Epoch:";
/// In `srvr`: the label of the ensemble's id. Apache's servers do not have it.
pub const ENSEMBLE: &str = "Ensemble:";
/// In `srvr`: the line of a server with a folder `diverged.*`. Apache's servers do not have it.
pub const LOST_WRITES: &str = "Lost writes are set aside";
/// In `srvr`: the line of a server that would refuse writes as the leader. Apache's servers do not
/// have it.
pub const HOLDS_WRITES: &str = "Writes are held";
/// In `srvr`: the label of the [`Loss`]. It avoids the word "leader", for which scripts search the
/// answer.
pub const LAST_CHANGE: &str = "Last change epoch/server/reason:";
/// In `srvr`: the label of the [`SlowWrite`]. Apache's servers do not have it.
const SLOW_WRITE: &str = "Slow write at/queue/flush/quorum/apply:";
/// In `srvr`: the line of a server that may not vote yet. Apache's servers do not have it.
pub const UNCONFIRMED: &str = "History: unconfirmed";
/// In `srvr`: the line that follows it on a voter, whose mode is `observer` meanwhile.
pub const NO_VOTE: &str = "Vote: not yet";
/// In `srvr`: the line of an observer that lags too far for new clients. Apache's servers do not
/// have it.
pub const LAGGING: &str = "Lagging behind the leader";
/// In `srvr`: the start of `Disk is full` and `Disk hangs`. Apache's servers do not have it.
pub const DISK: &str = "Disk ";
/// In `srvr`: the line of a server that was told to stop. Apache's servers do not have it.
pub const SHUTTING_DOWN: &str = "Shutting down";
/// In `conf`: the key of the server's own id.
pub const SERVER_ID: &str = "serverId";
/// In `conf`: the key of the version of a proposed membership. Apache's servers do not have it.
pub const PROPOSED_VERSION: &str = "proposedVersion";
/// In `conf`: the key of the delay before a server stops, if `zoo.cfg` sets it. Apache's servers do
/// not have it.
pub const SHUTDOWN_DELAY: &str = "shutdownDelayMs";
/// The most that a server's stop takes, in addition to that delay.
pub const STOP_TIME: std::time::Duration = std::time::Duration::from_secs(30);
/// Asks for `conf` without the lines of other observers. Servers that do not know this read only
/// the word, and list all.
pub const SHORT_CONF: &str = "conf short";
/// In `conf`: the heading of the list of servers.
pub const MEMBERSHIP: &str = "membership:";
/// The start of the keys for TLS with clients.
pub const CLIENT_TLS: &str = "ssl.";
/// The start of the keys for TLS between servers.
pub const QUORUM_TLS: &str = "ssl.quorum.";
/// In `conf`: the end of the key of the server's own certificate. Apache's servers do not have it.
pub const CERTIFICATE: &str = "certificate";
/// In `conf`: the end of the key of the trusted certificates. Apache's servers do not have it.
pub const TRUSTED: &str = "trusted";
