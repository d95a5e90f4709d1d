//! Cleaning jobs and resets remove some of our small files and leave others, while a server runs or
//! between its starts.
//!
//! [`Server::start`] is the judge. A server that starts has all its writes. One that does not has
//! kept its files, says only what is true, and names a fix that works.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node::storage::files::FileSystem;
use node::storage::keeper::Keeper;
use node::storage::simulated::{Keep, SimDisk};
use node::storage::store::{self, Opened, StoreOptions};
use node::storage::txn_log::TxnLog;
use node::storage::{epoch, log_ends, marks, not_voting, retention};
use node_core::peer::history_state::HistoryState;
use node_core::proto::txn::{CreateOp, CreateTxn, Txn, TxnEntry};
use node_core::zxid::{Epoch, SessionId, Zxid};

use crate::damage::ensemble::{DATA, DATA_LOG, LOG, options};

#[derive(Clone, Copy, Debug)]
struct Setup {
    log_dir: &'static str,
    is_member: bool,
}

fn setups() -> impl Iterator<Item = Setup> {
    let both = |log_dir| [true, false].map(|is_member| Setup { log_dir, is_member });
    [DATA, DATA_LOG].into_iter().flat_map(both)
}

/// A server's disk, and what it has acknowledged.
#[derive(Clone)]
struct Server {
    setup: Setup,
    disk: SimDisk,
    written: Vec<String>,
    epoch: Epoch,
    /// True if logs or snapshots were removed that it needs.
    has_lost_data: bool,
}

struct Running {
    opened: Opened,
    log: TxnLog,
    keeper: Keeper,
}

fn name(path: &Path) -> &str {
    path.file_name().unwrap().to_str().unwrap()
}

fn is_data(name: &str) -> bool {
    name.starts_with("log.") || name.starts_with("snapshot.")
}

fn is_note(name: &str) -> bool {
    name.starts_with("zookeeper-node.")
}

impl Server {
    fn new(setup: Setup) -> (Self, Running) {
        let mut server = Self {
            setup,
            disk: SimDisk::new(),
            written: Vec::new(),
            epoch: Epoch(0),
            has_lost_data: false,
        };
        let new = StoreOptions {
            trust_empty: Some(true),
            ..server.options()
        };
        let mut running = server.run(store::open(&server.files(), &new).unwrap());
        server.write(&mut running);
        (server, running)
    }

    fn files(&self) -> Arc<dyn FileSystem> {
        Arc::new(self.disk.clone())
    }

    fn options(&self) -> StoreOptions {
        StoreOptions {
            data_log_dir: self.setup.log_dir.into(),
            is_alone: !self.setup.is_member,
            ..options(self.setup.is_member)
        }
    }

