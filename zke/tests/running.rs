//! A command that a test talks to while it runs.

use std::io::{Read, Write};
use std::process::{Child, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::stage::Stage;

pub(crate) const TIME_LIMIT: Duration = Duration::from_secs(30);

pub(crate) struct Running {
    child: Child,
    output: Receiver<u8>,
}

impl Running {
    pub(crate) fn start(stage: &Stage, command: &str) -> Self {
        let mut child = stage
            .command(&format!("exec {command}"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let (stdout, (sender, output)) = (
            std::io::BufReader::new(child.stdout.take().unwrap()),
            mpsc::channel(),
        );
        std::thread::spawn(move || {
            stdout
                .bytes()
                .try_for_each(|byte| sender.send(byte.unwrap()))
        });
        Self { child, output }
    }

    /// util-linux's `script` provides the pseudo-terminal.
    pub(crate) fn in_terminal(stage: &Stage, command: &str) -> Self {
        Self::start(stage, &format!("script -qec 'exec {command}' /dev/null"))
    }

    pub(crate) fn send(&mut self, keys: &str) -> &mut Self {
        self.child
            .stdin
            .as_mut()
            .unwrap()
            .write_all(keys.as_bytes())
            .unwrap();
        self
    }

    /// Returns the output up to the end of `words`.
    #[track_caller]
    pub(crate) fn until(&mut self, words: &str) -> String {
        let (mut seen, began) = (Vec::new(), Instant::now());
        while !seen.ends_with(words.as_bytes()) {
            match self
                .output
                .recv_timeout(TIME_LIMIT.saturating_sub(began.elapsed()))
            {
                Ok(byte) => seen.push(byte),
                Err(error) => panic!("{error}: no {words:?} in {}", seen.escape_ascii()),
            }
        }
        String::from_utf8(seen).unwrap()
    }

    pub(crate) fn terminate(&mut self) -> i32 {
        kill_process(Pid::from_child(&self.child), Signal::TERM).unwrap();
        self.exit_code()
    }

    pub(crate) fn exit_code(&mut self) -> i32 {
        let end =
            std::iter::repeat_with(|| self.output.recv_timeout(TIME_LIMIT)).find_map(Result::err);
        assert_eq!(end, Some(RecvTimeoutError::Disconnected), "it still runs");
        self.child.wait().unwrap().code().unwrap()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.child.kill().and_then(|()| self.child.wait()).unwrap();
    }
}
