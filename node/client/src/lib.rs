//! An asynchronous ZooKeeper client, for Apache's server and for `zookeeper-node`.
//!
//! ```no_run
//! use node_client::{Client, CreateMode, op};
//!
//! # async fn example() -> Result<(), node_client::Error> {
//! let client = Client::connect("a:2181,b:2181,c:2181/shop").await?;
//! client.create("/price", "10", CreateMode::Persistent).await?;
//!
//! let ((price, stat), changed) = client.get_and_watch("/price").await?;
//! client.multi([
//!     op::set("/price", "12", Some(stat.version)),
//!     op::create("/earlier-", price, CreateMode::PersistentSequential),
//! ]).await?;
//! println!("{:?}", changed.await?);
//! client.close().await
//! # }
//! ```
//!
//! [`Builder`] has the settings for timeouts, TLS, SASL and passwords. [`Client::watch_tree`]
//! follows a whole subtree.
//!
//! # Order
//!
//! The call queues a request, not the `await`. So requests are carried out in the order of the
//! calls, and many can be in flight. Dropping a future does not take its request back. The queue
//! has no limit: await some replies before you add more.
//!
//! ```no_run
//! # async fn example(client: node_client::Client) -> Result<(), node_client::Error> {
//! let (names, _) = client.children("/jobs").await?;
//! let reads: Vec<_> = names.iter().map(|name| client.get(&format!("/jobs/{name}"))).collect();
//! for read in reads {
//!     println!("{:?}", read.await?);
//! }
//! # Ok(()) }
//! ```
//!
//! # When a server fails
//!
//! The client takes its session, identities and watches to another server. Requests that were not
//! sent wait for that. Those in flight fail, and are never repeated: see
//! [`Error::may_have_been_carried_out`].
//!
//! A client has one session. When that has [ended](End), every request fails, and you connect anew.
//! [`Client::states`] reports each change.
//!
//! The client does not use read-only servers, and keeps its list of servers after a `reconfig`.

mod builder;
mod client;
mod error;
pub mod op;
mod state;
mod watch;

mod chroot;
mod session;
mod watchers;

mod endpoint;
mod link;
mod task;

pub mod blocking;
pub mod frames;
pub mod probe;

pub use builder::Builder;
pub use client::{Client, Pending};
pub use endpoint::{Endpoint, Tls};
pub use error::Error;
pub use frames::Ticket;
pub use node_wire::proto::client::multi::MultiResult;
pub use node_wire::proto::client::{
    ClientInfo, CreateMode, CreateRequest, EventType, OpCode, Request, Response,
};
pub use node_wire::proto::code::ErrorCode;
pub use node_wire::proto::data::{Acl, Id, Stat, perms};
pub use node_wire::zxid::{ServerId, SessionId, Zxid};
pub use op::CreateOptions;
pub use sasl::{Initiator, Password};
pub use state::{End, State, States};
pub use watch::{Watch, WatchStream};
pub use watchers::{Event, Notice};
