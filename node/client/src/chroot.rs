//! The prefix that a client adds to its paths and removes from those of the server.

use std::sync::Arc;

use node_wire::proto::client::multi::MultiResult;
use node_wire::proto::client::{CreateMode, CreateRequest, OpCode, Request, Response};

use crate::error::Error;

/// A path without a slash at its end. Empty for the real root.
#[derive(Clone, Debug, Default)]
pub(crate) struct Chroot(Arc<str>);

impl Chroot {
    /// The root at `path` below this one.
    pub(crate) fn below(&self, path: &str) -> Result<Self, Error> {
        let mut names = path.split_terminator('/');
        if names.next() != Some("") || names.any(|name| matches!(name, "" | "." | "..")) {
            return Err(Error::Invalid(format!(
                "the chroot {path:?} is not a path like /apps/shop"
            )));
        }
        Ok(Self([&self.0, path.trim_end_matches('/')].concat().into()))
    }

    /// Turns the paths of a request into those of the server.
    pub(crate) fn enter(&self, request: &mut Request) -> Result<(), Error> {
        // "/" names the root itself, unless it is only the beginning of a name.
        let is_prefix = match request {
            Request::Multi(ops) | Request::MultiRead(ops) => {
                return ops.iter_mut().try_for_each(|op| self.enter(op));
            }
            Request::Create(create) => {
                CreateMode::from_flags(create.flags).is_some_and(CreateMode::is_sequential)
            }
            Request::GetEphemerals { prefix } => {
                prefix.get_or_insert_with(|| "/".into());
                true
            }
            _ => false,
        };
        let Some(path) = path_of(request) else {
            return Ok(());
        };
        if !path.starts_with('/') {
            return Err(Error::Invalid(format!(
                "the path {path:?} must begin with a slash"
            )));
        }
        if path == "/" && !is_prefix && !self.0.is_empty() {
            path.clear();
        }
        path.insert_str(0, &self.0);
        Ok(())
    }

    /// Turns the paths of a response into those of the client.
    pub(crate) fn leave(&self, op: OpCode, mut response: Response) -> Response {
        match &mut response {
            _ if self.0.is_empty() => {}
            Response::Path(path) | Response::PathStat(path, _) => *path = self.strip(path).into(),
            Response::Names(paths) if op == OpCode::GetEphemerals => {
                *paths = paths.iter().map(|path| self.strip(path)).collect()
            }
            Response::Multi(results) => {
                for result in results {
                    if let MultiResult::Create(path) | MultiResult::Create2(path, _) = result {
                        *path = self.strip(path).into();
                    }
                }
            }
            _ => {}
        }
        response
    }

    pub(crate) fn strip<'a>(&self, path: &'a str) -> &'a str {
        match path.strip_prefix(&*self.0) {
            Some("") => "/",
            rest => rest.unwrap_or(path),
        }
    }
}

/// The path of a request, if any client may send it and it has exactly one.
pub(crate) fn path_of(request: &mut Request) -> Option<&mut String> {
    match request {
        Request::Create(CreateRequest { path, .. })
        | Request::Delete { path, .. }
        | Request::Exists { path, .. }
        | Request::GetData { path, .. }
        | Request::SetData { path, .. }
        | Request::GetAcl { path }
        | Request::SetAcl { path, .. }
        | Request::GetChildren { path, .. }
        | Request::GetChildren2 { path, .. }
        | Request::GetAllChildrenNumber { path }
        | Request::GetStoredStat { path }
        | Request::GetSomeChildren { path }
        | Request::GetEphemerals { prefix: Some(path) }
        | Request::FilteredList { path, .. }
        | Request::DetailedList { path, .. }
        | Request::CheckNotExists { path, .. }
        | Request::CheckStat { path, .. }
        | Request::RemoveRecursive { path, .. }
        | Request::Sync { path }
        | Request::Check { path, .. }
        | Request::AddWatch { path, .. }
        | Request::CheckWatches { path, .. }
        | Request::RemoveWatches { path, .. } => Some(path),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::op;

    #[test]
    fn no_path_leads_out_of_the_root() {
        let root = Chroot::default().below("/app/").unwrap();
        let entered = |mut request| root.enter(&mut request).map(|()| request);
        let numbered = |path| op::create(path, "", CreateMode::PersistentSequential);
        assert_eq!(entered(op::get("/")), Ok(op::get("/app")));
        assert_eq!(entered(numbered("/")), Ok(numbered("/app/")));
        assert!(entered(Request::MultiRead(vec![op::get("le")])).is_err());
        for wrong in ["", "a", "//", "/a//b", "/.."] {
            assert!(root.below(wrong).is_err(), "{wrong}");
        }
    }
}
