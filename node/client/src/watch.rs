//! The user's end of a watch.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_util::{Stream, StreamExt};
use tokio::sync::mpsc;

use crate::chroot::Chroot;
use crate::error::Error;
use crate::session::Command;
use crate::state::End;
use crate::watchers::{Event, Notice};

/// A future of the next change, even one that happens between two connections. It fails when the
/// session ends.
///
/// No server reports a node that was created and deleted between two connections.
#[derive(Debug)]
#[must_use = "dropping a watch removes it"]
pub struct Watch(pub(crate) WatchStream);

impl Future for Watch {
    type Output = Result<Event, Error>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Poll::Ready(match ready!(self.0.poll_next_unpin(cx)) {
            Some(Notice::Event(event)) => Ok(event),
            Some(Notice::Ended(end)) => Err(end.into()),
            Some(Notice::Reconnected) => unreachable!("only persistent watches have gaps"),
            None => Err(End::Closed.into()),
        })
    }
}

/// A persistent watch. It keeps its items, without a limit, until they are read. It does not keep
/// the session open.
#[derive(Debug)]
#[must_use = "dropping a watch removes it"]
pub struct WatchStream {
    pub(crate) notices: mpsc::UnboundedReceiver<Notice>,
    pub(crate) commands: mpsc::WeakUnboundedSender<Command>,
    pub(crate) root: Chroot,
    /// The path on the server.
    pub(crate) path: String,
}

impl Stream for WatchStream {
    type Item = Notice;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Notice>> {
        let mut notice = ready!(self.notices.poll_recv(cx));
        if let Some(Notice::Event(event)) = &mut notice {
            event.path = self.root.strip(&event.path).into();
        }
        Poll::Ready(notice)
    }
}

impl Drop for WatchStream {
    fn drop(&mut self) {
        self.notices.close();
        if let Some(commands) = self.commands.upgrade() {
            // A session that is over has no watches.
            let _ = commands.send(Command::Unwatch(std::mem::take(&mut self.path)));
        }
    }
}
