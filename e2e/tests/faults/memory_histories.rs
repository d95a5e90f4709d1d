//! The judge for memory: seeded histories of all that changes what a server holds, on real servers
//! with their real allocator.
//!
//! 1. Counted bytes bound the real ones: at rest, and at the peak.
//! 2. What a member could hold it can load again: from its files, from the leader's log, and from a
//!    snapshot while nodes change.
//! 3. Every reserve has an end.
//!
//! `ZK_E2E_MEMORY_SEEDS=3..4` chooses the histories. `node/core/tests/tree_memory.rs` judges who
//! gets the reserves.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request, Session};
use e2e::conditions::Conditions;
use e2e::faults::disk::Medium;
use e2e::faults::lab::in_lab;
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Server, Spec, four_letter_word, wait_for};
use e2e::{needs, tools};
use fastrand::Rng;
use node_client::{CreateMode, ErrorCode, op};
use node_core::budget::{Budget, RESERVES, Share, reserve};
use node_core::proto::client::{OpCode, Request as Op, SetWatches};
use node_core::proto::data::{Acl, Id};
use node_core::zxid::Zxid;
use zoo::usage::{Fill, Usage};

#[test]
fn members_keep_within_their_limit_and_load_what_they_held() -> Result<()> {
    let _alone = crate::alone("memory histories");
    seeds(depth::pick(8..9, 0..200))?.try_for_each(|seed| play(seed, &spec(), None))
}

#[test]
fn the_kernel_kills_nobody() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("memory histories under the kernel's limits");
    for seed in seeds(200..220)? {
        let mib = if seed % 5 == 4 { 1024 } else { 128 };
        let conditions: Conditions = format!("memory-mib={mib}").parse()?;
        in_lab(3, Medium::Folder, |lab| {
            play(seed, &spec().at(lab.places()).under(conditions), Some(mib))
        })?;
    }
    Ok(())
}

/// Only cgroup v2 counts the buffers of sockets, so `e2e/vm/cgroup-v2` runs this, too.
#[test]
fn the_kernel_spares_a_full_member_with_stalled_readers() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("stalled readers");
    let conditions: Conditions = "memory-mib=128".parse()?;
    in_lab(1, Medium::Folder, |lab| {
        let spec = Spec::new(Kind::Ours, 1, 0).setting("standaloneEnabled=false");
        let steps = vec![Step::Fill(200_000, 0), Step::StallReaders];
        play_steps(steps, &spec.at(lab.places()).under(conditions), Some(128))
    })
}

#[test]
fn the_judge_finds_each_mutant() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("memory histories with mutants");
    // A history takes a minute with a mutant, so one with the right steps is tried first.
    for (name, likely) in [
        ("ReplayLeavesHoles", 8),
        ("AclsLeaveHoles", 7),
        ("SnapshotWaitsForLink", 8),
    ] {
        let mutant = spec().binary(tools::mutant(name)?);
        let mut seeds = std::iter::once(likely).chain(0..50);
        let seed = seeds.find(|seed| play(*seed, &mutant, None).is_err());
        play(
            seed.with_context(|| format!("{name} was not found"))?,
            &spec(),
            None,
        )?;
    }
    Ok(())
}

fn seeds(usual: Range<u64>) -> Result<Range<u64>> {
    let Ok(text) = std::env::var("ZK_E2E_MEMORY_SEEDS") else {
        return Ok(usual);
    };
    let (first, end) = text
        .split_once("..")
        .context("set ZK_E2E_MEMORY_SEEDS to FIRST..END")?;
    Ok(first.parse()?..end.parse()?)
}

fn spec() -> Spec {
    Spec::new(Kind::Ours, 3, 0).setting(format!("maxSessionTimeout={}", SESSION.as_millis()))
}

#[derive(Clone, Copy, Debug)]
enum Step {
    /// Creates nodes with this much data, and an ACL of their own with this many entries, until
    /// that is refused.
    Fill(usize, usize),
    /// The same with ephemeral nodes of many sessions. It ends in the reserves.
    FillWithLocks(usize),
    /// Adds this much to each value.
    Grow(usize),
    ChangeAcls,
    Watch,
    /// Clients ask for far more data than the member has memory, and read none of it.
    StallReaders,
    /// Deletes all but one of ten runs of this many nodes, and of the sessions.
    Thin(usize),
    CrashAll,
    /// The same, as if no snapshot had been finished since the last clean-up began. Otherwise it
    /// depends on the machine's speed whether a start ever replays deletes and a refill.
    CrashWithLongLog,
    CrashLeader,
    /// A follower is away during the next step.
    Leave,
    /// A follower with an empty disk stalls in its snapshot, while nodes change.
    Replace,
    /// Restarts all with the least memory that has room for the tree.
    Resize,
}

