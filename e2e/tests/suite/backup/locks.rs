//! No restore or recovery gives a lock two holders, although all clients run on. The cases mostly
//! wait, so they run at the same time.

use std::fs;
use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use e2e::needs;
use e2e::operator::Operator;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, wait_for};
use e2e::zke::Zke;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use super::admin;
use super::contenders::{FAR, Library, Locks, NEAR, TIMEOUT};
use super::trees::{seeded, voters};

type Case = fn(&Locks<'_>) -> Result<()>;

#[test]
fn no_lock_has_two_holders_after_any_restore_or_recovery() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("locks of kazoo and Curator after each kind of restore");
    let cases: [(&str, Case); 6] = [
        ("seed", seed),
        ("subtree", subtree),
        ("whole-tree", whole_tree),
        ("AdminServer", admin_server),
        ("spec.restore", same_manifest),
        ("recover", recover),
    ];
    let libraries = &Library::both()?;
    // The relays keep their ports until the clients of all cases end.
    let all = cases.iter().map(|(name, _)| Locks::new(libraries, name));
    let all = all.collect::<Result<Vec<_>>>()?;
    std::thread::scope(|scope| {
        let mut threads = Vec::new();
        for ((name, case), locks) in cases.iter().zip(&all) {
            threads.push(scope.spawn(move || {
                let outcome = case(locks).with_context(|| format!("the case {name}"));
                locks.shut_out();
                outcome
            }));
        }
        threads
            .into_iter()
            .try_for_each(|it| it.join().expect("a case does not panic"))
    })
}

fn seed(locks: &Locks<'_>) -> Result<()> {
    let (old, dir) = (Ensemble::start(&voters(Kind::Ours, 1))?, TempDir::new()?);
    let folder = dir.path().to_string_lossy();
    let zke = Zke::superuser(&old.addresses());
    locks.take_around(old.servers[0].address(), || {
        zke.run(&["backup", "--to", &folder])
    })?;
    old.passed()?;
    // The guide asks for this wait. Without the operator, nothing enforces it.
    std::thread::sleep(TIMEOUT);
    let new = seeded(&Zke::on(&folder), Kind::Ours)?;
    locks.lead_to(new.servers[0].address());
    locks.check_passed_on(&[FAR, NEAR])?;
    new.passed()
}

fn subtree(locks: &Locks<'_>) -> Result<()> {
    let ensemble = in_place(locks, "/locks")?;
    locks.check_passed_on(&[FAR])?;
    locks.check_kept(NEAR)?;
    // The control: these clients do show a second holder.
    let zke = Zke::superuser(&ensemble.addresses());
    for library in ["kazoo", "Curator"] {
        let lock = format!("/locks/{library}-{NEAR}");
        let queue = zke.run(&["ls", &lock])?;
        let first = queue
            .lines()
            .min_by_key(|name| &name[name.len() - 10..])
            .context("no holder")?;
        zke.run(&["rm", "--yes", &format!("{lock}/{first}")])?;
    }
    locks.wait_shared(NEAR)?;
    ensemble.passed()
}

fn whole_tree(locks: &Locks<'_>) -> Result<()> {
    let ensemble = in_place(locks, "/")?;
    locks.check_passed_on(&[FAR, NEAR])?;
    ensemble.passed()
}

fn in_place(locks: &Locks<'_>, path: &str) -> Result<Ensemble> {
    let ensemble = Ensemble::start(&voters(Kind::Ours, 3))?;
    let (server, zke) = (&ensemble.servers[0], Zke::superuser(&ensemble.addresses()));
    let zxid = locks.take_around(server.address(), || {
        Ok(server.srvr().context("no answer")?.zxid)
    })?;
    zke.run(&["create", "/locks/later"])?;
    zke.run(&[
        "restore",
        path,
        "--at",
        &format!("{zxid:#x}"),
        "--prune",
        "--yes",
    ])?;
    ensure!(
        !zke.run(&["ls", "/locks"])?.contains("later"),
        "nothing was restored"
    );
    Ok(ensemble)
}

