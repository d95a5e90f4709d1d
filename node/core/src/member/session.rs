//! Sessions: their ids and passwords (docs/internals/protocol.md §1.3), and the leader's tracker
//! that expires them (docs/internals/protocol.md §2.10).

use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hasher;

use sha1::{Digest, Sha1};
use siphasher::sip128::{Hasher128, SipHasher24};

use super::ended_sessions::EndedSessions;
use super::grace::Grace;
pub use crate::hash::apaches_password;
use crate::peer::effect::LinkId;
use crate::proto::data::SessionTimeout;
use crate::proto::identity::SessionKey;
use crate::proto::quorum::Route;
use crate::zxid::{ServerId, SessionId, Time, Zxid};

/// How long to remember the last report of a learner, in ms: longer than any usual session timeout.
const REPORTS_KEPT_MS: u64 = 3_600_000;

/// The secret that all servers of an ensemble share, and nobody else knows. Session passwords are
/// derived from it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Secret([u8; 16]);

impl Secret {
    /// Derives the secret from any text.
    #[must_use]
    pub fn new(text: &str) -> Self {
        let digest = Sha1::digest(text.as_bytes());
        Self(std::array::from_fn(|n| digest[n]))
    }

    /// The secret of an ensemble that has drawn its own.
    #[must_use]
    pub fn of(key: SessionKey) -> Option<Self> {
        key.bytes().map(Self)
    }

    /// The password to give to a client with the certificate of `owner`, instead of the session's
    /// own. It is of no use with another certificate, or without one. `None` if the session's
    /// password is not derived from a secret, so that anybody can compute it.
    #[must_use]
    pub fn bound_password(self, session: SessionId, owner: &str) -> Option<[u8; 16]> {
        let mut hasher = SipHasher24::new_with_key(&self.password(session));
        hasher.write(owner.as_bytes());
        (session.0 & BY_SECRET != 0).then(|| hasher.finish128().as_bytes())
    }

    /// The session's own password, if `named` is the one that is bound to `owner`.
    #[must_use]
    pub fn unbind(self, session: SessionId, owner: &str, named: &[u8]) -> Option<[u8; 16]> {
        is_password(&self.bound_password(session, owner)?, named).then(|| self.password(session))
    }

    fn password(self, session: SessionId) -> [u8; 16] {
        let mut hasher = SipHasher24::new_with_key(&self.0);
        hasher.write_i64(session.0.to_le());
        hasher.finish128().as_bytes()
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Secret")
    }
}

/// Marks a session id whose password is derived from the ensemble's secret. This is the highest bit
/// of the time in the id. Apache's servers count that time from the boot of their machine, so they
/// only set this bit after 17 years.
const BY_SECRET: i64 = 1 << 55;

/// Allocates session ids: the server's id in the top byte, then the time of its start, then a
/// counter. Also knows the password of each session, so that a client may reconnect to any server.
#[derive(Clone, Debug)]
pub struct SessionIds {
    next: i64,
    secret: Option<Secret>,
    /// True if new sessions get Apache's passwords, although there may be a secret.
    is_like_apache: bool,
}

impl SessionIds {
    /// Ids for `server`. `time_ms` must differ between two starts of the same server.
    #[must_use]
    pub fn new(server: ServerId, time_ms: i64, secret: Option<Secret>) -> Self {
        let time = (time_ms << 16) & (BY_SECRET - 1);
        let mark = if secret.is_some() { BY_SECRET } else { 0 };
        let next = time | mark | (server.0 << 56);
        // This value is reserved: as the owner of a node, it marks a container.
        let next = if next == i64::MIN { next + 1 } else { next };
        Self {
            next,
            secret,
            is_like_apache: false,
        }
    }

    /// Gives new sessions passwords that Apache's servers accept. Older ones keep theirs.
    #[must_use]
    pub fn like_apache(self, is_like_apache: bool) -> Self {
        Self {
            is_like_apache,
            ..self
        }
    }

    /// Takes up the ensemble's own secret, if it has one. That overrules a configured one: its
    /// sessions are alive.
    pub(super) fn follow(&mut self, key: SessionKey) {
        self.secret = Secret::of(key).or(self.secret);
    }