/// The tree is filled, thinned, and filled with something else, because that leaves the most holes.
/// Anything can happen in between.
fn history(rng: &mut Rng) -> Vec<Step> {
    let mut steps = Vec::new();
    for round in 0..2 + rng.usize(..2) {
        if round > 0 {
            steps.push(Step::Thin([1, 1, 1, 50, 5000][rng.usize(..5)]));
            steps.extend([Step::Resize, Step::Leave, Step::CrashLeader].get(rng.usize(..6)));
        }
        let bytes = [
            rng.usize(..200),
            rng.usize(400..1000),
            rng.usize(2000..12_000),
        ][rng.usize(..3)];
        steps.push(match rng.usize(..8) {
            0..2 => Step::Fill(0, rng.usize(2..100)),
            2 => Step::FillWithLocks(bytes.clamp(200, 4000)),
            3 if round > 0 => Step::Fill(rng.usize(20_000..300_000), 0),
            4 if round > 0 => Step::Grow(bytes),
            _ => Step::Fill(bytes, 0),
        });
        let others = [
            Step::FillWithLocks(4000),
            Step::ChangeAcls,
            Step::Watch,
            Step::Replace,
            Step::CrashAll,
        ];
        steps.extend(others.get(rng.usize(..6)));
    }
    steps.extend([Step::CrashAll, Step::CrashWithLongLog]);
    steps
}

fn play(seed: u64, spec: &Spec, kernels_mib: Option<usize>) -> Result<()> {
    let steps = history(&mut Rng::with_seed(seed));
    say(format!("--- seed {seed}: {steps:?}"));
    play_steps(steps, spec, kernels_mib).with_context(|| format!("seed {seed}"))
}

fn play_steps(steps: Vec<Step>, spec: &Spec, kernels_mib: Option<usize>) -> Result<()> {
    Kind::Ours.provide()?;
    let mut world = World {
        ensemble: Ensemble::prepare(spec)?,
        mib: kernels_mib.unwrap_or(LIMITS_MIB[1]),
        is_resizable: kernels_mib.is_none(),
        nodes: Vec::new(),
        owners: Vec::new(),
        named: 0,
        old_snapshots: BTreeMap::new(),
    };
    world.start_all()?;
    for step in steps {
        let judged = world.take(step).and_then(|()| world.judge(step));
        judged
            .with_context(|| format!("{step:?}"))
            .inspect_err(|error| say(format!("{error:#}")))?;
    }
    world.ensemble.passed()
}

struct World {
    ensemble: Ensemble,
    mib: usize,
    is_resizable: bool,
    /// The persistent nodes by age: the number in the name, and the bytes of data.
    nodes: Vec<(usize, usize)>,
    owners: Vec<Session>,
    named: usize,
    /// The snapshots from before the last clean-up, of the servers that can start from them: they
    /// have all of the log since, and as much memory.
    old_snapshots: BTreeMap<u32, BTreeSet<PathBuf>>,
}

impl World {
    fn take(&mut self, step: Step) -> Result<()> {
        let leader = self.ensemble.wait_leader()?;
        match step {
            Step::Fill(bytes, entries) => self.fill(bytes, entries)?,
            Step::FillWithLocks(bytes) => self.fill_with_locks(bytes)?,
            Step::Grow(more) => self.grow(more)?,
            Step::ChangeAcls => self.change_acls()?,
            Step::Watch => self.watch()?,
            Step::StallReaders => self.stall_readers(leader)?,
            Step::Thin(run) => self.thin(run)?,
            Step::CrashAll => self
                .ensemble
                .servers
                .iter_mut()
                .try_for_each(Server::kill)?,
            Step::CrashWithLongLog => self.crash_with_long_log()?,
            Step::CrashLeader => self.ensemble.server(leader).kill()?,
            Step::Leave => {
                let follower = leader % 3 + 1;
                self.old_snapshots.remove(&follower);
                return self.ensemble.server(follower).kill();
            }
            Step::Replace => self.replace(leader)?,
            Step::Resize => self.resize()?,
        }
        self.start_all()
    }

