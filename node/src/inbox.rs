//! The messages that all other tasks and threads send to the driver.

use std::sync::Arc;

use node_core::member::prep::WriteRequest;
use node_core::peer::effect::{Input, LinkId};
use node_core::proto::client::ConnectRequest;
use node_core::proto::election::Notification;
use node_core::proto::quorum::Packet;
use node_core::quorum::config::QuorumConfig;
use node_core::replica::tree::Restored;
use node_core::replica::watch::ConnectionId;
use node_core::server::DiskReport;
use node_core::zxid::{ServerId, Zxid};
use tokio::sync::{mpsc, oneshot};

use crate::clients::outbox::Connection;
use crate::link::Link;
use crate::storage::snapshot::received::ReceivedFile;
use crate::storage::snapshot::spool::Spool;

/// A message for the driver.
#[derive(Debug)]
pub enum Message {
    /// An input for the peer, which gets it as it is.
    Peer(Input),
    /// A quorum connection is open.
    LinkUp(LinkId, Arc<Link>),
    /// Packets that have arrived, in order.
    Packets(LinkId, Vec<Packet>),
    /// The same from a site, if there are requests among them.
    SitePackets(SiteBatch),
    /// The snapshot after a SNAP packet has arrived.
    SnapshotReceived {
        /// The link.
        link: LinkId,
        /// Zxid of the SNAP packet.
        zxid: Zxid,
        /// The tree.
        received: Box<Received>,
    },
    /// A client's handshake.
    Connect(Arc<Connection>, ConnectRequest),
    /// Requests of one client, in order.
    Writes(ConnectionId, Vec<WriteRequest>),
    /// A client's connection has ended.
    Closed(Arc<Connection>),
    /// A report of the disk.
    Disk(DiskReport),
    /// The disk has become full, or has room again. The driver checks that after each batch.
    CheckDisk,
    /// An error that ends the process.
    Failed(anyhow::Error),
    /// The superuser wants this voter to lead, and waits for the reason why not.
    MoveLeader(ServerId, oneshot::Sender<Option<String>>),
    /// A key that the server follows has changed in `zoo.cfg`.
    Configured(crate::config::Live),
    /// A site has called to say that it is promoted.
    SitePromoted,
    /// The container has been resized to this many bytes.
    MemoryLimit(usize),
    /// The link to the leader has brought a lot. It reads on when this is dropped.
    AskForRoom(oneshot::Sender<()>),
    /// An administrator wants a snapshot.
    Snapshot,
    /// The process will stop soon. This is dropped when its next start has little log to replay.
    ShortenLog(oneshot::Sender<()>),
    /// Old files are to be removed.
    Purge,
    /// The process is to stop.
    Stop,
}

/// Packets of a site's member that wait for room.
#[derive(Debug)]
pub struct SiteBatch {
    pub(crate) link: LinkId,
    pub(crate) packets: Vec<Packet>,
    /// The link's reader goes on when this is dropped.
    pub(crate) _taken: oneshot::Sender<()>,
}

/// A leader's snapshot.
#[derive(Debug)]
pub enum Received {
    /// It is in memory, beside this server's own tree. It may be in a file as well.
    Loaded(Box<Restored>, Option<ReceivedFile>),
    /// It is on disk, and has this configuration.
    Spooled(Spool, Option<QuorumConfig>),
}

/// Sends messages to the driver. If that is gone, the process is about to end, and a lost message
/// does not matter.
#[derive(Clone, Debug)]
pub struct Report(mpsc::UnboundedSender<Message>);

impl Report {
    /// Creates a sender for the driver that receives from the other end.
    #[must_use]
    pub fn new(driver: mpsc::UnboundedSender<Message>) -> Self {
        Self(driver)
    }

    pub(crate) fn send(&self, message: Message) {
        let _ = self.0.send(message);
    }

    pub(crate) fn notification(&self, from: ServerId, notification: Notification) {
        self.send(Message::Peer(Input::Notification { from, notification }));
    }

    pub(crate) fn election_link(&self, peer: ServerId, up: bool) {
        self.send(Message::Peer(Input::ElectionLink { peer, up }));
    }
}