    fn paths(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<PathBuf> {
        let paths = self.disk.paths().into_iter();
        paths.filter(|path| is_wanted(name(path))).collect()
    }

    fn has(&self, prefix: &str) -> bool {
        !self.paths(|name| name.starts_with(prefix)).is_empty()
    }

    /// Removes the small files whose bits are set.
    fn remove_small_files(&self, bits: u32) {
        for (nth, path) in self.paths(|name| !is_data(name)).iter().enumerate() {
            if bits >> nth & 1 == 1 {
                self.disk.lose(path);
            }
        }
    }

    fn run(&mut self, opened: Opened) -> Running {
        let log = TxnLog::open(opened.dirs.log_dir(), LOG).unwrap();
        let log = log.with_marks(opened.marks.clone()).unwrap();
        let mut keeper = Keeper::new(&opened.dirs, opened.marks.clone());
        assert!(!keeper.look().unwrap());
        let mut running = Running {
            opened,
            log,
            keeper,
        };
        self.elect(&mut running);
        running
    }

    fn elect(&mut self, running: &mut Running) {
        if self.setup.is_member {
            self.epoch.0 += 1;
            running.opened.epochs.save_accepted(self.epoch).unwrap();
            running.opened.epochs.save_current(self.epoch).unwrap();
            epoch::flush_shown(running.opened.dirs.snap_dir()).unwrap();
        }
    }

    /// Logs the creation of a node, and returns it with its path.
    fn propose(&self, running: &mut Running) -> (TxnEntry, String) {
        let last = running.opened.replica.last_zxid().max(self.epoch.start());
        let (zxid, path) = (Zxid(last.0 + 1), format!("/n{}", self.written.len()));
        let create = CreateTxn {
            op: CreateOp::Create,
            path: path.clone(),
            data: None,
            acl: vec![].into(),
            ephemeral: false,
            parent_cversion: -1,
        };
        let entry = TxnEntry::new(SessionId(1), 1, zxid, 1, Txn::Create(create));
        running.log.append(zxid, &entry.encode());
        running.log.flush().unwrap();
        running.log.mark().unwrap();
        (entry, path)
    }

    fn write(&mut self, running: &mut Running) {
        let (entry, path) = self.propose(running);
        running.opened.replica.apply(&entry.header, &entry.txn);
        self.written.push(path);
    }

    /// Starts, and judges that. Returns `None` if the server has no data to run on.
    fn start(&mut self, must_start: bool, case: &str) -> Option<Running> {
        let mut said = String::new();
        let checked = store::check(self.files(), &self.options(), |row| {
            said += &format!("{row}\n");
        });
        said.extend(checked.err().map(|error| error.to_string()));
        let case = format!("{case}, {:?}, {:?}:\n{said}", self.setup, self.disk.paths());
        self.check_truth(&said, &case);
        // Nothing can miss data that has vanished with all notes. The only voter also goes on
        // without its marks.
        let has_marks = self.has(marks::FILE);
        let can_tell = has_marks || (self.setup.is_member && !self.paths(is_note).is_empty());
        let data = Vec::from_iter(self.paths(is_data).iter().map(|it| self.disk.content(it)));
        let opened = match store::open(&self.files(), &self.options()) {
            Ok(opened) if opened.history_state == HistoryState::Whole => opened,
            outcome => {
                drop(outcome);
                assert!(!must_start, "it does not start: {case}");
                let all = self.paths(|_| true);
                let kept = Vec::from_iter(all.iter().map(|path| self.disk.content(path)));
                assert!(data.iter().all(|it| kept.contains(it)), "deleted: {case}");
                if self.has_lost_data {
                    return None;
                }
                self.apply_fix(&said, &case);
                let opened = store::open(&self.files(), &self.options()).expect(&case);
                assert_eq!(opened.history_state, HistoryState::Whole, "no fix: {case}");
                opened
            }
        };
        let is_there = |path: &String| opened.replica.tree().get(path).is_some();
        let has_all = self.written.iter().all(is_there);
        assert!(has_all || (self.has_lost_data && !can_tell), "lost: {case}");
        has_all.then(|| self.run(opened))
    }

    fn check_truth(&self, said: &str, case: &str) {
        let (has_log, has_snapshot) = (self.has("log."), self.has("snapshot."));
        for (words, is_true) in [
            ("holds transactions but", has_log && !has_snapshot),
            ("neither a snapshot nor a log", !has_log && !has_snapshot),
            ("has no log", !has_log),
            ("the newest that can ends with", has_snapshot),
            ("data is damaged", self.has_lost_data || !has_log),
            ("was used without these snapshots", false),
            ("do not belong together", false),
            ("Apache's server has", false),
        ] {
            assert!(is_true || !said.contains(words), "{words:?}: {case}");
        }
        for path in self.disk.paths() {
            let missing = format!("{} is missing", path.display());
            assert!(!said.contains(&missing), "{missing}: {case}");
        }
    }

    /// Does what the server's log says, for files that are known to be complete.
    fn apply_fix(&self, said: &str, case: &str) {
        if !self.setup.is_member {
            assert!(said.contains("remove all files zookeeper-node.*"), "{case}");
            return self.paths(is_note).iter().for_each(|it| self.disk.lose(it));
        }
        let (is_kept, paths) = (|old: &&str| !is_note(old), self.disk.paths());
        let old_name = |path| name(path).strip_prefix(not_voting::ASIDE).filter(is_kept);
        for path in paths.iter().filter(|path| old_name(path).is_none()) {
            self.disk.lose(path);
        }
        for path in &paths {
            if let Some(old) = old_name(path) {
                self.disk.rename(path, &path.with_file_name(old)).unwrap();
            }
        }
    }
}

impl Running {
    fn snapshot(&mut self) {
        self.log.roll().unwrap();
        store::save(&self.opened.dirs, &mut self.opened.replica).unwrap();
    }