    /// Starts those that are down, and waits until all have every write.
    fn start_all(&mut self) -> Result<()> {
        for server in &self.ensemble.servers {
            if self.is_resizable && server.pid().is_none() {
                server.set(&format!("memoryLimitInMb={}\n", self.mib))?;
            }
        }
        self.ensemble.start_all()?;
        for address in self.ensemble.addresses() {
            wait_for("a write on each member", MAX_WAIT, || {
                Ok(Client::connect(address, SESSION)
                    .ok()
                    .and_then(|it| it.close().ok()))
            })?;
        }
        Ok(())
    }

    fn judge(&mut self, step: Step) -> Result<()> {
        let (total, mut sizes) = (self.mib << 20, Vec::new());
        for server in self
            .ensemble
            .servers
            .iter_mut()
            .filter(|it| it.pid().is_some())
        {
            server.check_alive()?;
            // The kernel takes the program's own pages back before it kills.
            let peak =
                kernel_says(server, "VmHWM:")?.saturating_sub(kernel_says(server, "RssFile:")?);
            ensure!(
                peak <= total,
                "server {} has taken {} of {} MiB",
                server.id,
                peak >> 20,
                self.mib
            );
            let (mut real, mut allowed) = (0, 0);
            let rests = wait_for("freed memory to go back", AT_REST_WITHIN, || {
                (real, allowed) = (
                    kernel_says(server, "RssAnon:")?,
                    allowed_at_rest(total, fill_of(server)?),
                );
                Ok((real <= allowed).then_some(()))
            });
            rests.with_context(|| {
                format!(
                    "server {} rests at {} MiB, not {}",
                    server.id,
                    real >> 20,
                    allowed >> 20
                )
            })?;
            let (counted, limit) = (
                fill_of(server)?.bytes as usize,
                Budget::tightest(total).tree_limit(),
            );
            let end = limit + (RESERVES + 2) * reserve(limit);
            ensure!(
                counted <= end,
                "server {} holds {counted} bytes, and the reserves end at {end}",
                server.id
            );
            sizes.push(format!("{}/{}/{}", counted >> 20, real >> 20, peak >> 20));
        }
        say(format!(
            "{step:?}: MiB counted/real/peak {}",
            sizes.join(" ")
        ));
        Ok(())
    }

    fn client(&mut self) -> Result<Client> {
        let leader = self.ensemble.wait_leader()?;
        Client::connect(self.ensemble.server(leader).address(), SESSION)
    }

    fn fill(&mut self, bytes: usize, entries: usize) -> Result<()> {
        let (mut client, count) = (self.client()?, batch(bytes + 40 * entries));
        loop {
            let numbers = self.named..self.named + count;
            self.named = numbers.end;
            let creates = numbers.clone().map(|n| {
                let mut create = op::create(&path(n), vec![7; bytes], CreateMode::Persistent);
                if let Op::Create(create) = &mut create {
                    create.acl = acl(n, entries).into();
                }
                create
            });
            if !succeeds(&mut client, creates)? {
                return Ok(client.close()?);
            }
            self.nodes.extend(numbers.map(|n| (n, bytes)));
        }
    }

    fn fill_with_locks(&mut self, bytes: usize) -> Result<()> {
        let lock = op::create("/lock-", vec![7; bytes], CreateMode::EphemeralSequential);
        // A server that is away would pass for one that has no room for sessions.
        let running = self.ensemble.servers.iter().find(|it| it.pid().is_some());
        let address = running.context("no server runs")?.address();
        // It ends by itself only if the reserves do.
        for _ in 0..(self.mib << 20) / (90 * bytes) {
            let Ok(mut client) = Client::connect(address, SESSION) else {
                break;
            };
            self.owners.push(client.session().clone());
            if !succeeds(&mut client, vec![lock.clone(); 90])? {
                break;
            }
        }
        Ok(())
    }

    fn grow(&mut self, more: usize) -> Result<()> {
        let (mut client, largest) = (self.client()?, self.largest());
        for some in self.nodes.chunks_mut(batch(largest + more)) {
            let sets = some
                .iter()
                .map(|(n, bytes)| op::set(&path(*n), vec![8; bytes + more], None));
            if !succeeds(&mut client, sets)? {
                break;
            }
            some.iter_mut().for_each(|(_, bytes)| *bytes += more);
        }
        Ok(client.close()?)
    }

