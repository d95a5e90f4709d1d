//! A sample of the recent requests, in which the heavy hitters show: clients, paths, parents and
//! operations alike.
//!
//! Each request is picked with a chance of one in `gap`, and then stands for that many. The gap
//! follows the load, so a quiet server keeps every request, and a busy one about [`PER_SECOND`].
//! Nothing is added up here. So any number of viewers can share the samples, and put those of
//! several servers together.

use std::collections::VecDeque;
use std::net::SocketAddr;

use bytes::Bytes;

use crate::limits::{SAMPLED_PATH_BYTES, SAMPLES, SAMPLING_WINDOW_MS};
use crate::proto::client::{Activity, OpCode, Sample};
use crate::zxid::{SessionId, Time};

/// The samples of one server.
#[derive(Debug, Default)]
pub struct Samples {
    /// The oldest comes first.
    kept: VecDeque<Kept>,
    /// The time since which no sample is missing.
    since: Time,
    /// The end of sampling, unless somebody looks again; `None` while nobody looks.
    until: Option<Time>,
    /// The current second.
    second: u64,
    /// The requests in the second before it, and in that one.
    requests: [u32; 2],
}

#[derive(Debug)]
struct Kept {
    at: Time,
    client: (SessionId, SocketAddr),
    op: OpCode,
    /// In place, because an allocation would double the cost of a sample.
    path: [u8; SAMPLED_PATH_BYTES],
    path_len: usize,
    weight: u32,
}

impl Samples {
    /// The number of requests for each sample; 0 while nobody looks.
    #[must_use]
    pub fn gap(&self) -> u32 {
        let [before, current] = self.requests;
        self.until
            .map_or(0, |_| 1 + before.max(current) / PER_SECOND)
    }

    /// Keeps a request that was picked at this `gap`. The frame is without its length.
    pub fn add(&mut self, now: Time, client: (SessionId, SocketAddr), frame: &[u8], gap: u32) {
        if self.until < Some(now) {
            *self = Self::default();
            return;
        }
        let op = number(frame, 4).and_then(OpCode::from_number);
        let Some(op) = op.filter(|op| *op != OpCode::Top) else {
            return;
        };
        self.count(now, gap);
        if self.kept.len() == SAMPLES
            && let Some(oldest) = self.kept.pop_front()
        {
            self.since = oldest.at;
        }
        let start = path(op, frame).unwrap_or_default();
        self.kept.push_back(Kept {
            at: now,
            client,
            op,
            path: [0; SAMPLED_PATH_BYTES],
            path_len: start.len(),
            weight: gap,
        });
        let kept = self.kept.back_mut().expect("one was just added");
        kept.path[..start.len()].copy_from_slice(start);
    }

    /// Returns the samples of the last `window_ms`, without any clients. Sampling goes on for
    /// another window, and a little longer.
    pub fn look(&mut self, now: Time, window_ms: u64) -> Activity {
        let window_ms = window_ms.min(SAMPLING_WINDOW_MS);
        if self.until.is_none() {
            self.since = now;
            self.kept.reserve_exact(SAMPLES);
        }
        self.until = self.until.max(Some(now.after(window_ms + GRACE_MS)));
        // After a flood, the gap may be too wide for any sample to come and narrow it.
        self.count(now, 0);
        let begin = self.since.max(Time(now.0.saturating_sub(window_ms)));
        let sample = |it: &Kept| Sample {
            session: it.client.0,
            address: it.client.1.to_string(),
            op: it.op as i32,
            path: Bytes::copy_from_slice(&it.path[..it.path_len]),
            weight: it.weight.cast_signed(),
        };
        let recent = self.kept.iter().filter(|it| it.at >= begin);
        Activity {
            covered_ms: (now.0 - begin.0) as i32,
            samples: recent.map(sample).collect(),
            clients: Vec::new(),
        }
    }

    fn count(&mut self, now: Time, requests: u32) {
        let second = now.0 / 1000;
        self.requests = match second - std::mem::replace(&mut self.second, second) {
            0 => [self.requests[0], self.requests[1].saturating_add(requests)],
            1 => [self.requests[1], requests],
            _ => [0, requests],
        };
    }
}

/// Picks among the requests of one connection. Steps of the golden ratio spread the picks evenly,
/// and follow no rhythm of a client.
#[derive(Clone, Copy, Debug)]
pub struct Picker(u32);

impl Picker {
    /// Each connection starts elsewhere, so that those with a single request have their chance.
    #[must_use]
    pub fn new(connection: u64) -> Self {
        Self((connection as u32).wrapping_mul(0x6a09_e667))
    }

