//! Apache's command line prints the same with our servers as with Apache's.

use std::fs::{self, File};
use std::process::Command;

use anyhow::Result;
use e2e::config::Ports;
use e2e::needs;
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, Spec};
use e2e::{check, tools};

const COMMANDS: &str = include_str!("commands.txt");
const JAVA: [&str; 2] = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];

#[test]
fn every_command_gives_what_it_gives_with_apache() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("zkCli with both servers");
    let (ours, apache) = (transcript(Kind::Ours)?, transcript(Kind::Apache)?);
    for (at, (our, their)) in ours.iter().zip(&apache).enumerate() {
        assert_eq!(our, their, "after {:#?}", &ours[at.saturating_sub(8)..at]);
    }
    assert_eq!(ours.len(), apache.len());
    let offered = ours
        .iter()
        .filter_map(|line| line.strip_prefix('\t')?.split(' ').next());
    let is_used = |name: &&str| {
        COMMANDS
            .lines()
            .any(|line| line.split(' ').next() == Some(name))
    };
    let (used, unused): (Vec<_>, Vec<_>) = offered.partition(is_used);
    assert!(
        used.len() > 20 && unused.is_empty(),
        "{unused:?} of {ours:#?}"
    );
    let refusals = ours
        .iter()
        .filter(|line| line.starts_with("Quota has exceeded"));
    assert_eq!(refusals.count(), 6, "{ours:#?}");
    say(format!(
        "{} commands, {} equal lines",
        used.len(),
        ours.len()
    ));
    Ok(())
}

/// All that the commands print, without ports, times and session ids.
fn transcript(kind: Kind) -> Result<Vec<String>> {
    let settings = "enforceQuota=true\nreconfigEnabled=true";
    let spec = Spec::new(kind, 2, 0)
        .setting(settings)
        .setting(check::SUPER_DIGEST);
    let ensemble = Ensemble::start(&spec.java(&JAVA))?;
    let (server, new) = (&ensemble.servers[0], Ports::free()?);
    let address = server.address().to_string();
    let observer = format!(
        "server.3=127.0.0.1:{}:{}:observer;127.0.0.1:{}",
        new.quorum, new.election, new.client
    );
    let input = server.dir().join("commands.txt");
    fs::write(
        &input,
        COMMANDS
            .replace("ADDRESS", &address)
            .replace("OBSERVER", &observer),
    )?;
    let output = Command::new("java")
        .args(JAVA)
        .args([
            "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
            "-cp",
            tools::apache_class_path()?,
        ])
        .args(["org.apache.zookeeper.ZooKeeperMain", "-server", &address])
        .stdin(File::open(input)?)
        .output()?;
    let mut text = String::from_utf8([output.stdout, output.stderr].concat())?;
    for ports in ensemble.servers.iter().map(|it| &it.ports).chain([&new]) {
        for port in [ports.client, ports.quorum, ports.election] {
            text = text.replace(&format!(":{port}"), ":PORT");
        }
    }
    let (answers, events) = without_events(&text);
    let lines = answers
        .lines()
        .chain(events)
        .map(|line| match line.split_once(" = ") {
            Some((name @ ("ctime" | "mtime" | "ephemeralOwner"), value)) if value != "0x0" => name,
            _ => line,
        });
    ensemble.passed()?;
    Ok(lines.map(str::to_owned).collect())
}

/// Takes out the events. Another thread prints them, even in the middle of a line.
fn without_events(text: &str) -> (String, Vec<&str>) {
    let mut parts = text.split("\nWatchedEvent ");
    let (mut rest, mut events) = (parts.next().unwrap_or_default().to_owned(), Vec::new());
    for (event, after) in parts.filter_map(|part| part.split_once('\n')) {
        events.extend(Some(event).filter(|it| !it.contains("type:None")));
        rest.push_str(after);
    }
    (rest.replace("\nWATCHER::\n", ""), events)
}
