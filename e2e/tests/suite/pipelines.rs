//! A session that sends reads and writes without waiting gets the same replies and watch events as
//! from Apache, in the same order.

use std::io::{Read, Write};

use anyhow::{Result, ensure};
use bytes::BytesMut;
use e2e::client::{self, Client};
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec};
use fastrand::Rng;
use node_core::jute::Reader;
use node_core::proto::client::{CreateRequest, OpCode, ReplyHeader, Request};
use node_core::proto::data::{AclList, Stat};

#[test]
fn replies_and_events_are_apaches_through_the_leader_a_follower_and_an_observer() -> Result<()> {
    let _alone = crate::alone("pipelined reads and writes");
    let ours = Ensemble::start(&Spec::new(Kind::Ours, 2, 1))?;
    let apache = Ensemble::start(&Spec::new(Kind::Apache, 2, 1))?;
    let mut events = 0;
    for seed in 0..depth::pick(6, 60) {
        let requests = script(seed);
        let found = transcript(&ours, seed as usize % 3, &requests)?;
        let expected = transcript(&apache, seed as usize % 3, &requests)?;
        for (found, expected) in found.iter().zip(&expected) {
            ensure!(
                found == expected,
                "seed {seed}: {found}, but Apache has {expected}"
            );
        }
        events += found.len() - requests.len();
    }
    say(format!("{events} events are at Apache's places"));
    ensure!(events > 100, "too few watches have fired");
    ours.passed().and(apache.passed())
}

/// Requests for a few nodes, so that most reads are about one that a neighbour writes.
fn script(seed: u64) -> Vec<Request> {
    let mut random = Rng::with_seed(seed);
    let root = format!("/{seed}");
    let create = |path| {
        Request::Create(CreateRequest {
            op: OpCode::Create,
            path,
            data: None,
            acl: AclList::open(),
            flags: 0,
            ttl: -1,
        })
    };
    let next = |n: usize| {
        let path = format!("{root}/{}", random.u8(..3));
        let (watch, version) = (random.bool(), -1);
        let set = |path| Request::SetData {
            path,
            data: Some(n.to_string().into()),
            version,
        };
        match random.u8(..24) {
            0 | 1 => create(path),
            2 => Request::Delete { path, version },
            3..=5 => set(path),
            6 => Request::Multi(vec![set(path), set(root.clone())]),
            7 => Request::AddWatch { path, mode: 0 },
            8 | 9 => Request::RemoveWatches {
                path,
                watcher_type: 3,
            },
            10 => Request::GetAllChildrenNumber { path: root.clone() },
            11..=14 => Request::GetChildren {
                path: root.clone(),
                watch,
            },
            15..=18 => Request::Exists { path, watch },
            _ => Request::GetData { path, watch },
        }
    };
    [create(root.clone())]
        .into_iter()
        .chain((0..600).map(next))
        .collect()
}

/// Sends all requests at once. Returns a line for each frame up to the last reply, with zxids
/// counted from the first.
fn transcript(ensemble: &Ensemble, member: usize, requests: &[Request]) -> Result<Vec<String>> {
    let mut stream =
        Client::open_within(MAX_WAIT, ensemble.addresses()[member], MAX_WAIT, None)?.into_stream();
    let mut frames = BytesMut::new();
    for (request, xid) in requests.iter().zip(0..) {
        client::Request::of(request).write_frame(xid, &mut frames);
    }
    // A session that expired later would take a zxid from another script.
    client::Request::close().write_frame(requests.len() as i32, &mut frames);
    stream.write_all(&frames)?;
    stream.flush()?;
    let (mut lines, mut first) = (Vec::new(), None);
    loop {
        let mut len = [0; 4];
        stream.read_exact(&mut len)?;
        let mut frame = vec![0; u32::from_be_bytes(len) as usize];
        stream.read_exact(&mut frame)?;
        let mut body = Reader::new(frame);
        let ReplyHeader { xid, zxid, err } = body.read()?;
        let text = match usize::try_from(xid).map(|index| requests.get(index)) {
            Err(_) => format!(
                "event {} {} {}",
                body.read::<i32>()?,
                body.read::<i32>()?,
                body.read::<String>()?
            ),
            Ok(None) => return Ok(lines),
            Ok(Some(request)) if err != 0 => format!("{request:?}: error {err}"),
            Ok(Some(request)) => format!("{request:?}: {}", content(request, &mut body)?),
        };
        lines.push(format!(
            "{xid} at {}: {text}",
            zxid.0 - *first.get_or_insert(zxid.0)
        ));
    }
}

/// The part of a reply that depends neither on the clock nor on a hash table's order.
fn content(request: &Request, body: &mut Reader) -> Result<String> {
    Ok(match request {
        Request::GetData { .. } => format!(
            "{:?} {}",
            body.read::<Option<bytes::Bytes>>()?,
            body.read::<Stat>()?.version
        ),
        Request::Exists { .. } | Request::SetData { .. } => {
            body.read::<Stat>()?.version.to_string()
        }
        Request::GetAllChildrenNumber { .. } => body.read::<i32>()?.to_string(),
        Request::GetChildren { .. } => {
            let mut names: Vec<String> = body.read()?;
            names.sort();
            names.join(",")
        }
        _ => String::new(),
    })
}
