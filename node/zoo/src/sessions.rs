//! The lines of a server's journal of sessions, and what those of all servers tell about one
//! session (docs/guide/sessions.md). No I/O.

use std::fmt;

/// Follows a list of paths that is not complete.
pub const CUT: &str = "\t…";

/// What a server has seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Event {
    /// The server has started. It has no session.
    Started,
    /// The server has another role or leader. It has no session.
    Role,
    /// Lines are missing here, because the disk was too slow. It has no session.
    Overflow,
    /// A client has got or resumed its session here.
    Connected,
    /// It has given its first name.
    Login,
    /// It is connected now. This line is not stored.
    Present,
    /// Its connection has ended from the client's side.
    Broke,
    /// The server has ended its connection.
    Dropped,
    /// The client has closed its session.
    Closed,
    /// The leader has ended the session.
    Expired,
}

impl Event {
    const WORDS: [(Self, &str); 10] = [
        (Self::Started, "started"),
        (Self::Role, "role"),
        (Self::Overflow, "overflow"),
        (Self::Connected, "connected"),
        (Self::Login, "login"),
        (Self::Present, "present"),
        (Self::Broke, "broke"),
        (Self::Dropped, "dropped"),
        (Self::Closed, "closed"),
        (Self::Expired, "expired"),
    ];

    /// Its word in a line.
    #[must_use]
    pub fn word(self) -> &'static str {
        Self::WORDS[self as usize].1
    }
}

/// One line: its fields, with tabs between them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Line<'a> {
    /// Milliseconds since 1970. For a transaction, by the leader's clock.
    pub time_ms: i64,
    /// What has happened.
    pub event: Event,
    /// The session, or 0.
    pub session: u64,
    /// Its timeout, if the server knows the connection.
    pub timeout_ms: u32,
    /// How long the client had been silent, while this server could hear it.
    pub silent_ms: u32,
    /// True if only this server knows the session, so that no transaction ends it.
    pub is_local: bool,
    /// The client's address, if the server knows it.
    pub address: &'a str,
    /// The name that it has logged in with.
    pub user: &'a str,
    /// The paths of the nodes that have gone with it, each behind a tab; or the words of a role.
    pub rest: &'a str,
}

impl<'a> Line<'a> {
    /// A line with nothing but these.
    #[must_use]
    pub fn new(time_ms: i64, event: Event, session: u64) -> Self {
        Self {
            time_ms,
            event,
            session,
            timeout_ms: 0,
            silent_ms: 0,
            is_local: false,
            address: "",
            user: "",
            rest: "",
        }
    }

    /// `None` for a line that a crash has cut off, or that only a later release knows.
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Self> {
        let mut fields = text.splitn(9, '\t');
        let (time_ms, word) = (fields.next()?.parse().ok()?, fields.next()?);
        Some(Self {
            time_ms,
            event: Event::WORDS.iter().find(|it| it.1 == word)?.0,
            session: u64::from_str_radix(fields.next()?, 16).ok()?,
            timeout_ms: fields.next()?.parse().ok()?,
            silent_ms: fields.next()?.parse().ok()?,
            is_local: fields.next()? == "1",
            address: fields.next()?,
            user: fields.next()?,
            rest: fields.next()?,
        })
    }

    /// True if more nodes have gone than `rest` names, or with longer paths.
    #[must_use]
    pub fn is_cut(&self) -> bool {
        self.rest.ends_with(CUT)
    }

    /// The paths in `rest`. No path has a tab.
    pub fn paths(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.rest.split('\t').filter(|it| it.starts_with('/'))
    }
}

impl fmt::Display for Line<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A client chooses its name, and must not forge a field or a line with it.
        let user = self.user.replace(char::is_control, "\u{fffd}");
        writeln!(
            f,
            "{}\t{}\t{:x}\t{}\t{}\t{}\t{}\t{user}\t{}",
            self.time_ms,
            self.event.word(),
            self.session,
            self.timeout_ms,
            self.silent_ms,
            u8::from(self.is_local),
            self.address,
            self.rest
        )
    }
}

/// Why a session has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// Its client has closed it.
    Closed,
    /// Its connection stayed open, and nothing came.
    Silent,
    /// Its connection broke, and the client did not come back in time.
    Disconnected,
    /// Its server ended, hung or let it go, and the client found no other in time.
    ServerAway,
    /// It has ended, and the lines that would tell why are missing.
    Unknown,
}

impl Cause {
    /// All of them.
    pub const ALL: [Self; 5] = [
        Self::Closed,
        Self::Silent,
        Self::Disconnected,
        Self::ServerAway,
        Self::Unknown,
    ];

