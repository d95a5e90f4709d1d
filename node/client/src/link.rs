//! One connection of a session: its buffers, its handshake and its login.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};
use node_wire::proto::client::{Request, Response};
use node_wire::proto::code::ErrorCode;
use sasl::{Initiator, Service, Step};
use tokio::io::{AsyncReadExt, AsyncWrite};
use tokio::task::spawn_blocking;

use crate::endpoint::Socket;
use crate::frames::{Xids, split_reply, take_frame, write_request};
use crate::session::Stop;
use crate::state::End;

/// A socket with its buffers.
pub(crate) struct Link {
    pub(crate) output: BytesMut,
    input: BytesMut,
    socket: Box<dyn Socket>,
    max_reply_bytes: usize,
}

/// The result of [`Link::transfer`].
#[derive(PartialEq, Eq)]
pub(crate) enum Progress {
    Read,
    Wrote,
}

impl Link {
    pub(crate) fn new(socket: Box<dyn Socket>, max_reply_bytes: usize) -> Self {
        Self {
            output: BytesMut::new(),
            input: BytesMut::new(),
            socket,
            max_reply_bytes,
        }
    }

    /// Writes and reads at the same time, because a server stops reading while its replies are not
    /// read. It may be cancelled.
    pub(crate) async fn transfer(&mut self) -> io::Result<Progress> {
        poll_fn(|cx| {
            let wrote = self.poll_write(cx);
            if self.input.capacity() - self.input.len() < READ_BYTES / 4 {
                self.input.reserve(READ_BYTES);
            }
            // Replies that have arrived count, even if writing has failed.
            match pin!(self.socket.read_buf(&mut self.input)).poll(cx)? {
                Poll::Ready(0) => Poll::Ready(Err(io::Error::new(
                    ErrorKind::UnexpectedEof,
                    "the server closed the connection",
                ))),
                Poll::Ready(_) => Poll::Ready(Ok(Progress::Read)),
                Poll::Pending => wrote.map_ok(|()| Progress::Wrote),
            }
        })
        .await
    }

    /// The next frame that has arrived in full.
    pub(crate) fn frame(&mut self) -> io::Result<Option<Bytes>> {
        take_frame(&mut self.input, self.max_reply_bytes)
    }

    /// Sends the output, and waits for one frame.
    pub(crate) async fn exchange(&mut self) -> io::Result<Bytes> {
        loop {
            if let Some(frame) = self.frame()? {
                return Ok(frame);
            }
            self.transfer().await?;
        }
    }

    /// Sends one request of a login, and waits for its reply.
    pub(crate) async fn log_in(&mut self, request: &Request) -> Result<Response, Stop> {
        let op = request.op();
        write_request(Xids::default().next(op), request, &mut self.output);
        let (header, body) = split_reply(self.exchange().await?)?;
        match ErrorCode(header.err) {
            ErrorCode::OK => Ok(Response::decode(op, body).map_err(io::Error::other)?),
            code => Err(End::Denied(format!(
                "the server answered {code:?}; check the credentials"
            ))
            .into()),
        }
    }

    /// Exchanges SASL tokens until both sides have proved who they are.
    pub(crate) async fn sasl(
        &mut self,
        initiator: Initiator,
        principal: String,
    ) -> Result<(), Stop> {
        let mut exchange = unblocked(move || initiator.begin(Service::Clients, &principal)).await?;
        let mut challenge = Bytes::new();
        let request = |token: Vec<u8>| Request::Sasl {
            token: Some(token.into()),
        };
        loop {
            let step;
            (step, exchange) =
                unblocked(move || Ok((exchange.step(&challenge)?, exchange))).await?;
            let answer = match step {
                Step::Continue(token) => self.log_in(&request(token)).await?,
                Step::Done {
                    token: Some(last), ..
                } => return self.log_in(&request(last)).await.map(drop),
                Step::Done { token: None, .. } => return Ok(()),
            };
            let Response::Token(Some(token)) = answer else {
                return Err(End::Denied(
                    "the server has no SASL, or refused the credentials".into(),
                )
                .into());
            };
            challenge = token;
        }
    }

    /// Ready when some of the output is written.
    fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let socket = Pin::new(&mut self.socket);
        if self.output.is_empty() {
            ready!(socket.poll_flush(cx))?;
            return Poll::Pending;
        }
        match ready!(socket.poll_write(cx, &self.output))? {
            0 => return Poll::Ready(Err(ErrorKind::WriteZero.into())),
            len => self.output.advance(len),
        }
        Poll::Ready(Ok(()))
    }
}

/// Kerberos reads files and calls the KDC. Its failures may pass, so they end only the connection.
async fn unblocked<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, sasl::Failure> + Send + 'static,
) -> io::Result<T> {
    spawn_blocking(work).await?.map_err(io::Error::other)
}

const READ_BYTES: usize = 64 * 1024;
