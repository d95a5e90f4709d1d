//! One way to read nodes, from running servers or from a tree in memory.

use std::rc::Rc;

use anyhow::{Result, bail};
use bytes::Bytes;
use node_client::{Client, ErrorCode, Pending, Request, Response, Stat, op};
use node_core::proto::data::AclList;
use node_core::replica::Replica;
use node_core::replica::path::{CONFIG, QUOTA};
use node_core::replica::tree::Owner;

use crate::exit::LOG_IN;
use crate::output::{Exit, Failure};

/// A tree to read.
#[derive(Clone)]
pub(crate) enum View {
    /// Ordinary requests, which any server answers. ACLs apply, and the tree may change meanwhile.
    Live(Client),
    Stored(Rc<Replica>, Root),
}

/// The parts of a node that a command needs. Each includes those before it, and costs more.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Detail {
    Stat,
    Data,
    Acl,
    /// Apache's servers do not tell it, and close the connection of one who asks.
    Kind,
}

/// One node. Parts that were not asked for are empty.
pub(crate) struct Entry {
    pub(crate) path: String,
    /// True if its ACL forbids reading. Then only the path is sure.
    pub(crate) is_hidden: bool,
    pub(crate) stat: Stat,
    /// Running servers tell containers and nodes with a TTL only for [`Detail::Kind`].
    pub(crate) owner: Owner,
    pub(crate) data: Option<Bytes>,
    pub(crate) acl: Option<AclList>,
    /// Sorted names.
    pub(crate) children: Vec<String>,
}

/// The path of a node to read, and true if its children are to be listed.
pub(crate) type Wanted = (String, bool);

impl View {
    /// Reads a node that must exist.
    pub(crate) async fn entry(&self, path: &str, detail: Detail) -> Result<Entry> {
        self.one((path.into(), false), detail).await
    }

    /// Reads the stat of a node that must exist, but may be hidden.
    pub(crate) async fn find(&self, path: &str) -> Result<Entry> {
        let entry = self
            .read(vec![(path.into(), false)], Detail::Stat)
            .await?
            .pop()
            .flatten();
        Ok(entry.ok_or_else(|| missing(path))?)
    }

    pub(crate) async fn children(&self, path: &str) -> Result<Vec<String>> {
        Ok(self.one((path.into(), true), Detail::Stat).await?.children)
    }

    /// Reads many nodes in two round trips. Those that do not exist are `None`.
    pub(crate) async fn read(
        &self,
        wanted: Vec<Wanted>,
        detail: Detail,
    ) -> Result<Vec<Option<Entry>>> {
        let mut entries = match self {
            Self::Live(client) => read_live(client, wanted, detail).await?,
            Self::Stored(replica, root) => {
                // Gives the shell a chance to see Ctrl-C.
                tokio::task::yield_now().await;
                wanted
                    .into_iter()
                    .map(|it| read_stored(replica, root, it, detail))
                    .collect()
            }
        };
        entries
            .iter_mut()
            .flatten()
            .for_each(|entry| entry.children.sort_unstable());
        Ok(entries)
    }

    async fn one(&self, wanted: Wanted, detail: Detail) -> Result<Entry> {
        let path = wanted.0.clone();
        match self.read(vec![wanted], detail).await?.pop().flatten() {
            None => bail!(missing(&path)),
            Some(entry) if entry.is_hidden => bail!(hidden(&path)),
            Some(entry) => Ok(entry),
        }
    }
}

impl Entry {
    pub(crate) fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        self.data.as_deref().unwrap_or_default()
    }

    /// True for the membership and the usage of quotas, which no client writes.
    pub(crate) fn is_kept_by_servers(&self) -> bool {
        self.path == CONFIG || is_within(&self.path, QUOTA) && self.name() == "zookeeper_stats"
    }

    pub(crate) fn size(&self) -> u64 {
        self.stat.data_length.unsigned_abs().into()
    }

    /// Takes in a reply. Returns `None` if the node is gone.
    async fn with(mut self, reply: Pending<Response>) -> Result<Option<Self>> {
        match reply.await {
            Ok(Response::Stat(stat)) => self.stat = stat,
            Ok(Response::Data(data, stat)) => (self.data, self.stat) = (data, stat),
            Ok(Response::Acl(acl, _)) => self.acl = Some(acl.into()),
            Ok(Response::Names(names)) => self.children = names.iter().map(str::to_owned).collect(),
            Ok(other) => unreachable!("no read has the reply {other:?}"),
            Err(error) if error.code() == Some(ErrorCode::NO_NODE) => return Ok(None),
            Err(error) if error.code() == Some(ErrorCode::NO_AUTH) => self.is_hidden = true,
            Err(error) => {
                return Err(anyhow::Error::new(error).context(format!("cannot read {}", self.path)));
            }
        }
        self.owner = Owner::decode(self.stat.ephemeral_owner, false);
        Ok(Some(self))
    }
}