    /// Its word in metrics, flags and JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        ["closed", "silent", "disconnected", "server-away", "unknown"][self as usize]
    }

    /// The cause of an expiry, by the last line of the server that had the client.
    #[must_use]
    pub fn after(last: &Line<'_>) -> Self {
        // A client pings after a third of its timeout.
        let was_silent = last.timeout_ms > 0 && last.silent_ms >= last.timeout_ms / 3 * 2;
        match last.event {
            Event::Broke | Event::Dropped | Event::Expired if was_silent => Self::Silent,
            Event::Broke => Self::Disconnected,
            Event::Dropped | Event::Expired => Self::ServerAway,
            _ => Self::Unknown,
        }
    }
}

/// The time and the cause of a session's end; `None` while it may be alive. `lines` are those of
/// all servers about it, by time. `restarted_ms` tells when the server of one has started again,
/// if it has.
pub fn end_of(
    lines: &[Line<'_>],
    now_ms: i64,
    restarted_ms: impl Fn(usize) -> Option<i64>,
) -> Option<(i64, Cause)> {
    let first = |event| lines.iter().find(|it| it.event == event);
    if let Some(closed) = first(Event::Closed) {
        return Some((closed.time_ms, Cause::Closed));
    }
    // A server may notice late that an earlier connection has ended.
    let connected = lines.iter().rposition(|it| it.event == Event::Connected);
    let address = connected.map(|at| lines[at].address);
    let is_last_connection = |it: &&Line<'_>| {
        it.event > Event::Present
            && !it.address.is_empty()
            && address.is_none_or(|last| last == it.address)
    };
    let left = lines.iter().find(is_last_connection);
    let cause = match (left, connected) {
        (Some(left), _) => Cause::after(left),
        (None, Some(at)) if restarted_ms(at).is_some() => Cause::ServerAway,
        (None, _) => Cause::Unknown,
    };
    if let Some(expired) = first(Event::Expired) {
        return Some((expired.time_ms, cause));
    }
    let Some(left) = left else {
        // A local session goes with its server. One that was upgraded would have expired by now.
        // A crash takes the last lines with it, and only those could tell of a close just before.
        let at = connected.filter(|at| lines[*at].is_local)?;
        let timeout_ms = i64::from(lines[at].timeout_ms);
        let ended_ms = restarted_ms(at).filter(|it| it + timeout_ms <= now_ms);
        return ended_ms.map(|it| (it, Cause::Unknown));
    };
    let left = Some(left).filter(|it| it.is_local)?;
    let due_ms = left.time_ms + i64::from(left.timeout_ms.saturating_sub(left.silent_ms));
    (due_ms <= now_ms).then_some((due_ms, cause))
}

#[cfg(test)]
mod tests {
    use super::Event::{Broke, Closed, Connected, Dropped, Expired};
    use super::*;

    #[test]
    fn a_name_forges_no_line() {
        let forger = Line {
            user: "x\n1\tclosed\t7",
            rest: "\t/a b\t/c",
            ..Line::new(5, Expired, 0xab)
        };
        let text = forger.to_string();
        assert_eq!(text.lines().count(), 1);
        let read = Line::parse(text.trim_end_matches('\n')).unwrap();
        assert_eq!(Vec::from_iter(read.paths()), ["/a b", "/c"]);
        assert_eq!((read.session, read.event), (0xab, Expired));
    }

    #[test]
    fn a_local_session_ends_with_its_crashed_server_or_was_closed_just_before() {
        let lines = [Line {
            is_local: true,
            timeout_ms: 9000,
            ..Line::new(0, Connected, 1)
        }];
        assert_eq!(end_of(&lines, 20_000, |_| None), None);
        let end = end_of(&lines, 20_000, |_| Some(500));
        assert_eq!(end, Some((500, Cause::Unknown)));
    }

    #[test]
    fn the_last_connection_tells_the_cause() {
        let cause = |seen: &[(Event, &'static str, u32)], has_restarted| {
            let line = |&(event, address, silent_ms)| Line {
                address,
                silent_ms,
                timeout_ms: 9000,
                ..Line::new(0, event, 1)
            };
            let lines = Vec::from_iter(seen.iter().map(line));
            end_of(&lines, 1_000_000, |_| bool::then_some(has_restarted, 1)).map(|it| it.1.name())
        };
        let (begin, end) = ((Connected, "a", 0), (Expired, "", 0));
        assert_eq!(cause(&[begin, (Broke, "a", 0)], false), None);
        assert_eq!(cause(&[begin, (Closed, "", 0)], false), Some("closed"));
        assert_eq!(cause(&[begin, end], false), Some("unknown"));
        assert_eq!(cause(&[begin, end], true), Some("server-away"));
        for (left, expected) in [
            ((Expired, "a", 9000), "silent"),
            ((Broke, "a", 100), "disconnected"),
            ((Dropped, "a", 100), "server-away"),
        ] {
            assert_eq!(cause(&[begin, left, end], true), Some(expected));
        }
        let moved = [
            begin,
            (Connected, "b", 0),
            (Dropped, "a", 9000),
            (Broke, "b", 0),
            end,
        ];
        assert_eq!(cause(&moved, false), Some("disconnected"));
    }
}