    /// The secret in use.
    #[must_use]
    pub fn secret(&self) -> Option<Secret> {
        self.secret
    }

    /// Returns an id that was not used before.
    pub fn allocate(&mut self) -> SessionId {
        let id = self.next & !BY_SECRET;
        self.next += 1;
        let is_by_secret = self.secret.is_some() && !self.is_like_apache;
        SessionId(if is_by_secret { id | BY_SECRET } else { id })
    }

    /// Names this process to its leaders.
    pub(super) fn first_route(&self) -> Route {
        Route::first(SessionId(self.next))
    }

    /// The password of any session of the ensemble. `None` if it is derived from a secret that this
    /// server does not have.
    #[must_use]
    pub fn password(&self, session: SessionId) -> Option<[u8; 16]> {
        if session.0 & BY_SECRET == 0 {
            return Some(apaches_password(session));
        }
        Some(self.secret?.password(session))
    }
}

/// Compares in constant time, so that the time tells nothing about the password.
pub(super) fn is_password(password: &[u8; 16], named: &[u8]) -> bool {
    let pairs = password.iter().zip(named);
    named.len() == password.len() && pairs.fold(0, |all, (a, b)| all | (a ^ b)) == 0
}

/// How often a learner must collect the clients that it has heard from, in ms, so that the leader
/// learns of them in time. Half a tick is enough, unless a session has a very short timeout.
#[must_use]
pub fn hearing_ms(tick_ms: u64, shortest_timeout_ms: u64) -> u64 {
    (tick_ms / 2).min(shortest_timeout_ms / 4)
}

/// The server through which a session reaches the leader. Only this one may write for the session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner {
    /// The leader itself.
    Local,
    /// The learner behind this link, or one of its observers.
    Learner(LinkId, Route),
}

/// The tracker's answer to a request of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionCheck {
    /// The session may go on.
    Alive,
    /// The session is unknown or closing.
    Expired,
    /// The session belongs to another member now.
    Moved,
}

#[derive(Clone, Copy, Debug)]
struct Tracked {
    timeout_ms: i32,
    /// When it ends if its client stays silent.
    due: Time,
    /// The same, rounded up.
    expires: Time,
    /// The first server that reported the client. It only counts while there is no owner: a server
    /// that the client has left may report it late.
    heard_by: Option<Owner>,
    /// True if several servers have reported the client. Then any server may have it, unless there
    /// is an owner.
    is_disputed: bool,
    owner: Option<Owner>,
    /// The client waits for its session to begin, or to be moved. Until that is committed, it can
    /// say nothing.
    waits: bool,
    /// True if a client has reconnected with it.
    has_moved: bool,
    /// True if it has [changed its route](SessionTracker::reroute) since its client was last heard.
    was_rerouted: bool,
    /// From this transaction on, its client may neither write nor reconnect, so that it expires.
    evicted_at: Option<Zxid>,
    closing: bool,
}

#[derive(Clone, Copy, Debug)]
struct Report {
    /// When the leader asked for it. It may say nothing about the time since.
    asked_at: Time,
    arrived_at: Time,
}

/// The zxid of an eviction by a leader whose files were a copy, which may be an earlier leader.
pub(crate) const BY_COPY: Zxid = Zxid::ZERO;

/// The leader's list of all sessions. A session expires in the first step after its timeout, never
/// earlier.
///
/// Its clock stops while the leader's process is suspended. What clients sent in that time is still
/// unread, or the servers that received it have yet to report it.
///
/// A learner that is silent may hear its clients all the same. It lets them go in time for them to
/// find another server within their timeout. So they have the full timeout from the learner's last
/// report on.
#[derive(Clone, Debug)]
pub struct SessionTracker {
    step_ms: u64,
    /// The last report of each learner on which clients it has heard.
    reports: BTreeMap<LinkId, Report>,
    sessions: BTreeMap<SessionId, Tracked>,
    buckets: BTreeMap<Time, BTreeSet<SessionId>>,
    /// `None` unless local sessions may write.
    ended: Option<EndedSessions>,
    pub(super) grace: Grace,
}

