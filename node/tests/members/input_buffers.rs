//! The buffer of a large request must be freed when it no longer counts towards the memory of
//! clients.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use bytes::{BufMut, BytesMut};
use node_core::proto::client::{OpCode, Request, write_frame};

use crate::ensemble::{Ensemble, TIMEOUT, wait};
use crate::own_process::{alone, bytes_of};
use crate::readings::outstanding;
use crate::requests::create;
use crate::time::pace;

const CLIENTS: usize = 150;
/// The clients are silent until their turn, which on a busy machine comes after a minute.
const SETTINGS: &str = "maxClientCnxns=0\nclientMemoryLimitInMb=8\n\
                        minSessionTimeout=600000\nmaxSessionTimeout=600000\n";

fn peak_mib() -> usize {
    bytes_of("VmHWM:") >> 20
}

fn connect(ensemble: &Ensemble) -> TcpStream {
    let session = ensemble.client(1).session;
    let mut stream = ensemble.call_back(1, &session, false);
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream.read_exact(&mut [0; 41]).unwrap();
    stream
}

fn frame(op: OpCode, body: impl FnOnce(&mut BytesMut)) -> BytesMut {
    let mut frame = BytesMut::new();
    write_frame(&mut frame, |out| {
        out.put_i32(1);
        out.put_i32(op as i32);
        body(out);
    });
    frame
}

/// Creates a node of this size, and returns a request for its data.
fn read_of(ensemble: &Ensemble, bytes: usize) -> BytesMut {
    let mut client = ensemble.client(1);
    let data = Some(vec![7; bytes].into());
    client.send(&create("/a".into(), data)).unwrap();
    assert_eq!(client.answer().unwrap(), 0);
    let (path, watch) = ("/a".into(), false);
    let read = Request::GetData { path, watch };
    frame(read.op(), |out| read.encode(out))
}

/// A write that cannot be decoded, and so takes no room among the waiting writes.
fn large_nonsense() -> BytesMut {
    frame(OpCode::SetData, |out| out.put_bytes(7, 1_000_000))
}

/// Both get into one buffer while answers are unread.
/// The disk hangs in place of the costly writes with which a client can delay commits.
#[test]
fn a_small_write_does_not_keep_the_buffer_of_the_request_behind_it() {
    alone(|| {
        let ensemble = Ensemble::start_with(1, SETTINGS);
        let mut streams = [(); CLIENTS].map(|()| connect(&ensemble));
        let write = create("/a".into(), None);
        let mut all = read_of(&ensemble, 1_000_000).repeat(6);
        all.extend(frame(write.op(), |out| write.encode(out)));
        all.extend(large_nonsense());
        let mut answers = vec![0; 6_000_000];
        let before = peak_mib();
        ensemble.disk(1).set_faults(|faults| faults.hangs = true);
        for stream in &mut streams {
            stream.write_all(&all).unwrap();
            pace(Duration::from_millis(20));
            stream.read_exact(&mut answers).unwrap();
        }
        wait("all are taken", || outstanding(&ensemble) == CLIENTS);
        let grown = peak_mib().saturating_sub(before);
        ensemble.disk(1).set_faults(|faults| faults.hangs = false);
        assert!(grown < CLIENTS / 2, "{grown} MiB");
    });
}

#[test]
fn a_closed_connection_does_not_keep_its_input_while_its_last_answers_are_unread() {
    alone(|| {
        let ensemble = Ensemble::start_with(1, SETTINGS);
        let mut streams = [(); CLIENTS].map(|()| connect(&ensemble));
        let both = [read_of(&ensemble, 200_000), large_nonsense()].concat();
        let before = peak_mib();
        for stream in &mut streams {
            let _may_be_closed = stream.write_all(&both[..both.len() - 1]);
            pace(Duration::from_millis(5));
        }
        let grown = peak_mib().saturating_sub(before);
        assert!(grown < CLIENTS / 2, "{grown} MiB");
    });
}
