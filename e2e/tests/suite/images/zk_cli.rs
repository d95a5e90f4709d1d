//! The images' `zkCli.sh` prints and returns what Apache's does.

use std::fs::File;
use std::process::Command;

use anyhow::Result;
use e2e::tools;

use super::container::{Container, Network};

/// The arguments of each call. One without a command reads `piped.txt`.
const QUICK: [&str; 3] = ["", "get /none", "-server localhost:1 ls /"];
const LONG: [&str; 10] = [
    "ls /",
    "-server localhost:2181/a -timeout 5000 create /b",
    "create /a",
    "set /a -1",
    "get",
    "nonsense",
    "quit",
    "-server localhost:1 quit",
    "-server localhost:1 -timeout 1000 -waitforconnection ls /",
    "reconfig -v 5 -add server.2=127.0.0.1:2882:3882:observer;2182",
];

#[test]
fn commands_give_what_they_give_with_apaches_script() -> Result<()> {
    let _alone = crate::alone("zkCli.sh");
    let class_path = tools::apache_class_path()?;
    let ours = transcript(|_, container| {
        let mut script = container.shell("zkCli.sh \"$@\"");
        script.arg("bash");
        script
    })?;
    let apache = transcript(|network, _| {
        let mut java = network.java(class_path);
        java.args([
            "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
            "org.apache.zookeeper.ZooKeeperMain",
        ]);
        java
    })?;
    for (at, (our, their)) in ours.iter().zip(&apache).enumerate() {
        assert_eq!(our, their, "after {:#?}", &ours[at.saturating_sub(8)..at]);
    }
    assert_eq!(ours.len(), apache.len());
    // The server takes both odd keys of `reconfig -add`, as Apache's does.
    for added in ["server.2=", "server.3="] {
        assert!(ours.iter().any(|it| it.starts_with(added)), "{ours:#?}");
    }
    Ok(())
}

/// The output and the exit codes of all calls with a new server.
fn transcript(program: impl Fn(&Network, &Container<'_>) -> Command) -> Result<Vec<String>> {
    let network = Network::new()?;
    let container = network.container(
        "official",
        "ZOO_STANDALONE_ENABLED=false & ZOO_CFG_EXTRA=reconfigEnabled=true extendedTypesEnabled=true & \
        JVMFLAGS=-Dzookeeper.DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=",
    )?;
    container.write("piped.txt", include_str!("piped.txt"))?;
    let _server = container.serve()?;
    let mut lines = Vec::new();
    for call in QUICK.iter().chain(depth::pick(&[][..], &LONG)) {
        let mut command = program(&network, &container);
        let output = command
            .args(call.split_whitespace())
            .stdin(File::open(container.path("piped.txt"))?)
            .output()?;
        lines.push(format!("{call}: {}", output.status));
        // The texts about wrong usage are our own.
        if QUICK.contains(call) || LONG[..3].contains(call) {
            let text = String::from_utf8([output.stdout, output.stderr].concat())?;
            // Apache's prints events from another thread, so their places vary, and it may end
            // before that.
            let mut text = text.replace("\nWATCHER::\n", "");
            for state in ["SyncConnected", "Closed"] {
                let event = format!("\nWatchedEvent state:{state} type:None path:null zxid: -1\n");
                text = text.replace(&event, "");
            }
            lines.extend(
                text.lines()
                    .filter(|it| !it.starts_with("zookeeper-node:"))
                    .map(shape),
            );
        }
    }
    Ok(lines)
}

/// Keeps only the form of the values that differ between two runs.
fn shape(line: &str) -> String {
    let form = |c: char| if c.is_alphanumeric() { '#' } else { c };
    match line.split_once('=') {
        Some((name @ ("ctime " | "mtime "), time)) => {
            name.to_owned() + &time.chars().map(form).collect::<String>()
        }
        Some((name, value)) if name == "version" || value.starts_with(" 0x") && value != " 0x0" => {
            name.into()
        }
        _ => line.into(),
    }
}
