//! One server's client port, with or without TLS.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpStream, lookup_host};
use tokio_rustls::TlsConnector;

/// The way to one server.
#[derive(Clone, Debug)]
pub struct Endpoint {
    /// `host:port`. The host is looked up for each connection.
    pub address: String,
    /// `None` for a plain connection.
    pub tls: Option<Tls>,
}

/// The settings for TLS.
#[derive(Clone, Debug)]
pub struct Tls {
    /// The CAs to trust, and the client's certificate.
    pub config: Arc<ClientConfig>,
    /// The name in the server's certificate, if it is not the host of the address, as behind a port
    /// forward.
    pub server_name: Option<String>,
}

impl From<Arc<ClientConfig>> for Tls {
    fn from(config: Arc<ClientConfig>) -> Self {
        Self {
            config,
            server_name: None,
        }
    }
}

impl Endpoint {
    /// Sends a four-letter word such as `srvr`, and reads the whole answer. It needs no session,
    /// and has no timeout.
    pub async fn four_letter_word(&self, word: &str, max_bytes: usize) -> io::Result<String> {
        // The proxy of a service mesh waits for more than four bytes, to guess the protocol.
        match self.ask(&format!("{word}\n"), max_bytes).await {
            // Apache's server closes with the newline unread, which can cut a long answer short.
            Err(error) if error.kind() == ErrorKind::ConnectionReset => {
                self.ask(word, max_bytes).await
            }
            answer => answer,
        }
    }

    async fn ask(&self, word: &str, max_bytes: usize) -> io::Result<String> {
        let mut socket = self.connect(0).await?;
        socket.write_all(word.as_bytes()).await?;
        socket.flush().await?;
        let (mut answer, limit) = (Vec::new(), max_bytes.saturating_add(1) as u64);
        match socket.take(limit).read_to_end(&mut answer).await {
            // A server may close without ending TLS first.
            Err(error) if error.kind() != ErrorKind::UnexpectedEof => Err(error),
            _ if answer.len() > max_bytes => Err(io::Error::other("the answer has no end")),
            _ => String::from_utf8(answer).map_err(io::Error::other),
        }
    }

    /// A name may stand for several servers, so each `round` begins with another of its addresses.
    pub(crate) async fn connect(&self, round: usize) -> io::Result<Box<dyn Socket>> {
        let mut addresses: Vec<SocketAddr> = lookup_host(&self.address).await?.collect();
        let first = round % addresses.len().max(1);
        addresses.rotate_left(first);
        let stream = TcpStream::connect(&addresses[..]).await?;
        stream.set_nodelay(true)?;
        let Some(tls) = &self.tls else {
            return Ok(Box::new(stream));
        };
        let name = ServerName::try_from(self.name().to_owned()).map_err(io::Error::other)?;
        let connector = TlsConnector::from(Arc::clone(&tls.config));
        Ok(Box::new(connector.connect(name, stream).await?))
    }

    /// The name that the server must prove.
    pub(crate) fn name(&self) -> &str {
        let host = self.address.rsplit_once(':').map_or("", |(host, _)| host);
        let given = self.tls.as_ref().and_then(|tls| tls.server_name.as_deref());
        given.unwrap_or(host.trim_matches(['[', ']']))
    }
}

/// A connection of either kind.
pub(crate) trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Socket for S {}
