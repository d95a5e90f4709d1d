//! The line of `srvr` that tells how busy a member of an ensemble is. Apache's servers and our earlier releases do not have it.

/// The load on one server, and what it takes up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Connections with a session, without the superuser's. `None` on a leader that takes no clients.
    pub sessions: Option<u64>,
    /// Recent reads in a second, pings included.
    pub reads_per_s: u64,
    /// The mean time of recent requests.
    pub latency_us: u64,
    /// Resident memory.
    pub memory_bytes: u64,
    /// Snapshots and logs.
    pub disk_bytes: u64,
    /// The room that is left for them, if the file system tells.
    pub free_bytes: Option<u64>,
}

impl Usage {
    /// Finds the line in an answer to `srvr`.
    #[must_use]
    pub fn parse(srvr: &str) -> Option<Self> {
        let line = srvr.lines().find_map(|line| line.strip_prefix(LABEL))?;
        let mut numbers = line.trim().split('/').map(|it| it.parse().ok());
        Some(Self {
            sessions: numbers.next()?,
            reads_per_s: numbers.next()??,
            latency_us: numbers.next()??,
            memory_bytes: numbers.next()??,
            disk_bytes: numbers.next()??,
            free_bytes: numbers.next()?,
        })
    }

    /// Its line in `srvr`.
    #[must_use]
    pub fn line(self) -> String {
        let [sessions, free] =
            [self.sessions, self.free_bytes].map(|it| it.map_or("-".into(), |it| it.to_string()));
        format!(
            "{LABEL} {sessions}/{}/{}/{}/{}/{free}\n",
            self.reads_per_s, self.latency_us, self.memory_bytes, self.disk_bytes
        )
    }
}

/// It avoids the words of Apache's lines, for which scripts search the answer.
const LABEL: &str = "Usage sessions/reads/micros/memory/files/free:";