fn admin_server(locks: &Locks<'_>) -> Result<()> {
    let mut ensemble = Ensemble::prepare(&voters(Kind::Ours, 3))?;
    let port = admin::with_admin_server(&mut ensemble, 1)?;
    ensemble.start_all()?;
    let (_, snapshot) =
        locks.take_around(ensemble.server(2).address(), || admin::download(port))?;
    let answer = admin::upload(port, &snapshot)?;
    // The waiters queue again in new sessions, so the last comparison may find their nodes in its
    // way.
    ensure!(
        ["HTTP/1.0 200", "HTTP/1.0 409"]
            .iter()
            .any(|it| answer.starts_with(it)),
        "{answer}"
    );
    locks.check_passed_on(&[FAR, NEAR])?;
    ensemble.passed()
}

fn same_manifest(locks: &Locks<'_>) -> Result<()> {
    let bucket = TempDir::new()?;
    let manifest = manifest(&format!(
        "backup: {{url: '{}', interval: 1s}}, restore: {{}}",
        bucket.path().display()
    ));
    let mut old = Operator::start_text(&manifest, Kind::Ours)?;
    let address = at_rest(&mut old)?;
    locks.take_around(address, || {
        Zke::on(&address.to_string()).run(&["create", "/kept"])?;
        let namespace = wait_for("a backup", MAX_WAIT, || {
            Ok(fs::read_dir(&bucket)?.next().transpose()?)
        })?;
        let backup = Zke::on(&namespace.path().join("demo").to_string_lossy());
        wait_for("the node in the backup", MAX_WAIT, || {
            Ok(backup.attempt(&["stat", "/kept"])?.ok())
        })
    })?;
    old.passed()?;
    follow(locks, Operator::start_text(&manifest, Kind::Ours)?)
}

fn recover(locks: &Locks<'_>) -> Result<()> {
    let mut operator = Operator::start_text(&manifest(""), Kind::Ours)?;
    let address = at_rest(&mut operator)?;
    locks.take_around(address, || {
        Zke::on(&address.to_string()).run(&["create", "/kept"])
    })?;
    let dir = operator.dir();
    operator.signal(Signal::STOP)?;
    for (id, pid) in operator.pids()?.split_off(&2) {
        kill_process(
            Pid::from_raw(pid as i32).context("no process")?,
            Signal::KILL,
        )?;
        fs::rename(
            dir.join(format!("member-{id}")),
            dir.with_file_name(format!("lost-{id}")),
        )?;
    }
    operator.signal(Signal::CONT)?;
    wait_for("QuorumLost", MAX_WAIT, || {
        Ok(fs::read_to_string(dir.join("status.yaml"))?
            .contains("QuorumLost")
            .then_some(()))
    })?;
    std::thread::scope(|scope| {
        let command =
            scope.spawn(|| Zke::default().run(&["recover", &dir.to_string_lossy(), "--yes"]));
        let led = lead_to_first(locks, &mut operator);
        command.join().expect("a call does not panic").and(led)
    })?;
    follow(locks, operator)
}

/// Checks the locks and the data of a new history.
fn follow(locks: &Locks<'_>, mut operator: Operator) -> Result<()> {
    lead_to_first(locks, &mut operator)?;
    locks.check_passed_on(&[FAR, NEAR])?;
    Zke::on(&at_rest(&mut operator)?.to_string()).run(&["stat", "/kept"])?;
    operator.passed()
}

/// Sends the clients to the first member that serves, as a Service would.
fn lead_to_first(locks: &Locks<'_>, operator: &mut Operator) -> Result<()> {
    wait_for("a member to serve", MAX_WAIT, || {
        Ok(operator
            .status()?
            .and_then(|it| it.serving().first().copied()))
    })
    .map(|address| locks.lead_to(address))
}

/// Waits for three voters, and returns the address of the first.
fn at_rest(operator: &mut Operator) -> Result<SocketAddr> {
    wait_for("three voters", MAX_WAIT, || {
        let status = operator
            .status()?
            .filter(|it| it.at_rest && it.serving().len() == 3);
        Ok(status.map(|it| it.serving()[0]))
    })
}

fn manifest(fields: &str) -> String {
    format!(
        "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata: {{name: demo}}\n\
         spec: {{voters: {{replicas: 3}}, config: {{maxSessionTimeout: {}}}, {fields}}}\n",
        TIMEOUT.as_millis()
    )
}
