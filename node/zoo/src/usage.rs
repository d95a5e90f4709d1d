//! The lines of `srvr` that tell how busy a member of an ensemble is. Apache's servers do not
//! have them.

/// The load on one server, and what it takes up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Connections with a session, without the superuser's. `None` on a leader that takes no
    /// clients.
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
    /// The memory of tree and sessions. `None` if the server sets them no limit.
    pub tree: Option<Fill>,
    /// The memory that the process may take.
    pub memory_limit_bytes: Option<u64>,
    /// True if that is all of the machine's, because nothing limits the process.
    pub has_no_memory_limit: bool,
}

/// The size of tree and sessions, against that at which growth is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fill {
    /// The size.
    pub bytes: u64,
    /// The limit. A leader has that of the smallest voter.
    pub limit: u64,
}

impl Fill {
    /// True if it is time to tell people.
    #[must_use]
    pub fn is_nearly_full(self) -> bool {
        self.bytes >= self.limit / 5 * 4
    }

    /// True if a write of the usual largest size may find no room. The limit itself is never quite
    /// reached.
    #[must_use]
    pub fn is_full(self) -> bool {
        self.bytes >= self.limit.saturating_sub(2 << 20)
    }

    fn parse(srvr: &str) -> Option<Self> {
        let line = srvr
            .lines()
            .find_map(|line| line.strip_prefix(FILL_LABEL))?;
        let (bytes, limit) = line.trim().split_once('/')?;
        Some(Self {
            bytes: bytes.parse().ok()?,
            limit: limit.parse().ok()?,
        })
    }
}

impl std::fmt::Display for Fill {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} of {} MiB", self.bytes >> 20, self.limit >> 20)
    }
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
            tree: Fill::parse(srvr),
            memory_limit_bytes: srvr
                .lines()
                .find_map(|line| line.strip_prefix(LIMIT_LABEL)?.trim().parse().ok()),
            has_no_memory_limit: srvr.lines().any(|line| line == NO_LIMIT_LINE),
        })
    }

    /// Its lines in `srvr`.
    #[must_use]
    pub fn line(self) -> String {
        let [sessions, free] =
            [self.sessions, self.free_bytes].map(|it| it.map_or("-".into(), |it| it.to_string()));
        let limit = self
            .memory_limit_bytes
            .map(|it| format!("{LIMIT_LABEL} {it}\n"));
        let fill = self
            .tree
            .map(|it| format!("{FILL_LABEL} {}/{}\n", it.bytes, it.limit));
        let no_limit = self
            .has_no_memory_limit
            .then(|| format!("{NO_LIMIT_LINE}\n"));
        format!(
            "{LABEL} {sessions}/{}/{}/{}/{}/{free}\n",
            self.reads_per_s, self.latency_us, self.memory_bytes, self.disk_bytes
        ) + &fill.unwrap_or_default()
            + &limit.unwrap_or_default()
            + &no_limit.unwrap_or_default()
    }
}

/// It avoids the words of Apache's lines, for which scripts search the answer.
const LABEL: &str = "Usage sessions/reads/micros/memory/files/free:";
const LIMIT_LABEL: &str = "Memory limit:";
const NO_LIMIT_LINE: &str = "Memory limit from: machine";
const FILL_LABEL: &str = "Tree bytes/limit:";
