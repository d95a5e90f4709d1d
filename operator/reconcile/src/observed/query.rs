//! Queries the members with four-letter words: state, last zxid and membership.

use std::pin::pin;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::select_ok;
use tokio::time::timeout;
use zoo::answers::{CLIENT_TLS, Conf, Mode, QUORUM_TLS, SHORT_CONF, Srvr};
use zoo::site::{HomeContact, Visit};
use zoo::usage::Usage;

use super::standby::Position;
use crate::contact::{Contact, close, endpoint};
use crate::observed::certificates::Loaded;
use crate::observed::{Answer, Load, State};
use operator_model::membership::{Address, Membership, Server, ServerId};

/// A member's answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// Its server id; `None` if it did not report one.
    pub id: Option<ServerId>,
    /// Its state.
    pub answer: Answer,
    /// The membership that it has. An observer may leave out the other observers.
    pub membership: Option<Membership>,
    /// The certificates that it uses, for each kind of connections that has TLS.
    pub certificates: Vec<Loaded>,
}

impl Report {
    /// True if this is the answer of member `id` of the ensemble whose members have these
    /// addresses. By now its address may lead to another process, of this ensemble or of another.
    /// Any server in the membership shows which ensemble it is: one that joins a single voter does
    /// not list itself.
    pub fn is_of(&self, id: ServerId, address_of: impl Fn(ServerId) -> Option<Address>) -> bool {
        let is_ours = |(id, server): (&ServerId, &Server)| {
            address_of(*id).is_some_and(|ours| ours.is_same_place(&server.address))
        };
        let membership = self.membership.as_ref();
        self.id.is_none_or(|said| said == id)
            && membership.is_none_or(|it| it.servers.iter().any(is_ours))
    }
}

/// Queries one member. `None` if it does not answer in time and in full.
pub async fn ask(contact: &Contact) -> Option<Report> {
    let srvr = four_letter_word(contact, "srvr").await?;
    let (state, zxid) = parse_srvr(&srvr)?;
    // If each observer listed all the others, a pass would grow with the square of their number.
    // Apache's servers may cut their answer short if more than the word arrives.
    let is_observer = matches!(state, State::Observer | State::Unconfirmed);
    let word = match is_observer && Srvr(&srvr).release().is_some() {
        true => SHORT_CONF,
        false => "conf",
    };
    let conf = four_letter_word(contact, word).await;
    // A read-only member answers `conf`, but its membership may be outdated.
    let current = conf.as_deref().filter(|_| state != State::NotServing);
    let membership = current.and_then(membership_in);
    // A single voter confirms its membership by itself. Once it has proposed another, it may need
    // servers that are not in it, and those must not be stopped or deleted.
    let proposes = state == State::Leader
        && conf
            .as_deref()
            .is_some_and(|conf| Conf(conf).has_proposal());
    let settled = membership
        .as_ref()
        .filter(|it| !proposes || it.voters().count() > 1);
    let config_version = settled.map(|membership| membership.version);
    Some(Report {
        id: conf.as_deref().and_then(id_in),
        answer: Answer {
            state,
            zxid,
            epoch: Srvr(&srvr).epoch(),
            config_version,
            proposes,
            disk_blocked: Srvr(&srvr).is_disk_blocked(),
            ensemble: Srvr(&srvr).ensemble(),
            has_lost_writes: Srvr(&srvr).has_lost_writes(),
            loss: Srvr(&srvr).loss(),
            load: load_in(&srvr),
            usage: Usage::parse(&srvr),
            slow_write: Srvr(&srvr).slow_write(),
            version: version_in(&srvr).map(str::to_owned),
            standby: position_in(&srvr),
            home: HomeContact::find(&srvr),
            visits: Visit::all_in(&srvr),
            household: zoo::home::Household::find(&srvr),
            holds_writes: Srvr(&srvr).holds_writes(),
            is_apache: Srvr(&srvr).release().is_none(),
            is_below_floor: Srvr(&srvr).is_below_floor(),
            is_shutting_down: Srvr(&srvr).is_shutting_down(),
        },
        membership,
        certificates: conf.as_deref().map(certificates_in).unwrap_or_default(),
    })
}

/// The id of any server, and its `/zookeeper/config`. This takes a session, but no four-letter
/// word.
pub async fn read_config(contact: &Contact) -> Result<(ServerId, String), node_client::Error> {
    let builder = node_client::Client::builder()
        .single_connection()
        .connect_timeout(CONNECT_TIMEOUT);
    let client = builder.connect_to(vec![endpoint(contact)]).await?;
    let [id, ..] = client.ticket().id.0.to_be_bytes();
    let config = client.config().await;
    close(client).await;
    Ok((
        ServerId(id.into()),
        String::from_utf8_lossy(&config?.0).into_owned(),
    ))
}

/// Sends a four-letter word, and sends it once more if the answer takes long. A lost packet says
/// nothing about the member, but the system only retransmits it after a second. The first answer
/// still counts if it arrives.
pub async fn four_letter_word(contact: &Contact, word: &str) -> Option<String> {
    let member = endpoint(contact);
    let exchange = || member.four_letter_word(word, ANSWER_MAX);
    let mut first = pin!(exchange());
    let answer = match timeout(ASK_AGAIN_AFTER, &mut first).await {
        Ok(answer) => answer.ok()?,
        Err(_) => {
            let either = select_ok([first.boxed(), exchange().boxed()]);
            let left = ANSWER_TIMEOUT - ASK_AGAIN_AFTER;
            timeout(left, either).await.ok()?.ok()?.0
        }
    };
    (!answer.is_empty()).then_some(answer)
}

