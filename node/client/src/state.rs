//! The state of a session, as its users see it.
//!
//! ```text
//! Connected ⇄ Disconnected
//!     └──► Ended ◄──┘
//! ```

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::Stream;
use parking_lot::Mutex;
use tokio::sync::mpsc;

/// The state of a session.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum State {
    /// The server with this address serves it.
    Connected(String),
    /// The client looks for a server. The session may expire meanwhile, so the holder of a lock
    /// must pause.
    #[default]
    Disconnected,
    /// It is over, and no other state follows.
    Ended(End),
}

/// The reason why a session is over.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum End {
    /// The client was closed or dropped.
    #[error("the session was closed")]
    Closed,
    /// A server said that it has expired.
    #[error("the session has expired; connect again")]
    Expired,
    /// No server answered for 4/3 of the session timeout, or the client may not reconnect. The
    /// servers expire it by themselves.
    #[error("the session was given up, because no server answered; connect again")]
    Unreachable,
    /// A server refused the login.
    #[error("the login failed: {0}")]
    Denied(String),
}

/// A stream of the current state and of every later one. It ends after [`State::Ended`].
#[derive(Debug)]
pub struct States(mpsc::UnboundedReceiver<State>);

impl Stream for States {
    type Item = State;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<State>> {
        self.0.poll_recv(cx)
    }
}

/// The state and its subscribers. Unlike tokio's `watch`, it skips no state.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedState(Arc<Mutex<(State, Vec<mpsc::UnboundedSender<State>>)>>);

impl SharedState {
    pub(crate) fn get(&self) -> State {
        self.0.lock().0.clone()
    }

    pub(crate) fn set(&self, new: State) {
        let (state, subscribers) = &mut *self.0.lock();
        subscribers.retain(|subscriber| tell(subscriber, &new));
        *state = new;
    }

    pub(crate) fn subscribe(&self) -> States {
        let (state, subscribers) = &mut *self.0.lock();
        let (sender, receiver) = mpsc::unbounded_channel();
        subscribers.retain(|subscriber| !subscriber.is_closed());
        if tell(&sender, state) {
            subscribers.push(sender);
        }
        States(receiver)
    }
}

/// Returns true if the subscriber waits for more.
fn tell(subscriber: &mpsc::UnboundedSender<State>, state: &State) -> bool {
    subscriber.send(state.clone()).is_ok() && !matches!(state, State::Ended(_))
}