    /// True for one in `gap` calls, and never if that is 0.
    #[inline]
    pub fn picks(&mut self, gap: u32) -> bool {
        gap != 0 && {
            self.0 = self.0.wrapping_add(0x9e37_79b9);
            self.0.checked_mul(gap).is_some()
        }
    }
}

/// The start of the first path. The operations are named, because the text at this place in others
/// may be a password.
fn path(op: OpCode, frame: &[u8]) -> Option<&[u8]> {
    use OpCode::*;
    let at = match op {
        Create | Create2 | CreateContainer | CreateTtl | CreateIfNotExists | Delete | Exists
        | GetData | SetData | GetAcl | SetAcl | GetChildren | GetChildren2 | Sync
        | GetAllChildrenNumber | GetEphemerals | AddWatch | CheckWatches | RemoveWatches
        | FilteredList | DetailedList | CheckNotExists | CheckStat | RemoveRecursive | Restore => 8,
        // The header of the first operation comes in between.
        Multi | MultiRead => 8 + 9,
        _ => return None,
    };
    let len = usize::try_from(number(frame, at)?).ok()?;
    frame[at + 4..].get(..len.min(SAMPLED_PATH_BYTES))
}

fn number(frame: &[u8], at: usize) -> Option<i32> {
    Some(i32::from_be_bytes(*frame.get(at..)?.first_chunk()?))
}

/// The samples that a steady load yields each second, at most.
const PER_SECOND: u32 = 256;

/// How late a viewer may be for its next look.
const GRACE_MS: u64 = 10_000;

#[cfg(test)]
mod tests {
    use bytes::{BufMut, BytesMut};

    use super::*;
    use crate::proto::client::Request;

    fn frame(request: &Request) -> BytesMut {
        let mut frame = BytesMut::new();
        frame.put_i32(1);
        frame.put_i32(request.op() as i32);
        request.encode(&mut frame);
        frame
    }

    fn get(path: &str) -> Request {
        let (path, watch) = (path.into(), false);
        Request::GetData { path, watch }
    }

    fn offer(samples: &mut Samples, picker: &mut Picker, now: u64, frame: &[u8]) {
        let (gap, client) = (samples.gap(), (SessionId(1), ([127, 0, 0, 1], 1).into()));
        if picker.picks(gap) {
            samples.add(Time(now), client, frame, gap);
        }
    }

    #[test]
    fn a_flood_is_estimated_in_fixed_memory_whatever_its_rhythm() {
        let (mut samples, mut picker) = (Samples::default(), Picker::new(1));
        let frames = ["/a", "/b", "/b", "/b"].map(|path| frame(&get(path)));
        samples.look(Time(0), 60_000);
        for n in 0..1_000_000 {
            offer(&mut samples, &mut picker, n / 50, &frames[n as usize % 4]);
        }
        assert_eq!(samples.kept.len(), SAMPLES);
        let seen = samples.look(Time(20_000), 60_000);
        for (path, wanted) in [("/a", 12_500), ("/b", 37_500)] {
            let own = seen.samples.iter().filter(|it| it.path == path);
            let rate = own.map(|it| it.weight).sum::<i32>() * 1000 / seen.covered_ms;
            assert!(rate.abs_diff(wanted) < 1_000, "{path}: {rate}");
        }
        samples.look(Time(22_000), 2_000);
        assert_eq!(samples.gap(), 1);
    }

    #[test]
    fn requests_are_kept_only_while_somebody_looks() {
        let (mut samples, mut picker) = (Samples::default(), Picker::new(1));
        let frame = frame(&get("/a"));
        offer(&mut samples, &mut picker, 1_000, &frame);
        assert_eq!(samples.look(Time(1_500), 2_000), Activity::default());
        offer(&mut samples, &mut picker, 1_600, &frame);
        let seen = samples.look(Time(2_000), 2_000);
        assert_eq!((seen.covered_ms, seen.samples.len()), (500, 1));
        assert_eq!(samples.look(Time(4_000), 2_000).samples, []);
        offer(&mut samples, &mut picker, 6_001 + GRACE_MS, &frame);
        assert_eq!((samples.gap(), samples.kept.capacity()), (0, 0));
    }

    #[test]
    fn only_the_start_of_a_path_is_kept_and_never_a_password() {
        let (token, long) = (Some("secret".into()), "/".repeat(1_000));
        for (request, wanted) in [
            (Request::MultiRead(vec![get("/a"), get("/b")]), Some("/a")),
            (Request::Multi(Vec::new()), None),
            (Request::Sasl { token }, None),
            (get(&long), Some(&long[..SAMPLED_PATH_BYTES])),
        ] {
            let (op, frame) = (request.op(), frame(&request));
            assert_eq!(path(op, &frame), wanted.map(str::as_bytes));
            assert!((0..14).all(|len| path(op, &frame[..len]).is_none()));
        }
    }
}