impl SessionTracker {
    /// Tracks `sessions`, each with its full timeout from `now` on. Those that end within `step_ms`
    /// expire together.
    pub fn new(
        now: Time,
        step_ms: u64,
        sessions: impl IntoIterator<Item = (SessionId, i32)>,
    ) -> Self {
        let mut tracker = Self {
            step_ms,
            reports: BTreeMap::new(),
            sessions: BTreeMap::new(),
            buckets: BTreeMap::new(),
            ended: None,
            grace: Grace::new(now),
        };
        for (session, timeout_ms) in sessions {
            tracker.add(now, session, timeout_ms);
        }
        tracker
    }

    /// Lets the local sessions of all servers write.
    pub(super) fn admit_local(&mut self) {
        self.ended = Some(EndedSessions::default());
    }

    /// True if the session counts as a local one of some server.
    pub(super) fn is_local(&self, session: SessionId) -> bool {
        let ended = self.ended.as_ref();
        ended.is_some_and(|ended| !self.sessions.contains_key(&session) && !ended.contains(session))
    }

    /// Begins to track a session.
    pub fn add(&mut self, now: Time, session: SessionId, timeout_ms: i32) {
        let due = after(now, timeout_ms);
        let expires = self.bucket(due);
        let tracked = Tracked {
            timeout_ms,
            due,
            expires,
            heard_by: None,
            is_disputed: false,
            owner: None,
            waits: false,
            has_moved: false,
            was_rerouted: false,
            evicted_at: None,
            closing: false,
        };
        if let Some(old) = self.sessions.insert(session, tracked) {
            self.leave_bucket(old.expires, session);
        }
        self.buckets.entry(expires).or_default().insert(session);
    }

    /// Notes that a learner has reported which clients it has heard. Call [`touch`](Self::touch)
    /// for each of them.
    pub fn reported(&mut self, now: Time, by: LinkId, asked_at: Time) {
        let report = Report {
            asked_at,
            arrived_at: now,
        };
        self.reports.insert(by, report);
        // A learner that reconnects has another link.
        self.reports
            .retain(|_, report| report.arrived_at.after(REPORTS_KEPT_MS) > now);
    }

    /// Extends a session's life, because its client was heard from. `heard` says what is left of
    /// its timeout.
    pub fn touch(&mut self, now: Time, heard: SessionTimeout, by: Owner) {
        let SessionTimeout {
            session,
            timeout_ms,
        } = heard;
        let tracked = self.sessions.get_mut(&session);
        let Some(tracked) = tracked.filter(|t| !t.closing) else {
            return;
        };
        let due = after(now, timeout_ms.min(tracked.timeout_ms));
        tracked.was_rerouted = false;
        tracked.is_disputed |= *tracked.heard_by.get_or_insert(by) != by;
        if due > tracked.due {
            tracked.due = due;
            self.move_to_bucket(self.bucket(due), session);
        }
    }

    /// True if the session is known and not closing.
    #[must_use]
    pub fn is_alive(&self, session: SessionId) -> bool {
        let tracked = self.sessions.get(&session);
        tracked.is_some_and(|tracked| !tracked.closing)
    }

    /// Notes that a client has reconnected with the session.
    pub fn note_move(&mut self, session: SessionId) {
        if let Some(tracked) = self.sessions.get_mut(&session) {
            tracked.has_moved = true;
        }
    }

    /// Lets the session's present client count as its first.
    pub(crate) fn forget_moves(&mut self, session: SessionId) {
        if let Some(tracked) = self.sessions.get_mut(&session) {
            tracked.has_moved = false;
        }
    }

    /// Refuses the session's writes and handshakes from now on, for a reason that is logged by
    /// `zxid`. Returns its timeout in ms, if it could still be resumed.
    pub(crate) fn evict(&mut self, session: SessionId, zxid: Zxid) -> Option<i32> {
        let tracked = self.sessions.get_mut(&session);
        let tracked = tracked.filter(|it| !it.closing && it.evicted_at.is_none())?;
        tracked.evicted_at = Some(zxid);
        Some(tracked.timeout_ms)
    }

    /// True if the session is alive, and evicted [by a copy](BY_COPY).
    pub(crate) fn is_evicted_by_copy(&self, session: SessionId) -> bool {
        let tracked = self.sessions.get(&session);
        tracked.is_some_and(|tracked| !tracked.closing && tracked.evicted_at == Some(BY_COPY))
    }

