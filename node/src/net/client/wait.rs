//! Decides what a connection's task waits for. It touches no socket and reads no clock.

use node_core::limits::SOCKET_READ_BYTES;

use super::frame::{Frame, LENGTH_BYTES};

/// A connection whose task has processed and sent all that it can.
#[derive(Clone, Copy, Debug)]
pub(super) struct Facts<'a> {
    pub(super) state: State,
    pub(super) pause: Pause,
    pub(super) output: Output,
    /// The bytes that are read and not processed.
    pub(super) input: &'a [u8],
    pub(super) frame_max: usize,
    pub(super) has_left: bool,
    pub(super) must_leave: bool,
    /// True if the output was already [`Output::Closing`] at the last decision.
    pub(super) was_closing: bool,
    /// True if the pause between two looks for pings is over.
    pub(super) is_look_due: bool,
}

/// The events to wait for. A change of the outbox always counts, and so does the end of the
/// [`Pause`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Wait {
    pub(super) writable: bool,
    pub(super) readable: bool,
    pub(super) pings: Pings,
    pub(super) timeout: Timeout,
    /// True if nothing is left to do should the client leave.
    pub(super) ends_with_client: bool,
}

impl Facts<'_> {
    /// `None` if the connection is idle: it waits only for the client or for the outbox, and no
    /// time limit runs.
    #[inline]
    pub(super) fn wait(&self) -> Option<Wait> {
        let timeout = match self.output {
            // A client that sends nothing more may be gone, so answers that are still to come have
            // a limited time.
            Output::Done | Output::Owed if self.has_left => Timeout::NewLinger,
            Output::Closing if self.was_closing => Timeout::Linger,
            Output::Closing => Timeout::NewLinger,
            _ if self.state == State::New || self.must_leave => Timeout::Admission,
            _ => Timeout::None,
        };
        let writable = matches!(self.output, Output::Blocked | Output::Closing);
        let wants_input = matches!(self.pause, Pause::Input | Pause::Lookahead);
        if wants_input && !writable && timeout == Timeout::None {
            return None;
        }
        let has_all = self.pause == Pause::Input && self.output == Output::Done;
        let is_last = self.has_left && self.output == Output::Owed;
        let (readable, pings) = match writable || is_last || self.pause.is_for_driver() {
            true => self.while_client_waits(),
            false => (self.pause == Pause::Input, Pings::WithRequests),
        };
        // A client that leaves during the handshake also gives up the requests behind it.
        let ends_with_client = has_all || self.state == State::Connecting;
        Some(Wait {
            writable,
            readable,
            pings,
            timeout,
            ends_with_client,
        })
    }

    /// Decides if the socket is read although the client waits for answers or has yet to read them:
    /// it may still send pings.
    fn while_client_waits(&self) -> (bool, Pings) {
        let pings = match self.is_look_due {
            true => Pings::Due,
            false => Pings::Later,
        };
        match self.input.len() {
            _ if self.state == State::Ended || self.has_left => (false, pings),
            // A request that has begun to arrive is read to its end. Many clients read nothing
            // while they write one: such a client and this server would wait for each other.
            has if has < self.requests_end() => (true, pings),
            ..SOCKET_READ_BYTES => (self.is_look_due || self.state == State::Connecting, pings),
            _ if self.is_look_due => (false, Pings::Unread),
            _ => (false, pings),
        }
    }

    /// Where the last request ends that has begun to arrive, as far as input is read ahead.
    fn requests_end(&self) -> usize {
        let mut end = 0;
        while end < SOCKET_READ_BYTES && end < self.input.len() {
            let len = Frame(&self.input[end..]).announced_len().unwrap_or(0);
            end += LENGTH_BYTES + len.min(self.frame_max);
        }
        end
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// Nothing has arrived yet.
    New,
    /// The handshake waits for its answer.
    Connecting,
    /// The connection has a session.
    Open,
    /// Nothing more is read.
    Ended,
}

/// Reason why no more requests are processed for now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pause {
    /// More bytes are needed.
    Input,
    /// The next request waits for the driver's answer, or for the server to have a leader.
    Outbox,
    /// The next request waits for the driver's answer, too, unless a write arrives that it would
    /// hold back.
    Lookahead,
    /// The next request is a write, and too much is waiting for commits already.
    Room,
    /// Queued answers must be sent first: a client that does not read gets no more answers.
    Sending,
    /// The server must hear its leader first or, if it leads, its followers.
    Freshness,
}

