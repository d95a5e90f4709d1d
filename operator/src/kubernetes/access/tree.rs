//! A tenant's nodes, written as the superuser. Each function may be interrupted and repeated, and
//! writes only what differs.
//!
//! ```text
//! /search                                  marked as the operator's
//! /search/solr                             the subtree
//! /zookeeper/quota/search/solr/…           its limits and usage
//! /zookeeper/grants/access.search.solr     the subtree and its identity; without the identity once
//! that is withdrawn /zookeeper/grants/issued.search.solr     a certificate cannot be revoked, so
//! this keeps its subject confined for good
//! ```

use futures::future::join_all;
use node_client::{Acl, Client, CreateMode, CreateOptions, Error, ErrorCode, Id, perms};

use crate::crd::sharing::Quota;
use crate::tenant::{GRANT_PREFIX, GRANTS, Tenant};

/// False if the tenant's subtree may hold somebody else's data. It does not if the node of its
/// namespace is the operator's, or if the subtree is newer than the time, in ms, since which it has
/// been `promised` to the tenant.
pub(super) async fn claim(
    zk: &Client,
    tenant: &Tenant,
    promised: Option<i64>,
) -> Result<bool, Error> {
    let parent = create_if_missing(zk, &tenant.parent(), MARK, perms::READ).await?;
    if parent.trim() == MARK {
        return Ok(true);
    }
    let root = zk.exists(&tenant.path()).await?;
    Ok(promised.is_some_and(|since| root.is_none_or(|it| it.ctime >= since)))
}

/// Takes over the node of a namespace that applications have made on the way to their subtrees,
/// once it holds nothing else.
async fn mark_parent(zk: &Client, tenant: &Tenant) -> Result<(), Error> {
    let parent = tenant.parent();
    if read(zk, &parent).await?.as_deref() != Some("") {
        return Ok(());
    }
    for name in children(zk, &parent).await? {
        match Tenant::new(tenant.namespace(), &name) {
            Some(other) if zk.exists(&grant_node(&other)).await?.is_some() => {}
            _ => return Ok(()),
        }
    }
    zk.set_acl(&parent, acl("world", "anyone", perms::READ), None)
        .await?;
    zk.set(&parent, MARK, None).await.map(drop)
}

/// A grant for some of the tenant's subtree that the operator cannot rely on. Anybody could make
/// one before the servers confined clients.
pub(super) async fn foreign_grant(zk: &Client, tenant: &Tenant) -> Result<Option<String>, Error> {
    let inside = format!("{}/", tenant.path());
    let is_inside = |line: &str| format!("{}/", line.trim()).starts_with(&inside);
    for name in children(zk, GRANTS).await? {
        let node = format!("{GRANTS}/{name}");
        let (data, stat) = zk.get(&node).await?;
        let text = String::from_utf8_lossy(&data);
        let is_foreign = match node == grant_node(tenant) {
            // Its data is replaced. But an ephemeral node or a container could vanish, and leave
            // the subtree open.
            true => stat.ephemeral_owner != 0 || stat.cversion != 0,
            false => text.trim_start_matches('\u{feff}').lines().any(is_inside),
        };
        if is_foreign {
            return Ok(Some(node));
        }
    }
    Ok(None)
}

/// Gives a tenant its subtree. The `identity`, as `scheme:id`, gets in only when the quota is
/// there.
pub(super) async fn grant(
    zk: &Client,
    tenant: &Tenant,
    identity: &str,
    quota: Quota,
) -> Result<(), Error> {
    let path = tenant.path();
    let is_new = zk.exists(&path).await?.is_none();
    let (scheme, id) = identity.split_once(':').expect("an identity has a scheme");
    let own = acl(scheme, id, perms::ALL);
    if is_new {
        zk.create(&path, "", persistent(own.clone())).await?;
    }
    limit(zk, tenant, quota).await?;
    create_if_missing(zk, GRANTS, "", NOTHING).await?;
    if scheme == "x509" {
        let node = format!("{GRANTS}/issued.{}", tenant.user());
        put(zk, &node, &format!("{NO_SUBTREE}\n{identity}"), NOTHING).await?;
    }
    if !is_granted(zk, tenant, identity).await? {
        // Only for a new identity: afterwards, the ACL is the application's own affair.
        zk.set_acl(&path, own, None).await?;
        put(
            zk,
            &grant_node(tenant),
            &grant_text(tenant, identity),
            NOTHING,
        )
        .await?;
    }
    mark_parent(zk, tenant).await
}

/// True if this identity has the tenant's subtree.
pub(super) async fn is_granted(
    zk: &Client,
    tenant: &Tenant,
    identity: &str,
) -> Result<bool, Error> {
    Ok(read(zk, &grant_node(tenant)).await? == Some(grant_text(tenant, identity)))
}

fn grant_text(tenant: &Tenant, identity: &str) -> String {
    format!("{}\n{identity}", tenant.path())
}

/// Makes a grant from before the promotion at this zxid this ensemble's own.
pub(super) async fn adopt(zk: &Client, tenant: &Tenant, promoted_at: u64) -> Result<(), Error> {
    let (data, stat) = zk.get(&grant_node(tenant)).await?;
    if stat.mzxid.0.cast_unsigned() <= promoted_at {
        zk.set(&grant_node(tenant), data, Some(stat.version))
            .await?;
    }
    Ok(())
}

/// The tenants whose grant has an identity, and was written after this zxid.
pub(super) async fn admitted(zk: &Client, after: u64) -> Result<Vec<Tenant>, Error> {
    let mut all = Vec::new();
    for name in children(zk, GRANTS).await? {
        if let Some(tenant) = name.strip_prefix(GRANT_PREFIX).and_then(Tenant::of_user)
            && let Some((data, stat)) = if_there(zk.get(&grant_node(&tenant)).await)?
            && data != tenant.path()
            && stat.mzxid.0.cast_unsigned() > after
        {
            all.push(tenant);
        }
    }
    Ok(all)
}

