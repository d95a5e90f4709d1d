//! A client proves who it is: by a certificate when it connects, or by SASL later
//! (docs/internals/protocol.md §10.2, docs/internals/protocol.md §10.5).

use std::io::{self, ErrorKind};
use std::sync::LazyLock;
use std::sync::atomic::Ordering;

use bytes::{Buf, Bytes};
use node_core::limits::{self, Limit};
use node_core::proto::client::{OpCode, ReplyHeader, Request, Response, write_reply};
use node_core::proto::code::ErrorCode;
use node_core::zxid::Zxid;
use sasl::{Exchange, Failure, Service, Step};

use super::Task;
use crate::config::tls::Accepts;
use crate::net::login::Steps;
use crate::net::request::add_identities;

/// The threads for the exchanges of all clients.
static STEPS: LazyLock<Steps> = LazyLock::new(|| Steps::new(2));

/// A SASL exchange in progress. The lock is never taken; it only lets threads share a reference to
/// the task.
pub(super) type Login = Box<parking_lot::Mutex<Box<dyn Exchange>>>;

impl Task {
    /// Does a TLS handshake, if the port and the client's first byte ask for one. Returns false if
    /// the client is refused.
    pub(super) async fn secure(&mut self, accepts: Accepts) -> bool {
        let shared = self.shared.clone();
        shared
            .metrics
            .tls_handshakes
            .fetch_add(1, Ordering::Relaxed);
        let outcome =
            tokio::time::timeout(self.handshake_timeout(), self.tls_handshake(accepts)).await;
        shared
            .metrics
            .tls_handshakes
            .fetch_sub(1, Ordering::Relaxed);
        match &outcome {
            Ok(Ok(())) => return true,
            Ok(Err(error)) if error.kind() == ErrorKind::InvalidData => {
                shared
                    .metrics
                    .reached(Limit::Tls, &format!("{}: {error}", self.connection.peer));
            }
            // Load balancers connect and leave all the time.
            Ok(Err(_)) => {}
            Err(_) => shared.metrics.counted.sessionless.add(1),
        }
        shared
            .metrics
            .counted
            .failed_handshakes
            .add(self.socket.is_tls().into());
        false
    }

    async fn tls_handshake(&mut self, accepts: Accepts) -> io::Result<()> {
        let refuse = |why| Err(io::Error::new(ErrorKind::InvalidData, why));
        let (config, from) = (&self.shared.config.tls, self.connection.peer.ip());
        let counted = &self.shared.metrics.counted;
        let without_certificate = if from.is_loopback() {
            &counted.local_without_certificate
        } else {
            &counted.remote_without_certificate
        };
        if !web::begins_with_tls(&self.socket.stream).await? {
            if accepts == Accepts::Tls
                || !config
                    .plain_from
                    .iter()
                    .any(|network| network.contains(from))
            {
                return refuse("it does not use TLS");
            }
            without_certificate.add(1);
            return Ok(());
        }
        let certificates = self
            .shared
            .certificates
            .clients
            .as_ref()
            .expect("a port with TLS has started with its stores");
        let certificate = self
            .socket
            .handshake(certificates.current().server.clone(), from, &mut self.input)
            .await?;
        self.input_capacity = self.input.capacity();
        self.connection
            .secure
            .get_or_init(|| certificate.as_ref().and_then(tls::holder).map(Into::into));
        let Some(certificate) = certificate else {
            without_certificate.add(1);
            return Ok(());
        };
        if config.checks_client_address && !tls::names_host(&certificate, &from.to_string()) {
            return refuse(
                "its certificate does not name its address, which ssl.clientHostnameVerification demands",
            );
        }
        let subject = tls::subject(&certificate);
        match subject.is_none_or(|subject| self.add_identity("x509", subject)) {
            true => Ok(()),
            false => refuse("the subject of its certificate is too long"),
        }
    }

    /// Returns false if the name is too long, or if the client has too many.
    fn add_identity(&self, scheme: &str, name: String) -> bool {
        let proved = self.shared.config.access.identities(scheme, name);
        add_identities(&self.shared, &self.connection, proved)
    }

    /// Answers a SASL request. Fails if the connection is to close.
    pub(super) async fn answer_sasl(&mut self, mut frame: Bytes) -> Result<(), ()> {
        let (xid, _op) = (frame.get_i32(), frame.get_i32());
        let outcome = self.sasl_step(frame).await;
        let (config, metrics) = (&self.shared.config, &self.shared.metrics);
        let code = match &outcome {
            Ok(_) => ErrorCode::OK,
            Err(_) if config.access.requires("sasl") => ErrorCode::SESSION_CLOSED_REQUIRE_SASL_AUTH,
            Err(_) if config.sasl.keeps_failed_clients => ErrorCode::OK,
            Err(_) => ErrorCode::AUTH_FAILED,
        };
        if let Err(why) = &outcome {
            metrics.counted.auth_failed.add(1);
            metrics.reached(
                Limit::Authentication,
                &format!("{}: {why}", self.connection.peer),
            );
        }
        let (header, token) = (
            ReplyHeader {
                xid,
                zxid: Zxid::ZERO,
                err: code.0,
            },
            outcome.ok().flatten(),
        );
        self.connection
            .push(|out| write_reply(header, Some(&Response::Token(token.map(Bytes::from))), out));
        self.connection.sent.fetch_add(1, Ordering::Relaxed);
        metrics.counted.sent.add(1);
        (code == ErrorCode::OK).then_some(()).ok_or(())
    }

    /// Returns the token for the client. Like Apache's, a server without SASL answers with none.
    async fn sasl_step(&mut self, body: Bytes) -> Result<Option<Vec<u8>>, Failure> {
        let Some(acceptor) = self.shared.passwords.sasl() else {
            return Ok(None);
        };
        let login = self.login.take();
        let token = match Request::decode(OpCode::Sasl, body) {
            Ok(Request::Sasl { token }) => token.unwrap_or_default(),
            _ => return Err("its request cannot be decoded".into()),
        };
        if token.len() > limits::SASL_TOKEN_BYTES {
            return Err("its token is too long".into());
        }
        if self
            .connection
            .ids
            .lock()
            .iter()
            .any(|id| id.scheme == "sasl")
        {
            return Err("it has already authenticated".into());
        }
        let keytab = acceptor.keytab().cloned();
        let exchange = match login {
            Some(login) => login.into_inner(),
            None => STEPS.run(move || acceptor.begin(Service::Clients)).await?,
        };
        match STEPS.step(exchange, token.into()).await? {
            (exchange, Step::Continue(token)) => {
                self.login = Some(Box::new(exchange.into()));
                Ok(Some(token))
            }
            (_, Step::Done { peer, token }) => {
                let sasl = &self.shared.config.sasl;
                let name = keytab.map(|it| it.identity_by(&sasl.rules, &peer, sasl.shortening));
                self.add_identity("sasl", name.unwrap_or(peer))
                    .then_some(token)
                    .ok_or_else(|| "it has too many identities".into())
            }
        }
    }
}
