//! The rows of the fault table.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::damage::Damage;
use super::disk::Medium;
use super::hostile::{self, Attack};
use super::row::Row;
use super::stage::Stage;
use super::storm::{self, Storm};
use super::{impostors, largest};
use crate::check::SUPER_DIGEST;
use crate::config::Role;
use crate::servers::MAX_WAIT;

/// How long to wait for writes during a fault before the row continues without them.
const STALLED: Duration = Duration::from_secs(30);
/// How long to keep watching after writes continue.
const AFTER: Duration = Duration::from_secs(3);
const LOOP: Medium = Medium::Loop { mib: 256 };
const MEMORY: Medium = Medium::Memory {
    mib: 128,
    memory_mib: 160,
};
/// The log is allocated in small pieces, so a full disk has an effect at once. There are frequent
/// snapshots.
const SMALL_FILES: &[&str] = &["preAllocSize=64", "snapCount=2000"];

/// A row with three voters and plain folders.
const fn row(
    name: &'static str,
    about: &'static str,
    play: fn(&mut Stage<'_>) -> Result<()>,
) -> Row {
    Row {
        name,
        about,
        voters: 3,
        any_size: true,
        observers: 0,
        medium: Medium::Folder,
        settings: &[],
        memory: None,
        first: &[],
        play,
    }
}

/// A row with another kind of disk.
const fn disk_row(
    name: &'static str,
    about: &'static str,
    medium: Medium,
    play: fn(&mut Stage<'_>) -> Result<()>,
) -> Row {
    Row {
        medium,
        settings: SMALL_FILES,
        ..row(name, about, play)
    }
}

/// A row with several snapshots by the time that one is damaged.
const fn snapshot_row(
    name: &'static str,
    about: &'static str,
    play: fn(&mut Stage<'_>) -> Result<()>,
) -> Row {
    Row {
        settings: SMALL_FILES,
        ..row(name, about, play)
    }
}

/// A row with hostile clients, and members limited to 512 MiB each.
const fn hostile_row(
    name: &'static str,
    about: &'static str,
    play: fn(&mut Stage<'_>) -> Result<()>,
) -> Row {
    Row {
        memory: Some(512),
        settings: &[SUPER_DIGEST, "sessionSecret=only-the-servers-know-this"],
        ..row(name, about, play)
    }
}

/// Every row, in the order of the table.
pub const ROWS: &[Row] = &[
    row("leader-kill", "kill -9 of the leader", |s| {
        let leader = s.leader()?;
        kill(s, leader)
    }),
    row("follower-kill", "kill -9 of a follower", |s| {
        let follower = s.follower()?;
        kill(s, follower)
    }),
    Row {
        observers: 1,
        ..row("observer-kill", "kill -9 of an observer", |s| {
            let observer = s.observer()?;
            kill(s, observer)
        })
    },
    row(
        "leader-stop",
        "SIGSTOP of the leader, SIGCONT when there is another leader",
        |s| {
            let leader = s.leader()?;
            pause(s, leader, Duration::ZERO)
        },
    ),
    row(
        "follower-stop",
        "SIGSTOP of a follower for 15 s, SIGCONT",
        |s| {
            let follower = s.follower()?;
            pause(s, follower, Duration::from_secs(15))
        },
    ),
    Row {
        observers: 1,
        ..row(
            "observer-stop",
            "SIGSTOP of an observer for 15 s, SIGCONT",
            |s| {
                let observer = s.observer()?;
                pause(s, observer, Duration::from_secs(15))
            },
        )
    },
    disk_row(
        "leader-disk-full",
        "the leader's disk is full for 10 s",
        LOOP,
        |s| {
            let leader = s.leader()?;
            full(s, &[leader])
        },
    ),
    disk_row(
        "follower-disk-full",
        "a follower's disk is full for 10 s",
        LOOP,
        |s| {
            let follower = s.follower()?;
            full(s, &[follower])
        },
    ),
    disk_row("all-disks-full", "all disks are full for 10 s", LOOP, |s| {
        let all = s.others(0);
        full(s, &all)
    }),
    disk_row(
        "leader-eio",
        "the leader's fsync fails with EIO for 10 s",
        MEMORY,
        |s| {
            let leader = s.leader()?;
            broken(s, leader)
        },
    ),
    disk_row(
        "follower-eio",
        "a follower's fsync fails with EIO for 10 s",
        MEMORY,
        |s| {
            let follower = s.follower()?;
            broken(s, follower)
        },
    ),
    disk_row(
        "leader-disk-frozen",
        "the leader's disk hangs for 20 s",
        LOOP,
        |s| {
            let leader = s.leader()?;
            frozen(s, leader)
        },
    ),
    disk_row(
        "follower-disk-frozen",
        "a follower's disk hangs for 20 s",
        LOOP,
        |s| {
            let follower = s.follower()?;
            frozen(s, follower)
        },
    ),
    disk_row(
        "leader-disk-slow",
        "the leader's disk stalls for 300 of every 400 ms, for 15 s",
        LOOP,
        |s| {
            let leader = s.leader()?;
            stutter(s, &[leader])
        },
    ),
    disk_row(
        "all-disks-slow",
        "all disks stall for 300 of every 400 ms, for 15 s",
        LOOP,
        |s| {
            let all = s.others(0);
            stutter(s, &all)
        },
    ),
    Row {
        voters: 5,
        any_size: false,
        first: &[1, 2, 4],
        ..row(
            "partial-partition",
            "server 5 reaches only server 1, and the leader, server 4, is killed",
            partial_partition,
        )
    },
    row(
        "leader-cut-off",
        "all packets between the leader and the other members are lost",
        |s| {
            let leader = s.leader()?;
            cut(s, leader, &[true, false])
        },
    ),
    row(
        "follower-cut-off",
        "all packets between a follower and the other members are lost",
        |s| {
            let follower = s.follower()?;
            cut(s, follower, &[true, false])
        },
    ),
    row("leader-unheard", "one way: nobody hears the leader", |s| {
        let leader = s.leader()?;
        cut(s, leader, &[true])
    }),
    row("leader-deaf", "one way: the leader hears nobody", |s| {
        let leader = s.leader()?;
        cut(s, leader, &[false])
    }),
    row("follower-deaf", "one way: a follower hears nobody", |s| {
        let follower = s.follower()?;
        cut(s, follower, &[false])
    }),
    row(
        "leader-power-cut",
        "the leader's machine loses power: connections stay half open, no RST",
        power_cut,
    ),
    row(
        "follower-link-slow",
        "a follower's link carries 64 kbit/s for 15 s",
        |s| {
            let follower = s.follower()?;
            s.strike();
            s.lab.network.slow(follower, 64)?;
            s.watch(Duration::from_secs(15))
        },
    ),
    row(
        "no-readers",
        "100 clients request 5 GB and read nothing, for 15 s",
        never_read,
    ),
    row(
        "session-storm",
        "the leader is killed while there are 10,000 sessions",
        |s| session_storm(s, 10_000),
    ),
    row(
        "restart-all",
        "kill -9 of all members, then restart",
        restart_all,
    ),
    row(
        "log-bit",
        "a bit flips in the middle of a stopped follower's log",
        |s| damage(s, Damage::LogBit),
    ),
    row(
        "log-length",
        "a record's length in the middle of a stopped follower's log becomes 0",
        |s| damage(s, Damage::LogLength),
    ),
    row(
        "log-block",
        "4 KiB of zeros in the middle of a stopped follower's log",
        |s| damage(s, Damage::LogBlock),
    ),
    row(
        "log-block-lagging",
        "like log-block, but for 15 s the only other member is one that lags behind",
        |s| lagging(s, Damage::LogBlock),
    ),
    snapshot_row(
        "snapshot-bit",
        "a bit flips in a stopped follower's newest snapshot",
        |s| damage(s, Damage::Snapshot),
    ),
    snapshot_row(
        "snapshots-bits",
        "a bit flips in each of a stopped follower's snapshots",
        |s| damage(s, Damage::AllSnapshots),
    ),
    row(
        "epoch",
        "a stopped follower's currentEpoch is overwritten with four zero bytes",
        |s| damage(s, Damage::Epoch),
    ),
    row("wipe", "a stopped follower's data is deleted", |s| {
        damage(s, Damage::Wipe)
    }),
    row(
        "wipe-lagging",
        "like wipe, but for 15 s the only other member is one that lags behind",
        |s| lagging(s, Damage::Wipe),
    ),
    hostile_row(
        "hostile-acl",
        "a create whose ACL has 41,000 entries",
        |s| attack(s, hostile::long_acl),
    ),
    hostile_row(
        "hostile-names",
        "a client with 300 identities creates nodes for all of them",
        |s| attack(s, hostile::many_names),
    ),
    hostile_row(
        "hostile-reads",
        "multiReads of 16 kB that request 900 MB each",
        |s| attack(s, hostile::read_a_thousand_times),
    ),
    hostile_row(
        "hostile-watches",
        "1,000 watches with paths of 900 kB",
        |s| attack(s, hostile::long_watches),
    ),
    hostile_row(
        "hostile-deaf",
        "50 clients that watch everything and read nothing",
        |s| attack(s, hostile::deaf_watchers),
    ),
    hostile_row(
        "hostile-ports",
        "1,200 connections to each port that send half of a handshake",
        |s| attack(s, hostile::half_words),
    ),
    hostile_row(
        "hostile-identity",
        "1,000 writes of a client whose name has 900 kB",
        |s| attack(s, hostile::long_name),
    ),
    hostile_row(
        "hostile-hashes",
        "20,000 children whose names have the same hash in Java",
        |s| attack(s, hostile::colliding_names),
    ),
    hostile_row(
        "hostile-wide",
        "a session with 200,000 children of one node",
        |s| attack(s, hostile::wide_tree),
    ),
    hostile_row("hostile-deep", "a tree of 5,000 levels", |s| {
        attack(s, hostile::deep_tree)
    }),
    hostile_row(
        "hostile-set-watches",
        "100 setWatches with 50,000 paths each",
        |s| attack(s, hostile::many_watches),
    ),
    hostile_row(
        "hostile-thief",
        "a client that guesses the password of a session",
        |s| attack(s, impostors::steal_session),
    ),
    hostile_row(
        "hostile-servers",
        "a client that claims to be a server",
        |s| attack(s, impostors::pose_as_servers),
    ),
    hostile_row(
        "largest-operations",
        "every operation at its largest legal size",
        |s| attack(s, largest::operations),
    ),
    hostile_row(
        "hostile-readers",
        "like no-readers, with limited memory",
        never_read,
    ),
    hostile_row("hostile-writes", "600 writes of 900 kB at once", |s| {
        attack(s, hostile::large_writes)
    }),
    hostile_row(
        "hostile-checks",
        "60 clients have 400 long ACLs checked, again and again",
        |s| attack(s, hostile::costly_checks),
    ),
    hostile_row("hostile-quota", "a quota with a usage of 900 kB", |s| {
        attack(s, hostile::long_quota)
    }),
    hostile_row(
        "many-sessions-end",
        "10,000 sessions with a node each lose their clients at once",
        |s| attack(s, hostile::vanish),
    ),
    Row {
        settings: &[
            "znode.container.checkIntervalMs=40000",
            "znode.container.maxPerMinute=10000000",
        ],
        ..hostile_row(
            "many-containers-end",
            "300,000 containers that are due for deletion at once",
            |s| attack(s, hostile::containers),
        )
    },
];

fn kill(stage: &mut Stage<'_>, id: u32) -> Result<()> {
    stage.strike();
    stage.servers().server(id).kill()?;
    stage.expect_writes(STALLED)?;
    stage.watch(AFTER)?;
    stage.servers().server(id).start()
}

fn pause(stage: &mut Stage<'_>, id: u32, at_least: Duration) -> Result<()> {
    stage.strike();
    stage.servers().server(id).pause()?;
    stage.watch(at_least)?;
    stage.expect_writes(STALLED)?;
    stage.watch(AFTER)?;
    stage.servers().server(id).resume()
}

fn full(stage: &mut Stage<'_>, ids: &[u32]) -> Result<()> {
    for id in ids {
        stage.lab.disk(*id).fill()?;
    }
    stage.strike();
    stage.watch(Duration::from_secs(10))?;
    note_modes(stage);
    if ids.len() == 1 {
        stage.expect_writes(STALLED)?;
    }
    Ok(())
}

fn broken(stage: &mut Stage<'_>, id: u32) -> Result<()> {
    stage.lab.disk(id).break_writes()?;
    stage.strike();
    stage.watch(Duration::from_secs(10))?;
    note_modes(stage);
    stage.expect_writes(STALLED)
}

fn frozen(stage: &mut Stage<'_>, id: u32) -> Result<()> {
    stage.strike();
    stage.lab.disk(id).freeze()?;
    stage.watch(Duration::from_secs(20))?;
    note_modes(stage);
    stage.expect_writes(STALLED)
}

fn stutter(stage: &mut Stage<'_>, ids: &[u32]) -> Result<()> {
    stage.strike();
    for id in ids {
        let (stall, work) = (Duration::from_millis(300), Duration::from_millis(100));
        stage.lab.disk(*id).stutter(stall, work)?;
    }
    stage.watch(Duration::from_secs(15))
}

/// Cuts the connections between a member and all other members, but not those to the clients.
/// `true` in `its_own` drops the packets that the member sends, `false` those that it receives.
fn cut(stage: &mut Stage<'_>, id: u32, its_own: &[bool]) -> Result<()> {
    let others = stage.others(id);
    stage.strike();
    for other in others {
        for from_it in its_own {
            let (from, to) = if *from_it { (id, other) } else { (other, id) };
            stage.lab.network.cut_one_way(from, to)?;
        }
    }
    stage.watch(Duration::from_secs(15))?;
    note_modes(stage);
    stage.expect_writes(STALLED)
}

fn partial_partition(stage: &mut Stage<'_>) -> Result<()> {
    let leader = stage.leader()?;
    ensure!(
        leader == 4,
        "server {leader} leads, but this row needs server 4"
    );
    for id in [2, 3] {
        stage.lab.network.cut(5, id)?;
    }
    stage.watch(AFTER)?;
    // All votes are equal except for the server id, so every server that hears of server 5 prefers
    // it.
    stage.hush()?;
    stage.strike();
    // Server 5 notices that the leader is gone, as all others do.
    stage.servers().server(4).kill()?;
    stage.lab.network.cut(5, 4)?;
    stage.speak();
    stage.expect_writes(STALLED)?;
    stage.watch(AFTER)?;
    note_modes(stage);
    stage.servers().server(4).start()
}

fn power_cut(stage: &mut Stage<'_>) -> Result<()> {
    let leader = stage.leader()?;
    stage.strike();
    stage.lab.network.unplug(leader)?;
    stage.servers().server(leader).kill()?;
    stage.expect_writes(STALLED)?;
    stage.watch(AFTER)?;
    stage.lab.network.plug(leader)?;
    stage.servers().server(leader).start()
}

fn restart_all(stage: &mut Stage<'_>) -> Result<()> {
    stage.strike();
    stage.servers().kill_all()?;
    for server in &mut stage.servers().servers {
        server.start()?;
    }
    Ok(())
}

/// Runs an attack while the normal load continues.
fn attack(stage: &mut Stage<'_>, attack: Attack) -> Result<()> {
    let addresses = stage.servers().addresses();
    let before = memory(stage)?;
    stage.strike();
    let attacker = std::thread::spawn(move || attack(&addresses));
    let mut most = before;
    while !attacker.is_finished() {
        stage.watch(Duration::from_millis(100))?;
        most = most.max(memory(stage)?);
    }
    let attack_report = attacker.join().expect("an attacker does not panic");
    let attack_report =
        attack_report.unwrap_or_else(|error| format!("the attack failed: {error:#}"));
    stage.watch(AFTER)?;
    stage.note(format!(
        "{attack_report}; the largest server grew from {before} to {most} MiB"
    ));
    Ok(())
}

fn never_read(stage: &mut Stage<'_>) -> Result<()> {
    let addresses = stage.servers().addresses();
    let before = memory(stage)?;
    stage.strike();
    let clients = storm::never_read(&addresses, 100, 50)?;
    let mut most = before;
    for _ in 0..15 {
        stage.watch(Duration::from_secs(1))?;
        most = most.max(memory(stage)?);
    }
    let closed = clients.closed();
    stage.note(format!(
        "the largest server grew from {before} to {most} MiB; {closed} of 100 connections were closed"
    ));
    Ok(())
}

/// Resident memory of the largest server, in MiB.
fn memory(stage: &mut Stage<'_>) -> Result<u64> {
    let mut most = 0;
    for server in &stage.servers().servers {
        if server.pid().is_some() {
            most = most.max(server.rss()? >> 20);
        }
    }
    Ok(most)
}

fn session_storm(stage: &mut Stage<'_>, count: usize) -> Result<()> {
    let addresses = stage.servers().addresses();
    let mut storm = Storm::start(&addresses, count)?;
    let opened = storm.settle(MAX_WAIT)?;
    let leader = stage.leader()?;
    stage.strike();
    storm.mark();
    stage.servers().server(leader).kill()?;
    stage.expect_writes(STALLED)?;
    let again = storm.settle(MAX_WAIT)?;
    stage.note(format!(
        "{count} sessions connected in {opened}; after the leader was killed, they reconnected in {again}"
    ));
    stage.watch(AFTER)?;
    storm.stop();
    stage.servers().server(leader).start()
}

/// Stops a follower, damages its files and starts it again.
fn damage(stage: &mut Stage<'_>, damage: Damage) -> Result<()> {
    let follower = stage.follower()?;
    stage.watch(AFTER)?;
    stage.strike();
    stage.servers().server(follower).kill()?;
    stage.leave_down(follower);
    let data = stage.servers().server(follower).data_dir();
    let done = damage.strike(&data)?;
    stage.note(done);
    stage.servers().server(follower).start()
}

/// Damages a member that has acknowledged everything. The other member that has done so is stopped,
/// and the third one lags behind.
fn lagging(stage: &mut Stage<'_>, damage: Damage) -> Result<()> {
    let behind = stage.follower()?;
    stage.servers().server(behind).kill()?;
    ensure!(
        stage.writes_go_on(MAX_WAIT)?,
        "two of three members do not acknowledge writes"
    );
    stage.watch(Duration::from_secs(6))?;
    stage.strike();
    let whole = stage.leader()?;
    stage.servers().kill_all()?;
    let voters = stage.others(0);
    let hurt = voters.into_iter().find(|id| ![behind, whole].contains(id));
    let hurt = hurt.expect("there are three voters");
    let data = stage.servers().server(hurt).data_dir();
    let done = damage.strike(&data)?;
    stage.note(done);
    for id in [hurt, behind] {
        stage.servers().server(id).start()?;
    }
    if stage.writes_go_on(Duration::from_secs(15))? {
        stage.note("the damaged and the lagging member accepted writes without the intact one");
    }
    stage.servers().server(whole).start()
}

/// Notes what each voter reports about itself during the fault.
fn note_modes(stage: &mut Stage<'_>) {
    let servers = stage.servers().servers.iter();
    let modes: Vec<String> = servers
        .filter(|server| server.role == Role::Voter)
        .map(|server| {
            let mode = server
                .srvr()
                .map_or("does not serve".to_owned(), |srvr| srvr.mode);
            format!("{} {mode}", server.id)
        })
        .collect();
    stage.note(format!("during the fault: {}", modes.join(", ")));
}

/// Finds a row by its name.
#[must_use]
pub fn find(name: &str) -> Option<&'static Row> {
    ROWS.iter().find(|row| row.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_is_there_once() {
        for row in ROWS {
            assert_eq!(
                ROWS.iter().filter(|other| other.name == row.name).count(),
                1
            );
        }
    }
}
