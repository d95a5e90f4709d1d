//! Keeps track of the clients that were heard lately. Learners tell their leader, which ends the
//! sessions of the others.

use super::Member;
use super::connections::Client;
use crate::member::session::{Owner, hearing_ms};
use crate::peer::effect::LinkId;
use crate::proto::data::SessionTimeout;
use crate::proto::quorum::Route;
use crate::zxid::{SessionId, Time};

impl Member {
    /// How often it must be told which clients were active, in ms.
    pub(crate) fn hearing_ms(&self) -> u64 {
        let shortest_ms = self.settings.min_session_timeout_ms.max(0).unsigned_abs();
        hearing_ms(self.settings.tick_ms, shortest_ms.into())
    }

    /// Notes that these clients were heard, by this server or by one of its learners.
    pub(super) fn touched(&mut self, now: Time, sessions: &[SessionTimeout], by: Owner) {
        let now = self.session_time(now);
        let sessions = sessions
            .iter()
            .filter(|heard| !self.local.touch(now, **heard));
        if let Some(leading) = self.service.leading() {
            sessions.for_each(|heard| leading.sessions.touch(now, *heard, by));
        } else {
            self.touched
                .extend(sessions.map(|heard| (heard.session, (now, heard.timeout_ms))));
        }
    }

    /// Tells a new leader which clients have stayed here. Otherwise it would learn that only from
    /// their next pings, and would not wait for them if this server fell silent before then.
    pub(super) fn touch_connected(&mut self, now: Time) {
        let established = self.connections.all_established();
        let clients = established.filter_map(|(_, id)| self.connections.client(id));
        let sessions = Vec::from_iter(clients.map(Client::wanted));
        self.touched(now, &sessions, Owner::Local);
    }

    /// On the leader: a learner has reported which clients it has heard.
    pub(super) fn learner_touched(&mut self, now: Time, link: LinkId, sessions: &[SessionTimeout]) {
        let session_time = self.session_time(now);
        let asked_at = self.session_time(self.peer.asked_at(link));
        if let Some(leading) = self.service.leading() {
            leading.sessions.reported(session_time, link, asked_at);
        }
        if !mutant!(UntouchedSessions) {
            self.touched(now, sessions, Owner::Learner(link, Route::NONE));
        }
    }

    /// The sessions that were active since the last call, each with what is left of its timeout:
    /// the leader may have been out of reach for long. One of Apache's leaders gets the whole
    /// timeout. It would take a shorter one even if another server has heard the client since.
    pub(super) fn take_touched(&mut self, now: Time) -> Vec<SessionTimeout> {
        let now = self.session_time(now);
        let is_exact = self.service.period().records_moves;
        let left = |(session, (at, timeout_ms)): (SessionId, (Time, i32))| {
            let age_ms = if is_exact {
                now.0.saturating_sub(at.0)
            } else {
                0
            };
            let timeout_ms = timeout_ms.saturating_sub(i32::try_from(age_ms).unwrap_or(i32::MAX));
            (timeout_ms > 0).then_some(SessionTimeout {
                session,
                timeout_ms,
            })
        };
        let touched = std::mem::take(&mut self.touched);
        touched.into_iter().filter_map(left).collect()
    }
}
