//! Checks the examples in docs/internals/protocol.md: each one decodes, encodes to the same bytes,
//! and occurs in the recordings of genuine servers, unless only our own servers send it.

use std::fs;
use std::path::{Path, PathBuf};

use bytes::{Bytes, BytesMut};
use node_core::hash::Seed;
use node_core::jute::{Jute, Reader};
use node_core::proto::client::{
    ConnectRequest, ConnectResponse, EventType, OpCode, ReplyHeader, Request, RequestHeader,
    Response, write_event, write_frame,
};
use node_core::proto::election::{Introduction, Notification, decode_frame};
use node_core::proto::quorum::decode_packet;
use node_core::proto::txn::TxnEntry;
use node_core::replica::tree::{ImageReader, TreeOptions};

/// A fenced code block whose first word is `hex`.
struct Example {
    /// The other words: the type of the bytes.
    kind: String,
    line: usize,
    bytes: Bytes,
}

/// Parses the bytes of a line: hexadecimal numbers, text in quotes, `00 × 16`. After two spaces
/// comes a comment.
fn line_bytes(line: &str, out: &mut Vec<u8>) {
    let mut rest = line.split("  ").next().unwrap().trim();
    while !rest.is_empty() {
        if let Some(quoted) = rest.strip_prefix('"') {
            let (text, after) = quoted.split_once('"').unwrap();
            out.extend(text.replace("\\n", "\n").bytes());
            rest = after.trim_start();
            continue;
        }
        let (word, after) = rest.split_once(' ').unwrap_or((rest, ""));
        if word == "×" {
            let times: usize = after.parse().unwrap();
            let repeated = *out.last().unwrap();
            out.resize(out.len() + times - 1, repeated);
            return;
        }
        let digits = (0..word.len()).step_by(2);
        out.extend(digits.map(|at| u8::from_str_radix(&word[at..at + 2], 16).unwrap()));
        rest = after;
    }
}

fn examples() -> Vec<Example> {
    let book = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/internals/protocol.md");
    let text = fs::read_to_string(book).unwrap();
    let mut lines = text.lines().zip(1..);
    let mut examples = Vec::new();
    while let Some((line, number)) = lines.next() {
        let Some(kind) = line.strip_prefix("```hex ") else {
            continue;
        };
        let mut bytes = Vec::new();
        for (line, _) in lines.by_ref().take_while(|(line, _)| *line != "```") {
            line_bytes(line, &mut bytes);
        }
        examples.push(Example {
            kind: kind.to_owned(),
            line: number,
            bytes: bytes.into(),
        });
    }
    examples
}

/// Decodes an example and encodes it again.
fn again(kind: &str, bytes: &Bytes) -> BytesMut {
    let mut out = BytesMut::new();
    let mut stream = BytesMut::from(&bytes[..]);
    match kind {
        "introduction" => {
            let introduction = Introduction::decode(&mut stream).unwrap().unwrap();
            assert!(stream.is_empty());
            out.extend_from_slice(&introduction.encode());
        }
        "notification" => {
            let message = decode_frame(&mut stream).unwrap().unwrap();
            assert!(stream.is_empty());
            let notification = Notification::decode(message).unwrap();
            write_frame(&mut out, |out| {
                out.extend_from_slice(&notification.encode())
            });
        }
        "packet" | "own packet" => {
            let packet = decode_packet(&mut stream, 1 << 20).unwrap().unwrap();
            assert!(stream.is_empty());
            packet.encode(&mut out);
        }
        "event" => event_again(bytes.slice(4..), &mut out),
        _ => write_frame(&mut out, |out| frame_again(kind, bytes.slice(4..), out)),
    }
    out
}