impl Pause {
    /// True if a request has arrived, and waits for the driver.
    pub(super) fn is_for_driver(self) -> bool {
        matches!(self, Self::Outbox | Self::Lookahead | Self::Room)
    }
}

/// The state of a connection's answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Output {
    /// All are sent.
    Done,
    /// All are sent, but a write has yet to be answered.
    Owed,
    /// The socket takes no more.
    Blocked,
    /// The same, and the connection closes as soon as everything is sent.
    Closing,
}

/// The way to notice pings. While a client waits, they are only looked for now and then.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pings {
    /// The client does not wait, so no pause follows a read.
    WithRequests,
    /// The pause is over. A read begins the next one.
    Due,
    /// Wake up at the end of the pause.
    Later,
    /// The input is full. Count the socket's unread bytes instead, and begin the next pause.
    Unread,
}

/// The time limit that runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Timeout {
    None,
    /// For the handshake, or for a connection above the limits.
    Admission,
    /// For the last answers.
    Linger,
    /// The same, from now on.
    NewLinger,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The differences from an idle connection, and what is waited for.
    const TABLE: &str = "
        open                        | idle
        half                        | idle
        new                         | read ends Admission
        reserved                    | read ends Admission
        owed                        | idle
        stale due                   |
        connecting driver           | read ends Later
        driver owed                 | Later
        driver owed due             | read Due
        driver owed half            | read Later
        lookahead owed              | idle
        lookahead left              | Later NewLinger
        room                        | Later
        room full                   | Later
        room full due               | Unread
        room long due               | read Due
        blocked                     | write Later
        blocked half                | write read Later
        blocked full due            | write Unread
        blocked reserved            | write Later Admission
        left                        | read ends NewLinger
        left owed half due          | Due NewLinger
        left stale reserved         | NewLinger
        left blocked full due       | write Due
        closing due                 | write read Due NewLinger
        closing again left reserved | write Later Linger
        closing again ended due     | write Due Linger";

    fn facts(words: &str) -> Facts<'static> {
        let mut it = Facts {
            state: State::Open,
            pause: Pause::Input,
            output: Output::Done,
            input: &[],
            frame_max: 1 << 20,
            has_left: false,
            must_leave: false,
            was_closing: false,
            is_look_due: false,
        };
        for word in words.split_whitespace() {
            match word {
                "open" => {}
                "new" => it.state = State::New,
                "connecting" => it.state = State::Connecting,
                "ended" => it.state = State::Ended,
                "driver" => it.pause = Pause::Outbox,
                "lookahead" => it.pause = Pause::Lookahead,
                "room" => it.pause = Pause::Room,
                "stale" => it.pause = Pause::Freshness,
                "owed" => it.output = Output::Owed,
                "blocked" => it.output = Output::Blocked,
                "closing" => it.output = Output::Closing,
                "again" => it.was_closing = true,
                "half" => it.input = &[0, 0, 0, 8, 1],
                "full" => it.input = &[0; SOCKET_READ_BYTES],
                "long" => it.input = &[1; SOCKET_READ_BYTES],
                "left" => it.has_left = true,
                "reserved" => it.must_leave = true,
                "due" => it.is_look_due = true,
                other => panic!("{other} is no fact"),
            }
        }
        it
    }

    fn words(wait: Wait) -> String {
        let all = [
            wait.writable.then(|| "write".into()),
            wait.readable.then(|| "read".into()),
            wait.ends_with_client.then(|| "ends".into()),
            (wait.pings != Pings::WithRequests).then(|| format!("{:?}", wait.pings)),
            (wait.timeout != Timeout::None).then(|| format!("{:?}", wait.timeout)),
        ];
        Vec::from_iter(all.into_iter().flatten()).join(" ")
    }

    #[test]
    fn a_task_waits_for_what_the_table_says() {
        for row in TABLE.trim().lines() {
            let (given, expected) = row.split_once('|').unwrap();
            let found = facts(given).wait().map_or("idle".into(), words);
            assert_eq!(found, expected.trim(), "{row}");
        }
    }
}
