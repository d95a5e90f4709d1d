//! Tests `zke top` with several members: it finds one client among many, and names the members that
//! cannot tell.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::check::SUPER_DIGEST;
use e2e::client::{Client, Request, flags};
use e2e::config::Role;
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, Spec};
use e2e::zke::Zke;
use node_client::Acl;
use node_core::proto::client::Request as Asked;
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(40);

#[test]
fn the_client_that_floods_is_named_among_300_with_its_path() -> Result<()> {
    let _alone = crate::alone("zke top among 300 clients");
    let spec = Spec::new(Kind::Ours, 3, 0).setting("maxClientCnxns=0");
    let ensemble = Ensemble::start(&spec.setting(SUPER_DIGEST))?;
    let addresses = ensemble.addresses();
    let connect = |n: usize| Client::connect(addresses[n % 3], TIMEOUT);
    // Each member has more clients with a watch than it lists.
    let mut calm = (0..303).map(connect).collect::<Result<Vec<_>>>()?;
    let mut flooder = connect(1)?;
    let lock = |n| Request::create(&format!("/{n}"), b"", &[Acl::open()], flags::EPHEMERAL);
    calm[7].pipeline(&Vec::from_iter((0..30).map(lock)))?;
    calm[8].pipeline(&Vec::from_iter((30..35).map(lock)))?;
    calm[7].pipeline(&Vec::from_iter(
        (0..10).map(|n| Request::delete(&format!("/{n}"))),
    ))?;
    let watch = |n| {
        let (path, watch) = (format!("/absent/{n}"), true);
        Request::of(&Asked::Exists { path, watch })
    };
    calm[9].pipeline(&Vec::from_iter((0..500).map(watch)))?;
    for client in &mut calm {
        client.call(&watch(0))?;
    }

    let (zke, began) = (Zke::superuser(&addresses), Instant::now());
    let seen: Value = std::thread::scope(|scope| {
        let top = scope.spawn(|| zke.run(&["top", "-o", "json"]));
        for round in (0..).take_while(|_| !top.is_finished()) {
            // No path of the flood comes twice, and each is rarer than that of the calm clients.
            let job = |n| Request::get(&format!("/jobs/queue/job-{round}-{n}/state"));
            flooder.pipeline(&Vec::from_iter((0..50).map(job)))?;
            for n in 0..5 {
                calm[(5 * round + n) % 303].call(&Request::get("/config"))?;
            }
        }
        anyhow::Ok(top.join().expect("it does not panic")?.parse()?)
    })?;
    say(format!("the first picture took {:.1?}", began.elapsed()));

    let is = |row: &Value, client: &Client| row["session"] == format!("{:#x}", client.session().id);
    let (first, paths) = (&seen["clients"][0], &seen["paths"]);
    ensure!(
        is(first, &flooder) && first["member"] == addresses[1].to_string(),
        "{seen}"
    );
    ensure!(
        first["path"] == "/jobs/queue/*" && first["operation"] == "getData",
        "{seen}"
    );
    ensure!(
        paths[0]["path"] == "/jobs/queue/*" && paths[1]["path"] == "/config",
        "{seen}"
    );
    for (list, place, holder, count) in [
        ("watches", 0, 9, 500),
        ("ephemerals", 0, 7, 20),
        ("ephemerals", 1, 8, 5),
    ] {
        let row = &seen[list][place];
        ensure!(is(row, &calm[holder]) && row["count"] == count, "{seen}");
    }
    ensemble.passed()
}

#[test]
fn a_member_that_is_down_or_apaches_is_named_and_the_others_are_shown() -> Result<()> {
    let _beside = crate::beside("zke top with members that cannot tell");
    let mut members = vec![(Kind::Ours, Role::Voter); 3];
    members.push((Kind::Apache, Role::Observer));
    let mut ensemble = Ensemble::start(&Spec::mixed(members).setting(SUPER_DIGEST))?;
    let (addresses, down) = (ensemble.addresses(), ensemble.wait_leader()? % 3 + 1);
    ensemble.server(down).kill()?;
    let text = Zke::superuser(&addresses).run(&["top", "--interval", "100ms"])?;
    let reason = |id: u32| {
        let start = format!("without {}: ", addresses[id as usize - 1]);
        let reason = text.lines().find_map(|line| line.strip_prefix(&start));
        reason.with_context(|| format!("member {id} is not named in {text}"))
    };
    ensure!(text.contains("on 2 of 4 members"), "{text}");
    ensure!(
        reason(down)?.contains("no session") && reason(4)?.contains("Apache's"),
        "{text}"
    );
    ensemble.passed()
}
