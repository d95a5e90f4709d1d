//! The settings of a member, which come from `zoo.cfg`.

use super::prep::PrepSettings;

/// The settings of a member.
#[derive(Clone, Debug)]
pub struct MemberSettings {
    /// The leader's checks.
    pub prep: PrepSettings,
    /// `tickTime`.
    pub tick_ms: u64,
    /// `minSessionTimeout`, ms.
    pub min_session_timeout_ms: i32,
    /// `maxSessionTimeout`, ms.
    pub max_session_timeout_ms: i32,
    /// `znode.container.checkIntervalMs`.
    pub container_interval_ms: u64,
    /// `znode.container.maxPerMinute`, at least 1.
    pub containers_per_minute: u64,
    /// `znode.container.maxNeverUsedIntervalMs`; 0 means never.
    pub container_never_used_ms: i64,
    /// `reconfigEnabled`.
    pub reconfig_enabled: bool,
    /// The fewest voters that a reconfiguration may leave: 1 if `standaloneEnabled` is false,
    /// otherwise 2.
    pub min_voters: usize,
}

impl MemberSettings {
    /// The session timeout for a client that asks for `asked_ms`, in ms.
    pub(super) fn granted_ms(&self, asked_ms: i32) -> i32 {
        asked_ms.clamp(self.min_session_timeout_ms, self.max_session_timeout_ms)
    }
}

/// The clients that a member takes, and the sessions that they get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientPolicy {
    /// The kind of a new session.
    pub sessions: SessionKind,
    /// `readonlymode.enabled`.
    pub read_only: bool,
    /// `leaderServes`.
    pub leader_serves: bool,
}

impl ClientPolicy {
    pub(super) fn has_local_sessions(self) -> bool {
        self.sessions != SessionKind::Global
    }
}

impl Default for ClientPolicy {
    fn default() -> Self {
        Self {
            sessions: SessionKind::Global,
            read_only: false,
            leader_serves: true,
        }
    }
}

/// The kind of a new session (`localSessionsEnabled`, `localSessionsUpgradingEnabled`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionKind {
    /// All servers know it.
    Global,
    /// Only its own server knows it, so it cannot have ephemeral nodes.
    Local,
    /// It is local until it creates an ephemeral node.
    Upgradable,
}