    /// True if the session is alive, and not [evicted](Self::evict).
    pub(crate) fn may_resume(&self, session: SessionId) -> bool {
        let tracked = self.sessions.get(&session);
        tracked.is_some_and(|tracked| !tracked.closing && tracked.evicted_at.is_none())
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = SessionId> {
        self.sessions.keys().copied()
    }

    /// True if the session is alive, and this leader has seen no client reconnect with it.
    pub(crate) fn has_first_client(&self, session: SessionId) -> bool {
        let tracked = self.sessions.get(&session);
        tracked.is_some_and(|tracked| !tracked.closing && !tracked.has_moved)
    }

    /// True if the session's end or eviction is not yet committed. The next leader might know of
    /// neither.
    pub(crate) fn is_in_doubt(&self, session: SessionId, committed: Zxid) -> bool {
        let tracked = self.sessions.get(&session);
        tracked.is_some_and(|tracked| tracked.closing || tracked.evicted_at > Some(committed))
    }

    /// Checks if `owner` may write for the session. The first one that asks becomes its owner.
    pub fn check(&mut self, session: SessionId, owner: Owner) -> SessionCheck {
        if self.is_local(session) {
            return SessionCheck::Alive;
        }
        match self.sessions.get_mut(&session) {
            Some(tracked) if tracked.evicted_at.is_some() && !tracked.closing => {
                SessionCheck::Moved
            }
            Some(tracked) if !tracked.closing || mutant!(Zk1208) => {
                if mutant!(MovedSessionWrites) || *tracked.owner.get_or_insert(owner) == owner {
                    SessionCheck::Alive
                } else {
                    SessionCheck::Moved
                }
            }
            _ => SessionCheck::Expired,
        }
    }

    /// Makes `owner` the session's owner, because its client has reconnected there, perhaps with
    /// another timeout. Returns false if the session is unknown, closing or evicted.
    pub fn revalidate(
        &mut self,
        now: Time,
        session: SessionId,
        timeout_ms: i32,
        owner: Owner,
    ) -> bool {
        let tracked = self.sessions.get_mut(&session);
        let Some(tracked) = tracked.filter(|it| !it.closing && it.evicted_at.is_none()) else {
            return false;
        };
        tracked.owner = Some(owner);
        tracked.timeout_ms = timeout_ms;
        tracked.waits = true;
        tracked.due = after(now, timeout_ms);
        let expires = tracked.due;
        self.move_to_bucket(self.bucket(expires), session);
        true
    }

    /// Gives a learner's sessions to its new route.
    ///
    /// Nobody waits for the reports of the old link from here on, though the learner still keeps
    /// its clients by that link's lease. So each session lasts for a timeout from that link's last
    /// report. It gets that only once, or a learner that keeps changing its master would keep the
    /// lock of a dead client for ever.
    pub(super) fn reroute(&mut self, link: LinkId, route: Route) {
        let mut extended = Vec::new();
        for (session, tracked) in &mut self.sessions {
            let old_link = match tracked.owner {
                Some(Owner::Learner(old_link, old)) if old.precedes(route) => old_link,
                _ => continue,
            };
            tracked.owner = Some(Owner::Learner(link, route));
            if let Some(report) = self.reports.get(&old_link)
                && !std::mem::replace(&mut tracked.was_rerouted, true)
            {
                tracked.due = tracked
                    .due
                    .max(after(report.arrived_at, tracked.timeout_ms));
                extended.push((*session, tracked.due));
            }
        }
        for (session, due) in extended {
            self.move_to_bucket(self.bucket(due), session);
        }
    }

    /// The beginning or the move of a session is committed. Now its client is answered, and its
    /// timeout begins.
    pub fn answered(&mut self, now: Time, session: SessionId) {
        let tracked = self.sessions.get_mut(&session);
        if let Some(tracked) = tracked.filter(|tracked| !tracked.closing) {
            tracked.waits = false;
            tracked.due = after(now, tracked.timeout_ms);
            let expires = tracked.due;
            self.move_to_bucket(self.bucket(expires), session);
        }
    }

    /// Blocks all further requests of the session: its `closeSession` is being proposed.
    pub fn set_closing(&mut self, session: SessionId) {
        if let Some(tracked) = self.sessions.get_mut(&session) {
            tracked.closing = true;
        }
    }

    /// Forgets a session that has ended.
    pub fn remove(&mut self, session: SessionId) {
        if let Some(ended) = &mut self.ended {
            ended.insert(session);
        }
        if let Some(tracked) = self.sessions.remove(&session) {
            self.leave_bucket(tracked.expires, session);
        }
    }

    /// The next session that has expired. Each is reported once, and stays alive until its end is
    /// proposed. A learner's report may lack the clients that it has heard in the last
    /// `uncollected_ms`.
    pub fn next_expired(&mut self, now: Time, uncollected_ms: u64) -> Option<SessionId> {
        while let Some(mut bucket) = self.buckets.first_entry().filter(|b| *b.key() <= now) {
            let session = bucket.get_mut().pop_first();
            if bucket.get().is_empty() {
                bucket.remove();
            }
            let tracked = session.and_then(|session| self.sessions.get(&session));
            let Some(tracked) = tracked.filter(|tracked| !tracked.closing) else {
                continue;
            };
            let is_spared =
                tracked.waits || self.grace.spares(now, tracked.due, tracked.timeout_ms);
            if !is_spared && !self.may_be_heard(now, uncollected_ms, tracked) {
                return session;
            }
            let again = self.bucket(now);
            session
                .into_iter()
                .for_each(|s| self.move_to_bucket(again, s));
        }
        None
    }

    /// True if the client's server has not reported on the whole timeout, and may still have the
    /// client.
    fn may_be_heard(&self, now: Time, uncollected_ms: u64, tracked: &Tracked) -> bool {
        let reported_by = tracked.due.after(uncollected_ms);
        let leaves_doubt = |(link, report): (&LinkId, &Report)| {
            report.asked_at < reported_by
                && now < after(report.arrived_at, tracked.timeout_ms)
                && now < link.report_deadline(reported_by, tracked.timeout_ms)
        };
        if tracked.is_disputed && tracked.owner.is_none() {
            return self.reports.iter().any(leaves_doubt);
        }
        let Some(Owner::Learner(link, _)) = tracked.owner.or(tracked.heard_by) else {
            return false;
        };
        self.reports.get_key_value(&link).is_some_and(leaves_doubt)
    }

    /// The number of sessions.
    #[must_use]
    pub fn len(&self) -> usize {
        self.sessions.len()
    }

    /// True if there are no sessions.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.sessions.is_empty()
    }

