//! `zookeeper-node ready` and `alive`: one question to a server's client port, for probes and
//! scripts.
//!
//! Uses nothing else of the server: a probe runs every few seconds, and must start and end at once.

use std::io::{self, ErrorKind};
use std::time::Duration;

use node_client::blocking::four_letter_word;
use zoo::answers::{READ_ONLY, Srvr};
use zoo::site::HomeContact;

/// Maximum duration of a probe. Orchestrators wait longer, so that they show the probe's message.
pub const TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum length of an answer.
const ANSWER_BYTES: usize = 64 * 1024;

/// Question of a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// Does it serve clients? It does if it leads, follows, observes or runs standalone, and was
    /// not told to stop. A voter must also have its vote, because a rolling restart takes the next
    /// one down then. An observer must not lag. At a site, reads are enough.
    Ready,
    /// Does it answer at all? It need not have a leader.
    Alive,
}

/// Asks the server at `address`, a `HOST:PORT`. Returns its mode, or `alive`. The error is one
/// line.
pub fn ask(question: Question, address: &str, timeout: Duration) -> Result<String, String> {
    let word = match question {
        Question::Ready => "srvr",
        Question::Alive => "ruok",
    };
    let text = four_letter_word(address, word, timeout, ANSWER_BYTES)
        .map_err(|error| format!("no answer from {address}: {}", in_words(&error, timeout)))?;
    match question {
        Question::Ready => readiness(&text).map_err(|why| format!("{address} {why}")),
        // A server that refuses to execute the word has answered, too.
        Question::Alive if text == "imok" || text.starts_with("ruok is not executed") => {
            Ok("alive".to_owned())
        }
        Question::Alive => Err(format!(
            "{address} answers {:?}, which is no ZooKeeper server's answer to ruok",
            first_line(&text)
        )),
    }
}

/// The mode in an answer to `srvr`, or why the server is not ready.
pub(crate) fn readiness(srvr: &str) -> Result<String, String> {
    match Srvr(srvr).mode() {
        _ if Srvr(srvr).is_shutting_down() => Err("is shutting down".into()),
        Some(_) if Srvr(srvr).lacks_vote() => Err("serves, but may not vote yet".into()),
        Some(_) if Srvr(srvr).is_lagging() => Err("serves, but lags far behind its leader".into()),
        Some(mode) => Ok(mode.word().to_owned()),
        // Without its link, no member of a site can do more, and a Service must still lead to them.
        None if Srvr(srvr).is_read_only() && HomeContact::find(srvr).is_some() => {
            Ok(READ_ONLY.into())
        }
        None => Err(format!("does not serve: {}", in_one_line(srvr))),
    }
}

fn in_words(error: &io::Error, timeout: Duration) -> String {
    match error.kind() {
        // A read that times out says "would block".
        ErrorKind::TimedOut | ErrorKind::WouldBlock => format!("nothing within {timeout:?}"),
        _ => error.to_string(),
    }
}

/// Joins the reason why a server does not serve with the state of its disk, if that is reported.
fn in_one_line(text: &str) -> String {
    match text.trim() {
        "" => first_line(text).to_owned(),
        text => text.lines().take(2).collect::<Vec<_>>().join("; "),
    }
}

fn first_line(text: &str) -> &str {
    match text.lines().next() {
        Some(line) if !line.trim().is_empty() => line,
        _ => "the answer is empty",
    }
}
