//! Finds the settings of a running server, even if it answers no four-letter word. It changes no
//! node.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use node_wire::zxid::Zxid;
use sasl::{Initiator, Password};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use crate::OpCode;
use crate::client::Client;
use crate::endpoint::{Endpoint, Socket};
use crate::error::Error;
use crate::frames::{Ticket, Xids, split_reply, take_frame, write_encoded};
use crate::state::End;

/// The lines of `conf` and `mntr`, as far as the server allows these words, and what was measured:
///
/// | key | value |
/// |---|---|
/// | `minSessionTimeout`, `maxSessionTimeout` | the timeouts that it grants |
/// | `jute.maxbuffer` | its largest request, rounded up to a whole MiB between 1 and 64 |
/// | `sasl` | `true` if clients can log in with SASL |
///
/// The server logs a warning for each request that is too large, at most seven.
pub async fn settings(server: &Endpoint) -> io::Result<BTreeMap<String, String>> {
    let mut found = BTreeMap::new();
    for (word, separator) in [("conf", '='), ("mntr", '\t')] {
        let answer = timeout(TIME_LIMIT, server.four_letter_word(word, MIB)).await??;
        let pairs = answer.lines().filter_map(|it| it.split_once(separator));
        found.extend(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())));
    }
    for (key, asked) in [
        ("minSessionTimeout", Duration::from_millis(1)),
        ("maxSessionTimeout", Duration::MAX),
    ] {
        let (mut session, granted) = Session::open(server, asked).await?;
        session.call(OpCode::CloseSession, &[]).await?;
        found.insert(key.into(), granted.as_millis().to_string());
    }
    // Without SASL, an empty token is answered with none. Kerberos ends the connection.
    let challenge = call_once(server, OpCode::Sasl, &0_i32.to_be_bytes()).await?;
    let has_sasl = challenge.is_none_or(|it| *it != (-1_i32).to_be_bytes());
    found.insert("sasl".into(), has_sasl.to_string());
    let largest = largest_request(server).await?;
    found.insert("jute.maxbuffer".into(), largest.to_string());
    Ok(found)
}

/// True if the server accepts this user and password with DIGEST-MD5.
pub async fn logs_in(server: &Endpoint, user: &str, password: &str) -> Result<bool, Error> {
    let login = Initiator::Digest(user.into(), Password(password.into()));
    let builder = Client::builder().single_connection().sasl(login);
    match builder.connect_to(vec![server.clone()]).await {
        Ok(client) => client.close().await.map(|()| true),
        Err(Error::Ended(End::Denied(_))) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Searches with padded pings, which cost a server one buffer each. It hangs up as soon as it has
/// read a length that is too large.
async fn largest_request(server: &Endpoint) -> io::Result<usize> {
    let (mut low, mut high, mut next) = (1, MIB_MAX, 1);
    while low < high {
        let padding = vec![0; next * MIB + 1 - HEADER_BYTES];
        match call_once(server, OpCode::Ping, &padding).await? {
            Some(_) => low = next + 1,
            None => high = next,
        }
        next = low.midpoint(high);
    }
    Ok(low * MIB)
}

/// Sends a request in a session of its own. If the server hangs up, that is left to expire.
async fn call_once(server: &Endpoint, op: OpCode, body: &[u8]) -> io::Result<Option<Bytes>> {
    let (mut session, _) = Session::open(server, TIME_LIMIT * 2).await?;
    let reply = session.call(op, body).await?;
    if reply.is_some() {
        session.call(OpCode::CloseSession, &[]).await?;
    }
    Ok(reply)
}

struct Session {
    socket: Box<dyn Socket>,
    xids: Xids,
}

impl Session {
    async fn open(server: &Endpoint, asked: Duration) -> io::Result<(Self, Duration)> {
        let mut session = Self {
            socket: timeout(TIME_LIMIT, server.connect(0)).await??,
            xids: Xids::default(),
        };
        let handshake = Ticket::NEW.handshake(Zxid::ZERO, asked);
        let answer = timeout(TIME_LIMIT, session.exchange(&handshake)).await??;
        let (_, granted) = Ticket::granted(answer)?.ok_or(ErrorKind::ConnectionRefused)?;
        Ok((session, granted))
    }

    /// The body of the reply; `None` if the server hangs up.
    async fn call(&mut self, op: OpCode, body: &[u8]) -> io::Result<Option<Bytes>> {
        let mut frame = BytesMut::new();
        write_encoded(self.xids.next(op), op, body, &mut frame);
        let reply = timeout(TIME_LIMIT, self.exchange(&frame)).await?;
        reply.ok().map(|it| Ok(split_reply(it)?.1)).transpose()
    }

    /// Reads while it writes, because Apache's server hangs up without reading the rest.
    async fn exchange(&mut self, frame: &[u8]) -> io::Result<Bytes> {
        let (mut reader, mut writer) = tokio::io::split(&mut self.socket);
        let write = async {
            writer.write_all(frame).await?;
            writer.flush().await
        };
        let read = async {
            let mut input = BytesMut::new();
            loop {
                if let Some(reply) = take_frame(&mut input, MIB)? {
                    return Ok(reply);
                }
                if reader.read_buf(&mut input).await? == 0 {
                    return Err(ErrorKind::UnexpectedEof.into());
                }
            }
        };
        tokio::try_join!(write, read).map(|((), reply)| reply)
    }
}

const MIB: usize = 1 << 20;
const MIB_MAX: usize = 64;
/// The xid and the operation.
const HEADER_BYTES: usize = 8;
const TIME_LIMIT: Duration = Duration::from_secs(20);
