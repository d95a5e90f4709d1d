//! Carries sequence numbers over, so that a copy gives none twice. Only the creation of a child
//! raises one.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use node_client::{Client, CreateMode, Error, OpCode, op};
use node_core::replica::path;

use crate::output::Progress;

/// The number of a node's next sequential child, from its stat (docs/internals/protocol.md §2.4).
pub(super) fn next(cversion: i32, num_children: i32) -> i32 {
    (cversion.wrapping_add(num_children).cast_unsigned() / 2).cast_signed()
}

/// Creates and deletes a child of each node, as often as given. Both are in one transaction, so no
/// client sees the child.
pub(super) async fn raise(client: &Client, lacks: &BTreeMap<String, usize>) -> Result<()> {
    let progress = Progress::start("raising sequence numbers");
    let mut multis = lacks.iter().flat_map(|(path, lack)| {
        let most = (MULTI_BYTES / (2 * path.len() + PAIR_BYTES)).max(1);
        (0..*lack)
            .step_by(most)
            .map(move |done| (path, most.min(lack - done)))
    });
    loop {
        let send = |(path, pairs): (&'_ String, usize)| {
            let child = path::join(path, "zke-sequence");
            let pair = [
                op::create(&child, "", CreateMode::Persistent),
                op::delete(&child, None),
            ];
            (
                path.clone(),
                client.multi(pair.iter().cycle().take(2 * pairs).cloned()),
            )
        };
        let replies = Vec::from_iter(multis.by_ref().take(IN_FLIGHT).map(send));
        if replies.is_empty() {
            return Ok(());
        }
        for (path, reply) in replies {
            progress.set(format!("raising the sequence number of {path}"));
            let raised = reply.await.map_err(|error| match error {
                // The position within the transaction means nothing to the user.
                Error::Aborted { code, .. } => Error::Refused {
                    code,
                    op: OpCode::Multi,
                    path: path.clone(),
                },
                other => other,
            });
            raised.context("the nodes are written, but sequence numbers may be given again (--no-sequence accepts that)")?;
        }
    }
}

/// Far below the usual `jute.maxbuffer`.
const MULTI_BYTES: usize = 60_000;
const PAIR_BYTES: usize = 120;
const IN_FLIGHT: usize = 32;