/// The messages between a client and its server, without their lengths.
fn frame_again(kind: &str, frame: Bytes, out: &mut BytesMut) {
    let mut input = Reader::new(frame.clone());
    match kind.split_once(' ').unwrap_or((kind, "")) {
        ("connect-request", _) => ConnectRequest::decode(frame).unwrap().encode(out),
        ("connect-response", _) => ConnectResponse::decode(frame).unwrap().encode(out),
        ("request", _) => {
            let header: RequestHeader = input.read().unwrap();
            let op = OpCode::from_number(header.op).unwrap();
            let request = Request::read(op, &mut input).unwrap();
            input.end().unwrap();
            header.write(out);
            request.encode(out);
        }
        ("reply", name) => {
            let header: ReplyHeader = input.read().unwrap();
            header.write(out);
            if input.left() > 0 {
                let named = |op: &OpCode| format!("{op:?}").eq_ignore_ascii_case(name);
                let op = (0..200).filter_map(OpCode::from_number).find(named);
                Response::decode(op.unwrap(), input.rest())
                    .unwrap()
                    .encode(out);
            }
        }
        _ => panic!("an example of an unknown kind: {kind}"),
    }
}

fn event_again(frame: Bytes, out: &mut BytesMut) {
    let mut input = Reader::new(frame);
    let header: ReplyHeader = input.read().unwrap();
    let (event, _state): (i32, i32) = (input.read().unwrap(), input.read().unwrap());
    assert_eq!(event, EventType::NodeDataChanged as i32);
    let path: String = input.read().unwrap();
    write_event(header.zxid, EventType::NodeDataChanged, &path, out);
}

/// All files in a folder of the recordings and below.
fn recordings(folder: &str) -> Vec<PathBuf> {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    let entries = fs::read_dir(golden.join(folder)).unwrap();
    entries.map(|entry| entry.unwrap().path()).collect()
}

#[test]
fn messages_in_the_protocols_description_are_genuine() {
    let folders = ["client", "election", "quorum"];
    let files = folders.iter().flat_map(|folder| recordings(folder));
    let recorded: String = files
        .map(|path| fs::read_to_string(path).unwrap())
        .collect();
    let mut count = 0;
    for Example { kind, line, bytes } in examples() {
        if ["log", "snapshot"].contains(&kind.as_str()) {
            continue;
        }
        assert_eq!(
            again(&kind, &bytes),
            bytes,
            "docs/internals/protocol.md:{line}"
        );
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        let known = kind == "own packet" || recorded.contains(&format!("\"{hex}\""));
        assert!(
            known,
            "docs/internals/protocol.md:{line}: no server has sent this"
        );
        count += 1;
    }
    assert!(count > 15, "only {count} examples were found");
}

fn the_one(kind: &str) -> Bytes {
    let mut of_kind = examples()
        .into_iter()
        .filter(|example| example.kind == kind);
    let example = of_kind.next().unwrap();
    assert!(of_kind.next().is_none());
    example.bytes
}

#[expect(
    clippy::disallowed_methods,
    reason = "the recordings are files; the core itself reads none"
)]
fn golden(name: &str) -> Bytes {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/golden/disk");
    fs::read(folder.join(name)).unwrap().into()
}

#[test]
fn the_log_in_the_protocols_description_is_genuine() {
    let log = the_one("log");
    assert_eq!(log, golden("standalone-log.1").slice(..log.len()));
    let mut input = Reader::new(log);
    input.take(16).unwrap();
    let mut entries = 0;
    while input.left() > 0 {
        let _checksum: i64 = input.read().unwrap();
        let entry: Bytes = input.read().unwrap();
        assert_eq!(TxnEntry::decode(entry.clone()).unwrap().encode(), entry);
        assert_eq!(&input.take(1).unwrap()[..], b"B");
        entries += 1;
    }
    assert_eq!(entries, 2);
}

#[test]
fn the_snapshot_in_the_protocols_description_is_genuine() {
    let snapshot = the_one("snapshot");
    assert_eq!(snapshot, golden("standalone-empty-snapshot.0"));
    let mut reader = ImageReader::new(TreeOptions {
        digest: true,
        extended_types: false,
        skip_acl: false,
        seed: Seed(1, 2),
        memory: usize::MAX,
    });
    let progress = reader.feed(&snapshot[16..]).unwrap();
    assert!(progress.done);
    // Three seals, a digest and the last zxid.
    assert_eq!(snapshot.len() - 16 - progress.consumed, 13 + 33 + 21);
    reader.finish().unwrap();
}
