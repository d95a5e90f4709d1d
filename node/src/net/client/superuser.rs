//! The requests that only the superuser may send. They reach every node, whatever its ACL, and the
//! log also has deleted data. So neither `skipACL` nor the ACL of the root opens them.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use bytes::{Buf, Bytes};
use node_core::proto::client::{OpCode, ReplyHeader, Request, Response, write_reply};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::Id;
use node_core::replica::acl;

use super::{sessions, top};
use crate::admin::shedding::shed;
use crate::clients::outbox::Connection;
use crate::inbox::{Message, Report};
use crate::net::shipping::Position;
use crate::shared::Shared;

/// True if a client with these identities may send the operation.
pub(super) fn may_send(op: OpCode, ids: &[Id]) -> bool {
    op.is_client_request() || op.is_for_superuser() && ids.iter().any(|id| id.scheme == acl::SUPER)
}

/// Answers such a read, or refuses any such request from another client. The superuser's writes go
/// to the driver instead.
pub(super) async fn answer(
    (shared, report): (&Arc<Shared>, &Report),
    connection: &Connection,
    position: &mut Position,
    op: OpCode,
    mut frame: Bytes,
) {
    let (asked, xid, _op) = (Instant::now(), frame.get_i32(), frame.get_i32());
    let is_allowed = may_send(op, &connection.ids.lock());
    let result = match is_allowed.then(|| Request::decode(op, frame)) {
        None => Err(ErrorCode::NO_AUTH),
        Some(Ok(Request::ReadLog { from })) => position.log(shared, from).await.map(Response::Log),
        Some(Ok(Request::ReadSnapshot { not_after, offset })) => {
            let part = position.snapshot(shared, not_after, offset).await;
            if let (Ok(part), 0) = (&part, offset) {
                tracing::info!(client = %connection.peer, zxid = %part.zxid, "sending a snapshot to the superuser");
            }
            part.map(Response::Snapshot)
        }
        Some(Ok(Request::ShedClients { count, newest })) => usize::try_from(count)
            .map(|count| Response::Number(shed(shared, newest, |_| count) as i32))
            .map_err(|_| ErrorCode::BAD_ARGUMENTS),
        Some(Ok(Request::MoveLeader { to })) => {
            let (sender, refusal) = tokio::sync::oneshot::channel();
            report.send(Message::MoveLeader(to, sender));
            let refusal = refusal.await.map(Response::Refusal);
            refusal.map_err(|_| ErrorCode::SYSTEM_ERROR)
        }
        Some(Ok(Request::Top { window_ms })) => {
            Ok(Response::Top(top::answer(shared, window_ms).await))
        }
        Some(Ok(Request::ReadSessions { cursor, since_ms })) => {
            let page = sessions::page(shared.clone(), cursor, since_ms).await;
            page.map(|it| Response::Token(Some(it)))
        }
        Some(_) => Err(ErrorCode::MARSHALLING_ERROR),
    };
    // The events up to this zxid are in the outbox already.
    let zxid = shared.replica.read().last_zxid();
    let err = result.as_ref().err().map_or(0, |code| code.0);
    connection.push(|out| write_reply(ReplyHeader { xid, zxid, err }, result.as_ref().ok(), out));
    connection.sent.fetch_add(1, Ordering::Relaxed);
    shared.metrics.counted.sent.add(1);
    let (at, took) = (connection.established.elapsed(), asked.elapsed());
    connection
        .outbox
        .lock()
        .answered
        .note((op, xid, zxid), at, took);
}