/// What the servers have counted for the tenant's subtree.
pub(super) async fn usage(zk: &Client, tenant: &Tenant) -> Result<Option<Quota>, Error> {
    let node = format!("{}/zookeeper_stats", quota_node(&tenant.path()));
    Ok(read(zk, &node).await?.map(|text| {
        let number = |key| {
            text.split(',')
                .find_map(|it| it.strip_prefix(key)?.parse().ok())
        };
        Quota {
            nodes: number("count="),
            bytes: number("bytes="),
        }
    }))
}

/// Locks a tenant out, and keeps its subtree closed. False if it has no grant.
pub(super) async fn withdraw(zk: &Client, tenant: &Tenant) -> Result<bool, Error> {
    Ok(if_there(zk.set(&grant_node(tenant), tenant.path(), None).await)?.is_some())
}

/// Deletes a tenant's subtree. Without a grant the path was never the tenant's, and stays.
pub(super) async fn erase(zk: &Client, tenant: &Tenant) -> Result<(), Error> {
    if withdraw(zk, tenant).await? {
        for root in [
            tenant.path(),
            quota_node(&tenant.path()),
            grant_node(tenant),
        ] {
            delete_tree(zk, root).await?;
        }
    }
    Ok(())
}

/// Writes the nodes of docs/internals/protocol.md §2.9. Servers count the subtree when the second
/// one is created.
async fn limit(zk: &Client, tenant: &Tenant, quota: Quota) -> Result<(), Error> {
    let node = quota_node(&tenant.path());
    for folder in [&quota_node(&tenant.parent()), &node] {
        create_if_missing(zk, folder, "", perms::READ).await?;
    }
    let [bytes, nodes] = [quota.bytes, quota.nodes].map(|it| it.unwrap_or(-1));
    let limits = format!("count=-1,bytes=-1=;byteHardLimit={bytes};countHardLimit={nodes}");
    put(
        zk,
        &format!("{node}/zookeeper_limits"),
        &limits,
        perms::READ,
    )
    .await?;
    create_if_missing(
        zk,
        &format!("{node}/zookeeper_stats"),
        "count=0,bytes=0",
        perms::READ,
    )
    .await?;
    Ok(())
}

async fn delete_tree(zk: &Client, root: String) -> Result<(), Error> {
    let mut stack = vec![root];
    while let Some(path) = stack.pop() {
        let mut inner = Vec::new();
        for names in children(zk, &path).await?.chunks(DELETES_IN_FLIGHT) {
            let paths: Vec<String> = names.iter().map(|name| format!("{path}/{name}")).collect();
            let answers = join_all(paths.iter().map(|it| zk.delete(it, None))).await;
            for (child, answer) in paths.into_iter().zip(answers) {
                match if_there(answer) {
                    Ok(_) => {}
                    Err(error) if error.code() == Some(ErrorCode::NOT_EMPTY) => inner.push(child),
                    Err(error) => return Err(error),
                }
            }
        }
        if inner.is_empty() {
            if_there(zk.delete(&path, None).await)?;
        } else {
            stack.push(path);
            stack.append(&mut inner);
        }
    }
    Ok(())
}

async fn put(zk: &Client, path: &str, text: &str, anyone: i32) -> Result<(), Error> {
    if create_if_missing(zk, path, text, anyone).await? != text {
        zk.set(path, text.to_owned(), None).await?;
    }
    Ok(())
}

/// Returns the node's data. `anyone` has the permissions of all clients on a new node.
async fn create_if_missing(
    zk: &Client,
    path: &str,
    text: &str,
    anyone: i32,
) -> Result<String, Error> {
    if let Some(found) = read(zk, path).await? {
        return Ok(found);
    }
    zk.create(
        path,
        text.to_owned(),
        persistent(acl("world", "anyone", anyone)),
    )
    .await?;
    Ok(text.to_owned())
}

async fn read(zk: &Client, path: &str) -> Result<Option<String>, Error> {
    let found = if_there(zk.get(path).await)?;
    Ok(found.map(|(data, _)| String::from_utf8_lossy(&data).into_owned()))
}

async fn children(zk: &Client, path: &str) -> Result<Vec<String>, Error> {
    let found = if_there(zk.children(path).await)?;
    Ok(found.map(|(names, _)| names).unwrap_or_default())
}

fn if_there<T>(answer: Result<T, Error>) -> Result<Option<T>, Error> {
    match answer {
        Err(error) if error.code() == Some(ErrorCode::NO_NODE) => Ok(None),
        answer => answer.map(Some),
    }
}

fn persistent(acl: Vec<Acl>) -> CreateOptions {
    CreateOptions::from(CreateMode::Persistent).acl(acl)
}

fn acl(scheme: &str, id: &str, perms: i32) -> Vec<Acl> {
    let (scheme, id) = (scheme.into(), id.into());
    vec![Acl {
        perms,
        id: Id { scheme, id },
    }]
}

fn grant_node(tenant: &Tenant) -> String {
    format!("{GRANTS}/{GRANT_PREFIX}{}", tenant.user())
}

fn quota_node(path: &str) -> String {
    format!("/zookeeper/quota{path}")
}

/// The data of a namespace's node.
pub(super) const MARK: &str = "ZooKeeperAccess";
const NO_SUBTREE: &str = "-";
const NOTHING: i32 = 0;
const DELETES_IN_FLIGHT: usize = 200;
