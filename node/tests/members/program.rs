//! A standalone server in a process of its own, for signals and for its log.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Output};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::ensemble::{free_port, wait};

const PROGRAM: &str = env!("CARGO_BIN_EXE_zookeeper-node");

/// The process is killed when this is dropped.
pub(crate) struct Program {
    pub(crate) port: u16,
    process: Child,
    dir: TempDir,
}

impl Program {
    /// Starts it as in a pod, with `--home`, and waits until it is ready.
    pub(crate) fn start(settings: &str, rust_log: &str) -> Self {
        Self::start_with(settings, |command| {
            command.env("RUST_LOG", rust_log);
        })
    }

    /// The same with a command that `adapt` has changed.
    pub(crate) fn start_with(settings: &str, adapt: impl FnOnce(&mut Command)) -> Self {
        let (dir, port) = (tempfile::tempdir().unwrap(), free_port());
        mount(dir.path(), port, settings);
        let mut command = Command::new(PROGRAM);
        command
            .args(["serve", "zoo.cfg", "--home", "."])
            .current_dir(&dir)
            .stderr(File::create(dir.path().join("log")).unwrap());
        adapt(&mut command);
        let process = command.spawn().unwrap();
        let program = Self { port, process, dir };
        wait("it is ready", || program.probe("ready").status.success());
        program
    }

    pub(crate) fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub(crate) fn create(&self, path: &str) {
        let created = Command::new(PROGRAM)
            .args(["image", "cli", "--", "-server"])
            .args([&format!("127.0.0.1:{}", self.port), "create", path])
            .output()
            .unwrap();
        assert!(created.status.success(), "{created:?}");
    }

    pub(crate) fn configure(&self, settings: &str) {
        mount(self.dir.path(), self.port, settings);
    }

    pub(crate) fn unmount(&self) {
        fs::remove_file(self.dir.path().join("zoo.cfg")).unwrap();
    }

    pub(crate) fn probe(&self, question: &str) -> Output {
        let address = format!("127.0.0.1:{}", self.port);
        Command::new(PROGRAM)
            .args([question, &address])
            .output()
            .unwrap()
    }

    /// The number of lines in its log that have these words.
    pub(crate) fn logged(&self, words: &str) -> usize {
        let log = fs::read_to_string(self.dir.path().join("log")).unwrap();
        log.lines().filter(|line| line.contains(words)).count()
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }

    pub(crate) fn exit_code(&mut self) -> Option<i32> {
        self.process.wait().unwrap().code()
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Swaps a link, as Kubernetes does for a ConfigMap.
fn mount(dir: &Path, port: u16, settings: &str) {
    let (_, file) = tempfile::NamedTempFile::new_in(dir)
        .unwrap()
        .keep()
        .unwrap();
    let text = format!("dataDir=data\nclientPort={port}\nclientPortAddress=127.0.0.1\n{settings}");
    fs::write(&file, text).unwrap();
    std::os::unix::fs::symlink(file, dir.join("next")).unwrap();
    fs::rename(dir.join("next"), dir.join("zoo.cfg")).unwrap();
}