/// A chroot, without a slash at its end.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Root(String);

impl Root {
    pub(crate) fn new(path: &str) -> Self {
        Self(path.trim_end_matches('/').into())
    }

    /// The server's path for the user's.
    pub(crate) fn enter(&self, path: &str) -> String {
        if path == "/" && !self.0.is_empty() {
            self.0.clone()
        } else {
            [&self.0, path].concat()
        }
    }

    /// The user's path for the server's; `None` outside of the root.
    pub(crate) fn leave<'a>(&self, path: &'a str) -> Option<&'a str> {
        match path.strip_prefix(&self.0)? {
            "" => Some("/"),
            rest => rest.starts_with('/').then_some(rest),
        }
    }
}

/// True if `path` is `top` or below it.
pub(crate) fn is_within(path: &str, top: &str) -> bool {
    top == "/"
        || path
            .strip_prefix(top)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

pub(crate) fn missing(path: &str) -> Failure {
    Exit::NotFound.because(format!("{path} does not exist"))
}

pub(crate) fn hidden(path: &str) -> Failure {
    Exit::Denied.because(format!("the ACL of {path} forbids reading it{LOG_IN}"))
}

fn read_stored(
    replica: &Replica,
    root: &Root,
    (path, lists): Wanted,
    detail: Detail,
) -> Option<Entry> {
    let node = replica.tree().get(&root.enter(&path))?;
    let names = || {
        node.children()
            .map(|name| String::from_utf8_lossy(name).into_owned())
    };
    Some(Entry {
        path,
        is_hidden: false,
        stat: node.stat(),
        owner: node.owner(),
        data: (detail >= Detail::Data)
            .then(|| node.data_bytes())
            .flatten(),
        acl: (detail >= Detail::Acl).then(|| node.acl().clone()),
        children: if lists { names().collect() } else { Vec::new() },
    })
}

/// Most nodes are leaves, so the stat comes first, and tells if a list is needed.
async fn read_live(
    client: &Client,
    wanted: Vec<Wanted>,
    detail: Detail,
) -> Result<Vec<Option<Entry>>> {
    let ask = |(path, _): &Wanted| match detail {
        Detail::Stat => client.request(Request::Exists {
            path: path.clone(),
            watch: false,
        }),
        Detail::Data | Detail::Acl | Detail::Kind => client.request(op::get(path)),
    };
    let replies: Vec<_> = wanted.iter().map(ask).collect();
    let (mut entries, mut more) = (Vec::with_capacity(wanted.len()), Vec::new());
    for ((path, lists), reply) in wanted.into_iter().zip(replies) {
        let blank = Entry {
            path,
            is_hidden: false,
            stat: Stat::default(),
            owner: Owner::Nobody,
            data: None,
            acl: None,
            children: Vec::new(),
        };
        let entry = blank.with(reply).await?;
        if let Some(Entry {
            path,
            stat,
            is_hidden: false,
            ..
        }) = &entry
        {
            if lists && stat.num_children > 0 {
                more.push((entries.len(), client.request(op::children(path))));
            }
            if detail >= Detail::Acl {
                more.push((
                    entries.len(),
                    client.request(Request::GetAcl { path: path.clone() }),
                ));
            }
        }
        entries.push(entry);
    }
    let ask = |entry: &Option<Entry>| {
        let path = entry.as_ref().filter(|it| !it.is_hidden)?.path.clone();
        (detail == Detail::Kind).then(|| client.request(Request::GetStoredStat { path }))
    };
    let kinds = Vec::from_iter(entries.iter().map(ask));
    for (index, reply) in more {
        if let Some(entry) = entries[index].take() {
            entries[index] = entry.with(reply).await?;
        }
    }
    for (slot, reply) in entries.iter_mut().zip(kinds) {
        if let Some((entry, reply)) = slot.as_mut().zip(reply) {
            match reply.await {
                Ok(Response::Stat(stat)) => entry.owner = Owner::decode(stat.ephemeral_owner, true),
                Err(error) if error.code() == Some(ErrorCode::NO_NODE) => *slot = None,
                other => bail!("cannot read the kind of {}: {other:?}", entry.path),
            }
        }
    }
    Ok(entries)
}