    fn largest(&self) -> usize {
        self.nodes.iter().map(|it| it.1).max().unwrap_or(0)
    }

    fn change_acls(&mut self) -> Result<()> {
        let mut client = self.client()?;
        for some in self.nodes.chunks(500).take(200) {
            let (acl, version) = (acl(0, 1), -1);
            let set = |(n, _): &(usize, usize)| {
                Request::of(&Op::SetAcl {
                    path: path(*n),
                    acl: acl.clone().into(),
                    version,
                })
            };
            let replies = client.pipeline(&Vec::from_iter(some.iter().map(set)))?;
            if replies.iter().any(|it| it.err != 0) {
                break;
            }
        }
        Ok(client.close()?)
    }

    fn watch(&mut self) -> Result<()> {
        let mut client = self.client()?;
        let watches = |part| {
            Request::of(&Op::SetWatches(SetWatches {
                relative_zxid: Zxid(i64::MAX),
                exist: (0..2000).map(|n| format!("/{part}-{n}")).collect(),
                ..SetWatches::default()
            }))
        };
        ensure!(
            (0..10_000).any(|part| client.call(&watches(part)).is_err()),
            "watches have no limit"
        );
        Ok(())
    }

    fn stall_readers(&mut self, leader: u32) -> Result<()> {
        let mut bystander = self.client()?;
        let (get, mut stalled) = (Request::get(&path(0)), Vec::new());
        for _ in 0..200 {
            let mut reader = self.client()?;
            reader.send(&vec![get.clone(); 40])?;
            stalled.push(reader);
            bystander.call(&Request::sync("/"))?;
        }
        self.ensemble.server(leader).check_alive()
    }

    fn crash_with_long_log(&mut self) -> Result<()> {
        self.ensemble.kill_all()?;
        for (id, old) in &self.old_snapshots {
            let all = snapshot_files(self.ensemble.server(*id))?;
            // A server purges old files when the machine's disk is nearly full.
            match all.is_disjoint(old) {
                true => say(format!("LEFT OUT: server {id} has no old snapshot")),
                false => all.difference(old).try_for_each(std::fs::remove_file)?,
            }
        }
        Ok(())
    }

    fn thin(&mut self, run: usize) -> Result<()> {
        for server in &self.ensemble.servers {
            self.old_snapshots
                .insert(server.id, snapshot_files(server)?);
        }
        let (mut client, stays) = (self.client()?, |at: usize| (at / run).is_multiple_of(10));
        let (kept, doomed): (Vec<_>, _) = self
            .nodes
            .drain(..)
            .enumerate()
            .partition(|(at, _)| stays(*at));
        self.nodes.extend(kept.into_iter().map(|(_, node)| node));
        for some in doomed.chunks(500) {
            let deletes = some.iter().map(|(_, (n, _))| op::delete(&path(*n), None));
            ensure!(succeeds(&mut client, deletes)?, "a delete was refused");
        }
        for (at, owner) in std::mem::take(&mut self.owners).into_iter().enumerate() {
            match stays(at) {
                true => self.owners.push(owner),
                false => {
                    Client::open(self.ensemble.addresses()[0], SESSION, Some(&owner))?.close()?
                }
            }
        }
        Ok(client.close()?)
    }

    fn replace(&mut self, leader: u32) -> Result<()> {
        let (mut client, id) = (self.client()?, leader % 3 + 1);
        let snapshots = |server: &Server| -> Result<String> {
            let answer = four_letter_word(server.address(), "mntr")?;
            let line = answer.lines().find(|it| it.starts_with("zk_snap_count"));
            Ok(line.context("mntr lacks zk_snap_count")?.to_owned())
        };
        let before = snapshots(self.ensemble.server(leader))?;
        self.old_snapshots.remove(&id);
        let new = self.ensemble.server(id);
        new.kill()?;
        std::fs::remove_dir_all(new.data_dir().join("version-2"))?;
        new.start()?;
        wait_for("a snapshot to begin", MAX_WAIT, || {
            Ok((snapshots(self.ensemble.server(leader))? != before).then_some(()))
        })?;
        self.ensemble.server(id).pause()?;
        // The newest nodes are the last in the snapshot. These are three times the room for their
        // copies.
        let mut left = 3 * Budget::tightest(self.mib << 20).of(Share::Snapshots);
        let until = std::time::Instant::now() + STALL;
        for some in self.nodes.rchunks(batch(self.largest())) {
            let sets = some
                .iter()
                .map(|(n, bytes)| op::set(&path(*n), vec![9; *bytes], None));
            ensure!(
                succeeds(&mut client, sets)?,
                "data of the same size was refused"
            );
            left = left.saturating_sub(some.iter().map(|it| 80 + it.1).sum());
            if left == 0 || std::time::Instant::now() > until {
                break;
            }
        }
        self.ensemble.server(id).resume()?;
        self.ensemble.wait_server(id)?;
        let log = self.ensemble.server(leader).log();
        ensure!(
            !log.contains("changed faster than it was sent"),
            "a snapshot was given up"
        );
        Ok(client.close()?)
    }

