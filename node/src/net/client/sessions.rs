//! Answers `ReadSessions`.

use std::io::Write;
use std::sync::Arc;

use bytes::Bytes;
use node_core::proto::code::ErrorCode;
use zoo::sessions::Event;

use crate::clients::seen::{now_ms, with_line};
use crate::shared::Shared;

/// The next cursor, and a page of lines. A negative cursor is the least id of the connections that
/// are still to be listed. They come after the journal.
pub(super) async fn page(
    shared: Arc<Shared>,
    cursor: i64,
    since_ms: i64,
) -> Result<Bytes, ErrorCode> {
    let read = move || {
        let mut page = vec![0; 8];
        let next = match u64::try_from(cursor) {
            Ok(cursor) => match shared.journal.read(cursor, since_ms, &mut page)? {
                0 => -1,
                next => next.cast_signed(),
            },
            Err(_) => present(&shared, (!cursor).cast_unsigned(), &mut page)?,
        };
        page[..8].copy_from_slice(&next.to_be_bytes());
        std::io::Result::Ok(page.into())
    };
    let page = tokio::task::spawn_blocking(read).await;
    page.expect("it does not panic").map_err(|error| {
        tracing::warn!(%error, "cannot read the journal of sessions");
        ErrorCode::SYSTEM_ERROR
    })
}

fn present(shared: &Shared, from: u64, page: &mut Vec<u8>) -> std::io::Result<i64> {
    let mut all = Vec::from_iter(shared.connections.lock().values().cloned());
    all.retain(|it| it.id.0 >= from && it.session().0 != 0);
    all.sort_unstable_by_key(|it| it.id.0);
    for connection in all.iter().take(CONNECTIONS) {
        let since_ms = now_ms() - connection.established.elapsed().as_millis() as i64;
        with_line(connection, Event::Present, since_ms, |line| {
            write!(page, "{line}")
        })?;
    }
    Ok(all.get(CONNECTIONS).map_or(0, |it| !it.id.0.cast_signed()))
}

/// So many lines fit into a reply.
const CONNECTIONS: usize = 2000;
