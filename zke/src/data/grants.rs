//! Warns when nodes leave the protection of their grants. A tenant's nodes often have open ACLs, so
//! a copy is open to everybody.

use anyhow::Result;
use node_core::replica::confinement::subtree_of_grant;
use node_core::replica::path::GRANTS;

use crate::output::{self, count};
use crate::view::{Detail, View, is_within};

/// Warns of the grants that protect nodes at or below `top`, but not their `copy`. Only the
/// superuser can read them.
pub(super) async fn warn_of_lost(view: &View, top: &str, copy: Option<&str>) -> Result<()> {
    let parent = view.read(vec![(GRANTS.into(), true)], Detail::Stat).await?;
    let names = parent.iter().flatten().flat_map(|it| &it.children);
    let grants = view
        .read(
            names
                .map(|name| (format!("{GRANTS}/{name}"), false))
                .collect(),
            Detail::Data,
        )
        .await?;
    let subtrees = grants
        .iter()
        .flatten()
        .filter_map(|it| subtree_of_grant(it.bytes()));
    warn(subtrees.filter(|it| {
        (is_within(it, top) || is_within(top, it)) && !copy.is_some_and(|copy| is_within(copy, it))
    }));
    Ok(())
}

pub(super) fn warn(mut subtrees: impl Iterator<Item = String>) {
    if let Some(first) = subtrees.next() {
        output::warn(format!(
            "this drops {}, first that of {first}, so only ACLs protect the copy. Create grants for it, or use `backup` and `restore`",
            count(subtrees.count() + 1, "grant")
        ));
    }
}