    fn bucket(&self, due: Time) -> Time {
        Time((due.0 / self.step_ms + 1) * self.step_ms)
    }

    fn move_to_bucket(&mut self, expires: Time, session: SessionId) {
        if let Some(tracked) = self.sessions.get_mut(&session) {
            let old = std::mem::replace(&mut tracked.expires, expires);
            self.leave_bucket(old, session);
            self.buckets.entry(expires).or_default().insert(session);
        }
    }

    fn leave_bucket(&mut self, bucket: Time, session: SessionId) {
        if let Some(sessions) = self.buckets.get_mut(&bucket) {
            sessions.remove(&session);
            if sessions.is_empty() {
                self.buckets.remove(&bucket);
            }
        }
    }
}

fn after(now: Time, timeout_ms: i32) -> Time {
    now.after(u64::try_from(timeout_ms).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: SessionId = SessionId(7);
    const HEARD: SessionTimeout = SessionTimeout {
        session: S,
        timeout_ms: i32::MAX,
    };

    fn expire(tracker: &mut SessionTracker, now: Time) -> Vec<SessionId> {
        std::iter::from_fn(|| tracker.next_expired(now, 0)).collect()
    }

    /// The time at which the next session expires.
    fn next(tracker: &SessionTracker) -> Option<Time> {
        tracker.buckets.keys().next().copied()
    }

    #[test]
    fn passwords_are_those_of_every_other_server() {
        let hex = |id: i64| {
            apaches_password(SessionId(id))
                .map(|byte| format!("{byte:02x}"))
                .concat()
        };
        assert_eq!(hex(1), "054cc74a37327db215e702e20c73f005");
        assert_eq!(
            hex(0x0100_0000_0000_0001),
            "054cc74a37327db215e702e20c73f005"
        );
        assert_eq!(
            hex(0x0100_0a5b_3c4d_0000),
            "a926b028827d1d942f082aa79bfe35d3"
        );
    }

    #[test]
    fn a_session_expires_in_the_step_after_its_time_and_never_before() {
        let mut tracker = SessionTracker::new(Time(1), 100, [(S, 250)]);
        assert_eq!(expire(&mut tracker, Time(251)), vec![]);
        assert_eq!(next(&tracker), Some(Time(300)));
        tracker.touch(Time(290), HEARD, Owner::Local);
        assert_eq!(expire(&mut tracker, Time(540)), vec![]);
        assert_eq!(expire(&mut tracker, Time(600)), vec![S]);
        assert_eq!(expire(&mut tracker, Time(9000)), vec![]);
        assert!(tracker.is_alive(S), "nobody has proposed its end");
        tracker.set_closing(S);
        tracker.touch(Time(9000), HEARD, Owner::Local);
        assert_eq!(next(&tracker), None);
    }

    #[test]
    fn a_short_session_of_a_learner_lives_as_long_as_its_client_is_heard() {
        const BEAT_MS: u64 = 200;
        for (timeout_ms, phase) in [(600, 0), (600, 150), (1000, 150), (4000, 150)] {
            let mut tracker = SessionTracker::new(Time(0), 2000, [(S, timeout_ms)]);
            let mut sent_at = 0;
            for now in 0..20_000 {
                // The leader asks with each ping.
                if now % BEAT_MS == phase && now - sent_at >= hearing_ms(2000, timeout_ms as u64) {
                    tracker.touch(Time(now), HEARD, Owner::Local);
                    sent_at = now;
                }
                assert_eq!(
                    expire(&mut tracker, Time(now)),
                    vec![],
                    "{timeout_ms} at {now}"
                );
            }
        }
    }

    #[test]
    fn the_last_handshake_says_how_long_a_session_lives() {
        let mut tracker = SessionTracker::new(Time(0), 100, [(S, 250)]);
        assert!(tracker.revalidate(Time(20), S, 950, Owner::Local));
        assert_eq!(next(&tracker), Some(Time(1000)));
        assert!(tracker.revalidate(Time(30), S, 450, Owner::Local));
        assert_eq!(next(&tracker), Some(Time(500)));
        tracker.touch(Time(60), HEARD, Owner::Local);
        assert_eq!(next(&tracker), Some(Time(600)));
    }

    #[test]
    fn only_the_owner_writes_until_the_client_moves() {
        let mut tracker = SessionTracker::new(Time(0), 100, [(S, 250)]);
        assert_eq!(
            tracker.check(S, Owner::Learner(LinkId::accepted(1), Route::NONE)),
            SessionCheck::Alive
        );
        assert_eq!(tracker.check(S, Owner::Local), SessionCheck::Moved);
        assert!(tracker.revalidate(Time(5), S, 250, Owner::Local));
        assert_eq!(
            tracker.check(S, Owner::Learner(LinkId::accepted(1), Route::NONE)),
            SessionCheck::Moved
        );
        tracker.set_closing(S);
        assert_eq!(tracker.check(S, Owner::Local), SessionCheck::Expired);
    }

    #[test]
    fn ids_carry_the_server_in_their_top_byte() {
        let mut ids = SessionIds::new(ServerId(3), 1_234_567, None);
        let (a, b) = (ids.allocate(), ids.allocate());
        assert_eq!((a.0 >> 56, b.0 - a.0), (3, 1));
    }

    #[test]
    fn a_password_follows_from_the_secret_that_its_id_stands_for() {
        let server =
            |secret: Option<&str>| SessionIds::new(ServerId(1), 5, secret.map(Secret::new));
        let (mut old, mut new) = (server(None), server(Some("ours")));
        let (before, after) = (old.allocate(), new.allocate());
        assert_eq!(new.password(before), old.password(before));
        assert_eq!(old.password(after), None);
        let password = new.password(after);
        assert_eq!(server(Some("ours")).password(after), password);
        assert_ne!(server(Some("another")).password(after), password);
        assert_ne!(Some(apaches_password(after)), password);
    }
}
