//! The commands for nodes. The shell has them, too.

mod changes;
mod pairs;
mod record;

mod compare;
mod diff;
mod grants;
mod history;
mod lock;
mod node;
mod subtree;

mod import;
mod quota;
mod restore;
mod rm;
mod watch;
mod write;

use anyhow::Result;

use crate::context::Context;

pub(crate) use self::diff::Diff;

#[derive(clap::Subcommand)]
pub(crate) enum Command {
    /// List a node's children
    Ls(node::Ls),
    /// Print a node's data: the exact bytes into a pipe or file, escaped on a terminal
    Get(node::Get),
    /// Print a node's versions, times, size and owner
    Stat(node::Stat),
    /// Draw a subtree
    Tree(subtree::Tree),
    /// List the nodes of a subtree that meet all conditions
    Find(subtree::Find),
    /// Count the nodes and the bytes of data in each subtree, the largest last
    Du(subtree::Du),
    /// Print a subtree as sorted JSON lines, with data, ACLs and stats
    Export(subtree::Export),
    /// Compare a subtree at --at or --before with a later point, or with another source
    Diff(Diff),
    /// Compare a running standby with its source while clients write; show its memory and CPU
    Compare(compare::Compare),
    /// Show which session has changed a subtree, and when
    History(history::History),
    /// Show who holds a lock or leads an election, and who waits
    Lock(lock::Lock),
    /// Create a node, and print its path
    Create(write::Create),
    /// Replace a node's data
    Set(write::Set),
    /// Change a node's data in $VISUAL or $EDITOR, unless somebody else changes it meanwhile
    Edit(write::Edit),
    /// Delete a node or a subtree, after a question
    Rm(rm::Rm),
    /// Print a node's ACL, or replace it after a question
    Acl(write::SetAcl),
    /// Create and update the nodes in a file of `export`; ask before overwriting any
    Import(import::Import),
    /// Copy a subtree with its ACLs, also from the past; ask before overwriting any node
    #[command(alias = "copy")]
    Cp(import::Cp),
    /// List the quotas of a subtree with their usage; or set or delete one
    Quota(quota::Quota),
    /// Print changes as they happen
    Watch(watch::Watch),
    /// Put a subtree of a running ensemble back to --at or --before, after a preview
    Restore(restore::Restore),
}

impl Command {
    pub(crate) async fn run(self, cx: &mut Context) -> Result<()> {
        match self {
            Self::Ls(it) => it.run(cx).await,
            Self::Get(it) => it.run(cx).await,
            Self::Stat(it) => it.run(cx).await,
            Self::Tree(it) => it.run(cx).await,
            Self::Find(it) => it.run(cx).await,
            Self::Du(it) => it.run(cx).await,
            Self::Export(it) => it.run(cx).await,
            Self::Diff(it) => it.run(cx).await,
            Self::Compare(it) => it.run(cx).await,
            Self::History(it) => it.run(cx).await,
            Self::Lock(it) => it.run(cx).await,
            Self::Create(it) => it.run(cx).await,
            Self::Set(it) => it.run(cx).await,
            Self::Edit(it) => it.run(cx).await,
            Self::Rm(it) => it.run(cx).await,
            Self::Acl(it) => it.run(cx).await,
            Self::Import(it) => it.run(cx).await,
            Self::Cp(it) => it.run(cx).await,
            Self::Quota(it) => it.run(cx).await,
            Self::Watch(it) => it.run(cx).await,
            Self::Restore(it) => it.run(cx).await,
        }
    }

    /// True if the arguments may hold data or an ACL, and so a password.
    pub(crate) fn may_hold_secrets(&self) -> bool {
        match self {
            Self::Create(_) | Self::Set(_) => true,
            Self::Acl(it) => !it.entries.is_empty(),
            Self::Find(it) => it.contains.is_some(),
            _ => false,
        }
    }
}
