//! Loads on servers that somebody else has started, usually on other hosts. Nothing outside
//! `/bench` is touched.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};

use e2e::client::{Client, Request, code};
use e2e::load::Load;
use e2e::mix::{self, Mix};

use crate::args::System;
use crate::rounds::Rounds;
use crate::{loads, setup, speed};

pub(crate) fn table(cx: &mut Rounds<'_>) -> Result<()> {
    let (args, servers) = (cx.args, &cx.args.servers);
    for &server in servers {
        ensure!(
            !has_root(server)?,
            "{ROOT} exists on {server}, and the loads would overwrite it. If an interrupted run has left it, delete it"
        );
    }
    with_session(servers[0], mix::prepare)?;
    let measured = check_ensemble(servers).map(|()| {
        // Creates would fill the servers' memory.
        for load in loads::ALL
            .iter()
            .chain([&MODERATE])
            .filter(|it| it.mix != Mix::Create)
        {
            cx.run(load.name, &[System::Remote], |_| {
                speed::measure_at(args, servers, load)
            });
        }
    });
    if let Err(error) = with_session(servers[0], |client| delete(client, ROOT)) {
        cx.results
            .failures
            .push(format!("the removal of {ROOT}: {error:#}"));
    }
    measured
}

fn check_ensemble(servers: &[SocketAddr]) -> Result<()> {
    for &server in servers {
        ensure!(
            has_root(server)?,
            "{server} and {} are not of one ensemble; check --servers",
            servers[0]
        );
    }
    Ok(())
}

fn has_root(server: SocketAddr) -> Result<bool> {
    with_session(server, |client| {
        let err = client.pipeline(&[Request::sync("/"), Request::exists(ROOT)])?[1].err;
        ensure!(
            matches!(err, 0 | code::NO_NODE),
            "cannot read {ROOT} on {server}: error {err}"
        );
        Ok(err == 0)
    })
}

fn with_session<T>(server: SocketAddr, act: impl FnOnce(&mut Client) -> Result<T>) -> Result<T> {
    let mut client = setup::connect(server).with_context(|| {
        format!("no session on {server}; it must serve clients without TLS or a login")
    })?;
    let result = act(&mut client)?;
    client.close()?;
    Ok(result)
}

fn delete(client: &mut Client, path: &str) -> Result<()> {
    for name in client.call(&Request::children(path))?.children()?.0 {
        delete(client, &format!("{path}/{name}"))?;
    }
    let err = client.call(&Request::delete(path))?.err;
    ensure!(err == 0, "cannot delete {path}: error {err}");
    Ok(())
}

const ROOT: &str = "/bench";
const MODERATE: Load = loads::load("10 % set, n60 d5", 60, 5, Mix::Set(10));
