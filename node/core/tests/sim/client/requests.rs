//! The random requests of a client.

use bytes::Bytes;
use node_core::jute::Reader;
use node_core::proto::client::{CreateRequest, OpCode, Request};
use node_core::proto::data::{AclList, Stat};

use super::Client;
use crate::grants;
use crate::rng::Rng;

pub(crate) const ROOTS: [&str; 3] = ["/a", "/b", "/c"];

pub(crate) fn create(path: String, flags: i32, data: Bytes) -> Request {
    Request::Create(CreateRequest {
        op: OpCode::Create,
        path,
        data: Some(data),
        acl: AclList::open(),
        flags,
        ttl: -1,
    })
}

fn some_path(rng: &mut Rng) -> String {
    let root = rng.pick(&ROOTS).unwrap();
    if rng.one_in(4) {
        return root.to_owned();
    }
    format!("{root}/{}", rng.range(0, 4))
}

impl Client {
    pub(crate) fn of_click_house() -> Self {
        Self {
            uses_extensions: true,
            ..Self::default()
        }
    }

    fn extension(&self, rng: &mut Rng, data: Bytes) -> Request {
        let (path, version) = (some_path(rng), self.some_version(rng));
        match rng.range(0, 7) {
            0 => Request::CheckNotExists { path, version },
            1 | 2 => Request::RemoveRecursive {
                path,
                limit: rng.range(0, 9) as i32,
            },
            3 => {
                let mut stat: Stat = Reader::new(Bytes::from_static(&[0xff; 68])).read().unwrap();
                stat.num_children = self.some_version(rng);
                Request::CheckStat {
                    path,
                    version,
                    stat,
                }
            }
            _ => Request::Create(CreateRequest {
                op: OpCode::CreateIfNotExists,
                path,
                data: Some(data),
                acl: AclList::open(),
                flags: rng.one_in(4).into(),
                ttl: -1,
            }),
        }
    }

    /// An expected version: sometimes a random one, otherwise −1 for any. Clients that reuse
    /// request numbers always take −1, so that the checkers can tell their requests apart.
    fn some_version(&self, rng: &mut Rng) -> i32 {
        if rng.one_in(3) && !self.recounts {
            rng.range(0, 4) as i32
        } else {
            -1
        }
    }

    pub(super) fn write(&self, rng: &mut Rng) -> Request {
        let data = Bytes::copy_from_slice(&rng.next().to_be_bytes());
        if self.changes_grants && !rng.one_in(3) {
            return grants::some_change(rng);
        }
        if self.uses_extensions && rng.one_in(2) {
            return self.extension(rng, data);
        }
        let root = rng.pick(&ROOTS).unwrap();
        match rng.range(0, 40) {
            0..=7 => create(some_path(rng), 0, data),
            8..=11 => create(some_path(rng), 1, data),
            12..=15 => create(format!("{root}/s-"), 2, data),
            16..=19 => create(format!("{root}/e-"), 3, data),
            20..=23 => {
                let path = rng.pick(&self.known.iter().collect::<Vec<_>>()).cloned();
                let path = path.filter(|_| !rng.one_in(3));
                Request::Delete {
                    path: path.unwrap_or_else(|| some_path(rng)),
                    version: self.some_version(rng),
                }
            }
            24 => Request::Check {
                path: some_path(rng),
                version: self.some_version(rng),
            },
            25..=31 => Request::SetData {
                path: some_path(rng),
                data: Some(data),
                version: self.some_version(rng),
            },
            _ => Request::Multi(self.some_ops(rng)),
        }
    }

    fn some_ops(&self, rng: &mut Rng) -> Vec<Request> {
        let count = rng.range(1, 4);
        let op = |_| match rng.range(0, 3) {
            0 => Request::Check {
                path: some_path(rng),
                version: self.some_version(rng),
            },
            _ => match self.write(rng) {
                Request::Multi(mut ops) => ops.remove(0),
                op => op,
            },
        };
        (0..count).map(op).collect()
    }

    pub(super) fn read(rng: &mut Rng) -> Request {
        let (path, watch) = (some_path(rng), rng.one_in(2));
        match rng.range(0, 3) {
            0 => Request::Exists { path, watch },
            1 => Request::GetData { path, watch },
            _ => Request::GetChildren2 { path, watch },
        }
    }
}
