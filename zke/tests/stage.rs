//! A temporary folder with a server, and a shell in it that has no settings of the user's.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use expect_test::Expect;
use node::serve::{Call, serve_on};
use node_client::{Client, Request};
use node_core::replica::acl::digest_id;
use node_storage::files::RealFiles;
use serde_json::Value;
use tempfile::TempDir;
use tokio::runtime::Runtime;
use tokio::sync::oneshot;

pub(crate) const ZKE: &str = env!("CARGO_BIN_EXE_zke");

pub(crate) struct Stage {
    dir: TempDir,
    pub(crate) port: u16,
    runtime: Runtime,
    server: Option<(oneshot::Sender<()>, JoinHandle<()>, Client)>,
}

impl Stage {
    pub(crate) fn without_server() -> Self {
        Self {
            dir: tempfile::tempdir().unwrap(),
            port: free_port(),
            runtime: Runtime::new().unwrap(),
            server: None,
        }
    }

    pub(crate) fn new() -> Self {
        let mut stage = Self::without_server();
        stage.start("");
        stage
    }

    pub(crate) fn start(&mut self, settings: &str) {
        let (port, dir, digest) = (
            self.port,
            self.dir.path().display(),
            digest_id("super:secret"),
        );
        let text = format!(
            "dataDir={dir}/data\nclientPort={port}\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\npreAllocSize=64\n\
             extendedTypesEnabled=true\n4lw.commands.whitelist=cons\nDigestAuthenticationProvider.superDigest={digest}\n{settings}"
        );
        self.write("zoo.cfg", text);
        let (call, (stop, stopped)) = (
            Call {
                zoo_cfg: self.path("zoo.cfg"),
                home: None,
                id: None,
            },
            oneshot::channel(),
        );
        let serve = |workers| {
            serve_on(call, Arc::new(RealFiles), workers, async {
                stopped.await.unwrap_or_default()
            })
        };
        let thread = thread::spawn(|| node::threads::run(1, serve).unwrap());
        let client = self
            .runtime
            .block_on(
                Client::builder()
                    .read_only()
                    .connect(&format!("127.0.0.1:{port}")),
            )
            .unwrap();
        self.server = Some((stop, thread, client));
    }

    pub(crate) fn stop(&mut self) {
        if let Some((stop, thread, _client)) = self.server.take() {
            drop(stop);
            thread.join().unwrap();
            // A shell that another test is starting shares this process's files until its `exec`.
            if let Ok(lock) = std::fs::File::open(self.path("data/.zookeeper-node.lock")) {
                lock.lock().and_then(|()| lock.unlock()).unwrap();
            }
        }
    }

    /// Writes with a session that stays open. Returns true if the server agrees.
    pub(crate) fn multi(&self, writes: impl IntoIterator<Item = Request>) -> bool {
        self.runtime
            .block_on(self.server.as_ref().unwrap().2.multi(writes))
            .is_ok()
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        std::fs::write(self.path(name), content).unwrap();
    }

    pub(crate) fn command(&self, script: &str) -> Command {
        let path = format!(
            "{}:{}",
            Path::new(ZKE).parent().unwrap().display(),
            std::env::var("PATH").unwrap()
        );
        let mut bash = Command::new("bash");
        bash.args([
            "--norc",
            "-e",
            "-o",
            "pipefail",
            "-c",
            &format!("exec 2>&1; {script}"),
        ]);
        bash.current_dir(&self.dir).stdin(Stdio::null()).env_clear();
        bash.envs([
            ("PATH", path),
            ("ZKE_SOURCE", format!("127.0.0.1:{}", self.port)),
        ]);
        bash.envs([("ZKE_PASSWORD", "secret"), ("TZ", "UTC"), ("TERM", "xterm")]);
        bash.envs([("HOME", self.dir.path()), ("TMPDIR", self.dir.path())]);
        bash
    }

    /// Runs a script that must succeed, and returns its output.
    #[track_caller]
    pub(crate) fn ok(&self, script: &str) -> String {
        let (code, text) = self.run(script);
        assert_eq!(code, 0, "{script}\n{text}");
        text
    }

    /// The last line of the output.
    #[track_caller]
    pub(crate) fn json(&self, script: &str) -> Value {
        serde_json::from_str(self.ok(script).lines().last().unwrap()).unwrap()
    }

    /// Runs the lines of a transcript that begin with `$`, and compares the rest.
    pub(crate) fn replay(&self, transcript: Expect) {
        let mut seen = String::new();
        for script in transcript
            .data()
            .lines()
            .filter_map(|line| line.trim().strip_prefix("$ "))
        {
            let (code, text) = self.run(script);
            seen += &format!("$ {script}\n");
            for line in text
                .replace(self.dir.path().to_str().unwrap(), "DIR")
                .lines()
            {
                seen += &(Vec::from_iter(line.split(' ').map(mask)).join(" ") + "\n");
            }
            seen.extend((code != 0).then(|| format!("[{code}]\n")));
        }
        transcript.assert_eq(&seen);
    }

    /// Leaves out the lines of progress that a busy machine causes.
    pub(crate) fn run(&self, script: &str) -> (i32, String) {
        let output = self.command(script).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        (
            output.status.code().unwrap(),
            text.split_inclusive('\n')
                .filter(|line| !line.ends_with(" s)\n"))
                .collect(),
        )
    }
}

impl Drop for Stage {
    fn drop(&mut self) {
        if !thread::panicking() {
            self.stop();
        }
    }
}

pub(crate) fn free_port() -> u16 {
    ports::free().unwrap()
}

/// Replaces a word that differs from run to run.
fn mask(word: &str) -> &str {
    match word.replace(|c: char| c.is_ascii_digit(), "0").as_str() {
        "0000-00-00" => "YYYY-MM-DD",
        "00:00:00" => "hh:mm:ss",
        _ if word.starts_with("127.0.0.1:") => "ADDRESS",
        _ if word.starts_with("(127.0.0.1:") => "(ADDRESS)",
        _ if word.starts_with("0x") && word.len() > 15 && !word.contains('.') => "SESSION",
        _ => word,
    }
}
