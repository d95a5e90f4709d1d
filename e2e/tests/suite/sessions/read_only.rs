//! A server without a quorum answers reads, and nobody takes it for one with a quorum.

use std::fs::{self, File};
use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};
use e2e::client::flags::{EPHEMERAL, PERSISTENT};
use e2e::client::{Client, Request, Session, connect_frame};
use e2e::needs;
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, four_letter_word, wait_for};
use e2e::tools;
use node_client::ErrorCode;
use node_client::blocking::read_frame;
use node_client::frames::split_reply;
use node_core::proto::client::ConnectResponse;
use zoo::answers::Srvr;

use super::{LOCAL, SMALL_JAVA, TIMEOUT, UPGRADING, create, expect, pairs, spec, start, wait_mode};

fn prepare(pair: [Kind; 2]) -> Result<Ensemble> {
    let java = [&SMALL_JAVA[..], &["-Dreadonlymode.enabled=true"]].concat();
    let spec = spec(pair).java(&java).setting("readonlymode.enabled=true");
    // This list lacks `isro`, which must be answered all the same.
    let spec = spec.setting("4lw.commands.whitelist=mntr");
    Ensemble::prepare(&spec.setting(LOCAL).setting(UPGRADING))
}

#[test]
fn a_server_without_a_quorum_answers_only_reads_and_says_so() -> Result<()> {
    let _beside = crate::beside("read-only mode");
    for pair in pairs() {
        let mut ensemble = prepare(*pair)?;
        let [server, ..] = start(&mut ensemble)?;
        let mut owner = Client::connect(server, TIMEOUT)?;
        expect(&mut owner, &create("/lock", EPHEMERAL), ErrorCode::OK)?;
        lose_quorum(&mut ensemble)?;
        check_reports(server)?;
        ensure!(
            Client::connect(server, TIMEOUT).is_err(),
            "it takes any client"
        );
        ensure!(
            connect_reader(server, Some(owner.session())).is_err(),
            "it takes a global session"
        );
        let mut reader = connect_reader(server, None)?;
        for (request, code) in [
            (create("/a", PERSISTENT), ErrorCode::NOT_READ_ONLY),
            (Request::sync("/"), ErrorCode::NOT_READ_ONLY),
            (Request::get("/lock"), ErrorCode::OK),
        ] {
            reader.write_all(&request.frame(1))?;
            let (header, _) = split_reply(read_frame(&mut reader)?)?;
            ensure!(header.err == code.0, "{request:?} gives {}", header.err);
        }
        ensemble.server(3).start()?;
        wait_for("a quorum", MAX_WAIT, || {
            Ok(four_letter_word(server, "isro")
                .ok()
                .filter(|it| it == "rw"))
        })?;
        let asked = reader.write_all(&Request::get("/lock").frame(2));
        ensure!(
            asked.and_then(|()| read_frame(&mut reader)).is_err(),
            "the reader is still connected"
        );
        let mut owner = Client::open(server, TIMEOUT, Some(owner.session()))?;
        expect(&mut owner, &Request::delete("/lock"), ErrorCode::OK)?;
        ensemble.passed()?;
    }
    Ok(())
}

#[test]
fn curator_reads_without_a_quorum_and_returns_to_writing_by_itself() -> Result<()> {
    needs::long()?;
    let _beside = crate::beside("Curator with canBeReadOnly");
    for kind in [Kind::Ours, Kind::Apache] {
        let mut ensemble = prepare([kind, Kind::Ours])?;
        let servers = start(&mut ensemble)?.map(|it| it.to_string()).join(",");
        let output = ensemble.server(1).dir().join("curator.txt");
        let mut curator = Command::new("java")
            .args(SMALL_JAVA)
            .args(["-cp", &tools::curator_class_path()?])
            .arg(concat!(
                env!("CARGO_MANIFEST_DIR"),
                "/tests/suite/sessions/Readers.java"
            ))
            .arg(servers)
            .stdin(Stdio::piped())
            .stdout(File::create(&output)?)
            .stderr(File::create(output.with_extension("log"))?)
            .spawn()?;
        let both = |state: &str| {
            wait_for(
                &format!("both clients to say {state:?}"),
                2 * MAX_WAIT,
                || {
                    let text = fs::read_to_string(&output)?;
                    let last = |name| text.lines().rev().find_map(|line| line.strip_prefix(name));
                    Ok((["local ", "global "].map(last) == [Some(state); 2]).then_some(()))
                },
            )
            .inspect(|()| say(format!("each client {state}")))
        };
        both("writes")?;
        lose_quorum(&mut ensemble)?;
        both("only reads")?;
        ensemble.start_all()?;
        both("writes")?;
        // This closes its input.
        curator.wait()?;
        ensemble.passed()?;
    }
    Ok(())
}

fn lose_quorum(ensemble: &mut Ensemble) -> Result<()> {
    ensemble.server(2).kill()?;
    ensemble.server(3).kill()?;
    wait_mode(ensemble, 1, "read-only")
}

fn check_reports(server: SocketAddr) -> Result<()> {
    // The operator goes by this.
    ensure!(Srvr(&four_letter_word(server, "srvr")?).is_not_serving());
    ensure!(four_letter_word(server, "isro")? == "ro");
    ensure!(four_letter_word(server, "mntr")?.contains("zk_server_state\tread-only\n"));
    let probe = Command::new(tools::node()?)
        .args(["ready", &server.to_string()])
        .output()?;
    let says_why = String::from_utf8_lossy(&probe.stderr)
        .contains("READ-ONLY mode; serving only read-only clients");
    ensure!(probe.status.code() == Some(1) && says_why, "{probe:?}");
    Ok(())
}

fn connect_reader(server: SocketAddr, session: Option<&Session>) -> Result<TcpStream> {
    let mut frame = connect_frame(session, TIMEOUT);
    let read_only = frame.len() - 1;
    frame[read_only] = 1;
    let mut stream = TcpStream::connect(server)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(&frame)?;
    let answer = ConnectResponse::decode(read_frame(&mut stream)?)?;
    assert_eq!(answer.read_only, Some(true));
    Ok(stream)
}