    fn resize(&mut self) -> Result<()> {
        let bytes = fill_of(self.ensemble.server(1))?.bytes as usize;
        let fits = |mib: &usize| bytes < Budget::tightest(mib << 20).tree_limit();
        if self.is_resizable {
            self.old_snapshots.clear();
            self.mib = LIMITS_MIB.into_iter().find(fits).unwrap_or(self.mib);
        }
        for id in 1..=3 {
            self.ensemble.server(id).terminate(MAX_WAIT)?;
            self.start_all()?;
        }
        Ok(())
    }
}

/// The tree, its vacant slots, the recent transactions, the allocator's four parts, and half of
/// what the budget leaves the program.
fn allowed_at_rest(total: usize, fill: Fill) -> usize {
    let full = Budget::tightest(total);
    let vacant = full.tree_limit().saturating_sub(fill.limit as usize) + full.slack();
    let budget = Budget::new(total, fill.bytes as usize);
    budget.tree + vacant + budget.of(Share::History) + 2 * budget.slack() + (8 << 20)
}

fn snapshot_files(server: &Server) -> Result<BTreeSet<PathBuf>> {
    let mut found = BTreeSet::new();
    for file in std::fs::read_dir(server.data_dir().join("version-2"))? {
        let path = file?.path();
        if path.file_stem().is_some_and(|it| it == "snapshot") {
            found.insert(path);
        }
    }
    Ok(found)
}

fn fill_of(server: &Server) -> Result<Fill> {
    wait_for("the tree's size", MAX_WAIT, || {
        let answer = four_letter_word(server.address(), "srvr").ok();
        Ok(answer.and_then(|it| Usage::parse(&it)?.tree))
    })
}

/// A size in the status of its process, in bytes.
fn kernel_says(server: &Server, field: &str) -> Result<usize> {
    let pid = server.pid().context("the server is not running")?;
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let kib = status
        .split_whitespace()
        .skip_while(|it| *it != field)
        .nth(1);
    Ok(kib
        .with_context(|| format!("no {field}"))?
        .parse::<usize>()?
        << 10)
}

/// Sends a `multi`. False if it has found no room.
fn succeeds(client: &mut Client, ops: impl IntoIterator<Item = Op>) -> Result<bool> {
    let reply = client.call(&Request::of(&Op::Multi(ops.into_iter().collect())))?;
    if reply.read::<i32>()? != OpCode::Error as i32 {
        return Ok(true);
    }
    // Each result of a multi that has failed has 13 bytes, and ends with its code.
    let mut results = reply.body.as_chunks::<13>().0.iter();
    let no_room = ErrorCode::SYSTEM_ERROR.0.to_be_bytes();
    ensure!(
        results.any(|it| it.ends_with(&no_room)),
        "a multi has failed, though not for room"
    );
    Ok(false)
}

/// The number of operations with this much data in one `multi`.
fn batch(bytes: usize) -> usize {
    (300_000 / (bytes + 300)).max(1)
}

fn path(number: usize) -> String {
    format!("/n{number}")
}

fn acl(number: usize, entries: usize) -> Vec<Acl> {
    let entry = |user| Acl {
        perms: 1,
        id: Id {
            scheme: "digest".into(),
            id: format!("{number}-{user}:hash"),
        },
    };
    (0..entries).map(entry).chain([Acl::open()]).collect()
}

const LIMITS_MIB: [usize; 2] = [48, 96];
/// No session ends by itself.
const SESSION: Duration = Duration::from_secs(3600);
/// Well within `syncLimit`.
const STALL: Duration = Duration::from_secs(4);
const AT_REST_WITHIN: Duration = Duration::from_secs(20);