    /// One round of the thread for the notes.
    fn keep_notes(&mut self) {
        if self.keeper.look().unwrap() {
            self.log.restore_notes().unwrap();
            self.keeper.restore().unwrap();
        }
    }

    fn stop(mut self) {
        self.log.close().unwrap();
        self.keeper.restore().unwrap();
    }
}

/// A server in its second life, with several log files. Its newest snapshot is of this life, or of
/// the first.
fn with_history(setup: Setup, has_recent_snapshot: bool) -> (Server, Running) {
    let (mut server, mut running) = Server::new(setup);
    running.snapshot();
    server.write(&mut running);
    running.stop();
    let mut running = server.start(true, "the second life").unwrap();
    server.write(&mut running);
    match has_recent_snapshot {
        true => running.snapshot(),
        false => drop(running.log.roll().unwrap()),
    }
    server.write(&mut running);
    (server, running)
}

fn subsets(server: &Server) -> std::ops::Range<u32> {
    0..1 << server.paths(|name| !is_data(name)).len()
}

#[test]
fn a_running_server_survives_the_removal_of_any_small_files() {
    for setup in setups() {
        for bits in subsets(&with_history(setup, false).0).step_by(depth::pick(3, 1)) {
            let (mut server, mut running) = with_history(setup, false);
            let notes = server.paths(is_note);
            server.remove_small_files(bits);
            server.write(&mut running);
            running.keep_notes();
            assert_eq!(server.paths(is_note), notes, "{setup:?}, {bits:b}");
            server.write(&mut running);
            server.disk.crash(Keep::Nothing);
            server.start(true, &format!("{bits:b}")).unwrap();
        }
    }
}

#[test]
fn restored_notes_still_reveal_data_that_was_removed_with_them() {
    for setup in setups() {
        for nth in 1..4 {
            let (mut server, mut running) = with_history(setup, false);
            let logs = server.paths(|name| name.starts_with("log."));
            server
                .paths(is_note)
                .iter()
                .for_each(|it| server.disk.lose(it));
            server.disk.lose(&logs[nth]);
            server.has_lost_data = true;
            running.keep_notes();
            assert!(server.has(marks::FILE) && server.has(log_ends::FILE));
            running.stop();
            assert!(server.start(false, &format!("log {nth}")).is_none());
        }
    }
}

#[test]
fn directories_that_are_emptied_under_a_running_server_stay_empty() {
    for setup in setups() {
        let (server, mut running) = with_history(setup, true);
        server
            .disk
            .paths()
            .iter()
            .for_each(|it| server.disk.lose(it));
        running.keep_notes();
        running.stop();
        assert_eq!(server.disk.paths(), Vec::<PathBuf>::new());
    }
}

/// The snapshot may be a deposed leader's. With its marks back, the server would vote on it.
#[test]
fn a_server_without_a_vote_does_not_restore_its_notes() {
    for setup in setups().filter(|setup| setup.is_member) {
        let (mut server, mut old) = with_history(setup, true);
        server.disk = SimDisk::new();
        let mut running = server.run(store::open(&server.files(), &server.options()).unwrap());
        for path in server.paths(is_note) {
            server.disk.lose(&path);
        }
        let (dirs, tree) = (&running.opened.dirs, &mut old.opened.replica);
        store::save_to_install(dirs, tree).unwrap();
        let installed = running.log.install(tree.last_zxid(), dirs.snap_dir());
        installed.unwrap();
        running.keep_notes();
        running.stop();
        let opened = store::open(&server.files(), &server.options()).unwrap();
        assert_eq!(opened.history_state, HistoryState::Lost);
    }
}

/// Each subset of the small files, alone and with each of these removals of data.
#[test]
fn whatever_is_removed_or_left_of_a_stopped_server_costs_no_data() {
    type Pick = fn(Vec<PathBuf>, Vec<PathBuf>) -> Vec<PathBuf>;
    let removals: [Pick; 6] = [
        |_, _| vec![],
        |logs, _| logs,
        |_, snapshots| snapshots,
        |logs, snapshots| [logs, snapshots].concat(),
        |mut logs, _| logs.split_off(3),
        |logs, _| logs[1..2].to_vec(),
    ];
    for (setup, is_recent) in setups().flat_map(|setup| [(setup, true), (setup, false)]) {
        let (whole, running) = with_history(setup, is_recent);
        running.stop();
        let cases = (0..6).flat_map(|nth| subsets(&whole).map(move |bits| (nth, bits)));
        // A prime, so that the share does not fall into step with the subsets.
        for (nth, bits) in cases.step_by(depth::pick(7, 1)) {
            let mut server = whole.clone();
            (server.disk, server.has_lost_data) = (whole.disk.duplicate(), nth > 0);
            server.remove_small_files(bits);
            let [logs, snapshots] =
                ["log.", "snapshot."].map(|kind| server.paths(|name| name.starts_with(kind)));
            for path in removals[nth](logs, snapshots) {
                server.disk.lose(&path);
            }
            let is_proven = server.has(marks::FILE) && (is_recent || server.has(log_ends::FILE));
            let is_trusted = !setup.is_member || server.paths(is_note).is_empty();
            let must_start = nth == 0 && (is_proven || is_trusted);
            if let Some(running) = server.start(must_start, &format!("removal {nth}")) {
                running.stop();
                server.start(true, &format!("after removal {nth}")).unwrap();
            }
        }
    }
}

#[test]
fn removals_at_any_point_of_a_history_cost_no_data() {
    for seed in 0..depth::pick(40, 2_000) {
        let mut random = fastrand::Rng::with_seed(seed);
        let setup = setups().nth(random.usize(..4)).unwrap();
        let (mut server, mut running) = Server::new(setup);
        let mut is_kept = true;
        for step in 0..60 {
            let case = format!("seed {seed}, step {step}");
            match random.u8(..12) {
                0 | 1 => {
                    server.remove_small_files(random.u32(..));
                    is_kept = false;
                }
                2 => {
                    running.keep_notes();
                    is_kept = true;
                }
                3 => running.snapshot(),
                4 => drop(retention::purge(&running.opened.dirs, 3).unwrap()),
                5 => server.elect(&mut running),
                6 if setup.is_member => {
                    server.write(&mut running);
                    server.propose(&mut running);
                    let Opened { dirs, replica, .. } = &running.opened;
                    let truncated = running.log.truncate(replica.last_zxid(), dirs.snap_dir());
                    truncated.expect(&case);
                }
                7 if setup.is_member => {
                    let Opened { dirs, replica, .. } = &mut running.opened;
                    store::save_to_install(dirs, replica).unwrap();
                    let installed = running.log.install(replica.last_zxid(), dirs.snap_dir());
                    installed.expect(&case);
                    server.write(&mut running);
                }
                8 => {
                    running.stop();
                    let is_cleaned = random.bool();
                    server.remove_small_files(if is_cleaned { random.u32(..) } else { 0 });
                    running = server.start(!is_cleaned, &case).unwrap();
                    is_kept = true;
                }
                9 => {
                    server.disk.crash(Keep::Some(random.u64(..)));
                    running = server.start(is_kept, &case).unwrap();
                    is_kept = true;
                }
                _ => server.write(&mut running),
            }
        }
    }
}