/// Mode and zxid of an answer to `srvr`. A member only counts as not serving if it says so
/// explicitly.
fn parse_srvr(answer: &str) -> Option<(State, u64)> {
    let srvr = Srvr(answer);
    if srvr.is_not_serving() {
        return Some((State::NotServing, 0));
    }
    if srvr.is_cut_short() && !srvr.is_below_floor() {
        return None;
    }
    let state = match srvr.mode()? {
        Mode::Leader => State::Leader,
        Mode::Follower | Mode::Observer if srvr.is_unconfirmed() => State::Unconfirmed,
        Mode::Follower => State::Follower,
        Mode::Observer => State::Observer,
        Mode::Standalone => return None,
    };
    Some((state, srvr.zxid()?))
}

/// Our servers name their own version after that of the protocol.
fn version_in(srvr: &str) -> Option<&str> {
    let apaches = || {
        srvr.strip_prefix("Zookeeper version: ")?
            .split_once(['-', ',', '\n'])
    };
    Srvr(srvr).release().or_else(|| Some(apaches()?.0))
}

fn position_in(srvr: &str) -> Option<Position> {
    // A line that was cut short would show a lower zxid.
    let whole_lines = Srvr(srvr.rsplit_once('\n')?.0);
    Some(Position {
        zxid: whole_lines.standby_at()?,
        is_confirmed: !whole_lines.is_unconfirmed(),
    })
}

fn load_in(srvr: &str) -> Option<Load> {
    let number = |label: &str| {
        let rest = srvr.lines().find_map(|line| line.strip_prefix(label))?;
        rest.trim().parse().ok()
    };
    Some(Load {
        connections: match Usage::parse(srvr) {
            Some(usage) => usage.sessions.unwrap_or(0),
            None => number("Connections:")?,
        },
        znodes: number("Node count:")?,
    })
}

fn certificates_in(answer: &str) -> Vec<Loaded> {
    let loaded = |family| {
        let found = Conf(answer).certificates(family)?;
        Some(Loaded {
            own: found.own.to_owned(),
            trusted: found.trusted.into_iter().map(str::to_owned).collect(),
        })
    };
    [QUORUM_TLS, CLIENT_TLS]
        .into_iter()
        .filter_map(loaded)
        .collect()
}

fn id_in(answer: &str) -> Option<ServerId> {
    Conf(answer).server_id().map(ServerId)
}

fn membership_in(answer: &str) -> Option<Membership> {
    Membership::parse(Conf(answer).membership()?).ok()
}

const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
const ANSWER_TIMEOUT: Duration = Duration::from_millis(800);
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(300);
const ANSWER_MAX: usize = 256 * 1024;

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[test]
    fn reads_the_answers_of_apache() {
        let srvr = "Zookeeper version: 3.9.5\nLatency min/avg/max: 0/0.0/0\nZxid: 0x100000002\nMode: leader\n";
        assert_eq!(parse_srvr(srvr), Some((State::Leader, 0x1_0000_0002)));
        let idle = "This ZooKeeper instance is not currently serving requests\n";
        assert_eq!(parse_srvr(idle), Some((State::NotServing, 0)));
        let conf =
            "clientPort=2181\nserverId=1\nmembership: \nserver.1=h:1:2:participant\nversion=1a";
        assert_eq!(membership_in(conf).unwrap().version, 0x1a);
        assert_eq!(id_in(conf), Some(ServerId(1)));
    }

    #[test]
    fn the_version_is_that_of_the_program() {
        let ours = format!("Zookeeper version: {}\n", node::status::VERSION);
        assert_eq!(version_in(&ours), Some(env!("CARGO_PKG_VERSION")));
        for (release, is_refused) in [
            ("0.1.0", true),
            ("0.5.0", true),
            ("0.6.0", false),
            ("0.10.0", false),
            ("1.0.0", false),
        ] {
            let answer = ours.replace(env!("CARGO_PKG_VERSION"), release);
            assert_eq!(Srvr(&answer).is_below_floor(), is_refused, "{release}");
        }
        assert_eq!(
            version_in("Zookeeper version: 3.9.5-293c895a, built on\n"),
            Some("3.9.5")
        );
    }

    #[tokio::test]
    async fn who_does_not_answer_the_first_time_is_asked_again() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let contact = Contact::plain(&listener.local_addr().unwrap().to_string());
        let member = async {
            // Nothing comes back on the first connection, as if a packet had been lost.
            let _lost = listener.accept().await.unwrap();
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.read_exact(&mut [0; 5]).await.unwrap();
            stream.write_all(b"imok").await.unwrap();
            drop(stream);
            std::future::pending::<()>().await
        };
        tokio::select! {
            answer = four_letter_word(&contact, "ruok") => assert_eq!(answer.as_deref(), Some("imok")),
            () = member => {}
        }
    }

    #[test]
    fn an_answer_that_was_cut_short_says_nothing_wrong() {
        let srvr = "Zookeeper version: 3.9.5\nZxid: 0x100000002\nMode: follower\nNode count: 5\n";
        for end in 0..srvr.len() {
            let report = parse_srvr(&srvr[..end]);
            assert!(
                report.is_none_or(|report| report == (State::Follower, 0x1_0000_0002)),
                "{:?} says {report:?}",
                &srvr[..end]
            );
        }
        // A membership that was never reconfigured has version 0, which must not be confused with a
        // missing version.
        let conf = "serverId=1\nmembership: \nserver.1=h:1:2:participant\nserver.2=i:1:2:participant\nversion=0";
        for end in 0..conf.len() {
            assert_eq!(membership_in(&conf[..end]), None, "{:?}", &conf[..end]);
        }
    }
}
