//! A shell in a temporary folder, into which a test pastes the blocks of a page.
//!
//! It belongs to a user without root, who has an empty home (`.ci/as-user`). What needs root is
//! done by the test itself.

use std::fs;
use std::io::Write;
use std::net::SocketAddr;
use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::config::{free_port, loopback};
use e2e::report::say;
use e2e::servers::wait_for;
use e2e::tools;
use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;

use crate::page::{Page, REPOSITORY};

/// One bash, so variables and the current folder last from block to block. The first command that
/// fails ends it, together with everything that it has started.
pub(crate) struct Terminal {
    /// The time limit of one block.
    pub(crate) max_wait: Duration,
    shell: Child,
    /// Holds the reader's folder `cwd`, and each script with its output.
    dir: TempDir,
    scripts: usize,
    page: Page,
    /// The line of the last block that was used.
    line: usize,
    replacements: Vec<(String, String)>,
    /// Words in the test's output, and those that a reader would see.
    disguises: Vec<(String, String)>,
    /// Ports on the page and ports in the test, both without their last digit.
    ports: Vec<(u16, u16)>,
}

/// Where a terminal's connections begin.
#[derive(Clone, Copy)]
pub(crate) enum Network {
    Machine,
    /// That of the project's cluster, where the nodes reach the terminal's servers. It has no way
    /// out.
    Cluster,
}

impl Terminal {
    /// Starts `bash`, which brings its environment, in an empty folder.
    pub(crate) fn new(bash: Command) -> Result<Self> {
        Self::new_in(bash, Network::Machine)
    }

    fn new_in(bash: Command, network: Network) -> Result<Self> {
        let mut dir = TempDir::with_prefix_in("guide-", tools::work_dir()?)?;
        dir.disable_cleanup(true);
        let cwd = dir.path().join("cwd");
        fs::create_dir(&cwd)?;
        let mut bash = as_user(&bash, dir.path(), network);
        bash.current_dir(cwd)
            .env("REPOSITORY", REPOSITORY)
            .stdin(Stdio::piped())
            .process_group(0);
        let mut terminal = Self {
            max_wait: Duration::from_secs(60),
            shell: bash.spawn().context("cannot start bash")?,
            dir,
            scripts: 0,
            page: Page::default(),
            line: 0,
            replacements: Vec::new(),
            disguises: Vec::new(),
            ports: Vec::new(),
        };
        terminal.send("set -euo pipefail; trap 'kill -KILL 0' EXIT")?;
        // Once it answers, the folder is the user's, and `give` can tell who that is.
        terminal.shell("true")?;
        Ok(terminal)
    }

    /// A terminal with our programs and kazoo's Python on `PATH`. The usual ports become free ones.
    pub(crate) fn with_programs() -> Result<Self> {
        Self::with_programs_in(Command::new("bash"), Network::Machine)
    }

    /// The same for a `bash` that brings its environment.
    pub(crate) fn with_programs_in(mut bash: Command, network: Network) -> Result<Self> {
        need_tools()?;
        bash.env("NODE", tools::node()?)
            .env("OPERATOR", tools::operator()?)
            .env("ZKE", tools::zke()?)
            .env("PYTHON", tools::python()?);
        let mut terminal = Self::new_in(bash, network)?;
        terminal.shell(INSTALL)?;
        for usual in USUAL_PORTS {
            terminal.ports.push((usual, ten_free_ports()?));
        }
        Ok(terminal)
    }

    /// Turns to the top of a page, given by its path in the repository.
    pub(crate) fn open(&mut self, path: &str) -> Result<()> {
        (self.page, self.line) = (Page::read(path)?, 0);
        Ok(())
    }

    /// Fills in a placeholder in all further commands.
    pub(crate) fn replace(&mut self, placeholder: &str, value: &str) {
        self.replacements
            .push((placeholder.to_owned(), value.to_owned()));
    }

    /// Names the word that samples of output have for one of the test's own.
    pub(crate) fn show_as(&mut self, own: &str, shown: &str) {
        self.disguises.push((own.to_owned(), shown.to_owned()));
    }

    /// Runs the block that contains `words`, compares its output with the page's sample, and
    /// returns it.
    pub(crate) fn run(&mut self, words: &str) -> Result<String> {
        let block = self.advance(words)?;
        let output = self.shell(&block);
        let output = output.with_context(|| format!("{}:{}", self.page.path, self.line))?;
        let disguises = self.disguises.iter();
        let shown = disguises.fold(output.clone(), |text, (own, it)| text.replace(own, it));
        crate::sample::check(&self.page.path, words, &shown)?;
        Ok(output)
    }

    /// Runs a block that must end with this exit code, and returns its output.
    pub(crate) fn run_to_fail(&mut self, words: &str, code: u8) -> Result<String> {
        let block = self.advance(words)?;
        // In a list with `||`, bash would ignore the block's own `set -e`.
        self.shell(&format!(
            "set +e; (\n{block}); code=$?; set -e; [ $code = {code} ]"
        ))
    }

    /// Starts a block that runs until `Ctrl-C`, as if in another terminal.
    pub(crate) fn start(&mut self, words: &str) -> Result<()> {
        let block = self.advance(words)?;
        self.shell(&format!("(\n{block}) &")).map(drop)
    }

    /// Saves the block that contains `words` as a file.
    pub(crate) fn save(&mut self, words: &str, file: &str) -> Result<()> {
        let block = self.advance(words)?;
        fs::write(self.path(file), self.fill_in(&block))?;
        self.give(&self.path(file))
    }

    /// Gives a file or a folder that the test has made to the terminal's user.
    pub(crate) fn give(&self, path: &Path) -> Result<()> {
        let owner = self.dir.path().metadata()?;
        Ok(chown(path, Some(owner.uid()), Some(owner.gid()))?)
    }

    /// Adds the fields of a block that begins with `spec:` to `demo.yaml`.
    pub(crate) fn add_to_spec(&mut self, words: &str) -> Result<()> {
        self.save(words, "spec.yaml")?;
        self.shell("tail -n +2 spec.yaml >> demo.yaml").map(drop)
    }

    /// Runs the block that contains `words` with Python.
    pub(crate) fn python(&mut self, words: &str) -> Result<String> {
        self.save(words, "example.py")?;
        self.shell("python3 example.py")
    }

    /// Runs commands that are not on the page, and returns their output.
    pub(crate) fn shell(&mut self, commands: &str) -> Result<String> {
        self.scripts += 1;
        let script = self.dir.path().join(self.scripts.to_string());
        let commands = self.fill_in(commands);
        fs::write(&script, &commands)?;
        let name = script.display();
        self.send(&format!(
            ". '{name}' < /dev/null &> '{name}.out'; : > '{name}.done'"
        ))?;
        let ended = wait_for("the commands to end", self.max_wait, || {
            ensure!(self.shell.try_wait()?.is_none(), "a command failed");
            Ok(script.with_extension("done").exists().then_some(()))
        });
        let output = fs::read_to_string(script.with_extension("out"))?;
        ended.with_context(|| format!("{commands}\n--- printed:\n{output}"))?;
        Ok(output)
    }

    /// Repeats a command until it succeeds.
    pub(crate) fn until(&mut self, command: &str) -> Result<()> {
        self.shell(&format!("until {command}; do sleep 0.3; done"))
            .map(drop)
    }

    /// The path of a file in the folder where the shell began.
    pub(crate) fn path(&self, file: impl AsRef<Path>) -> PathBuf {
        self.dir.path().join("cwd").join(file)
    }

    /// The address that stands in for a port of the page.
    pub(crate) fn address(&self, port: u16) -> SocketAddr {
        let moved = self.ports.iter().find(|(usual, _)| *usual == port / 10);
        loopback(moved.expect("the port is a usual one").1 * 10 + port % 10)
    }

    /// Ends a successful test. A failed one leaves its folder behind.
    pub(crate) fn passed(mut self) -> Result<()> {
        self.dir.disable_cleanup(false);
        self.scripts = 0;
        self.end()
    }

    fn advance(&mut self, words: &str) -> Result<String> {
        let block = self.page.block(words)?;
        ensure!(
            block.line >= self.line,
            "{}:{}: the test takes this block out of order",
            self.page.path,
            block.line
        );
        self.line = block.line;
        Ok(block.text.clone())
    }

    /// Moves ports, such as `2181` and `218$id`, and then fills in the placeholders.
    fn fill_in(&self, text: &str) -> String {
        let move_port = |word: &str| {
            let digits = word.bytes().take_while(u8::is_ascii_digit).count();
            let is_port = digits == 4 || digits == 3 && word.ends_with('$');
            let mut ports = self.ports.iter().filter(|_| is_port);
            let moved = ports.find_map(|(usual, free)| {
                Some(format!("{free}{}", word.strip_prefix(&usual.to_string())?))
            });
            moved.unwrap_or_else(|| word.to_owned())
        };
        let words = text.split_inclusive(|it: char| !it.is_ascii_alphanumeric());
        let text: String = words.map(move_port).collect();
        self.replacements
            .iter()
            .fold(text, |text, (from, to)| text.replace(from, to))
    }

    fn send(&mut self, line: &str) -> Result<()> {
        let input = self.shell.stdin.as_mut().context("the shell has ended")?;
        Ok(writeln!(input, "{line}")?)
    }

    fn end(&mut self) -> Result<()> {
        if self.shell.try_wait()?.is_none() {
            kill_process_group(Pid::from_child(&self.shell), Signal::KILL)?;
            self.shell.wait()?;
        }
        Ok(())
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        if let Err(error) = self.end() {
            say(format!("--- cannot end the shell: {error:#}"));
        }
        if self.scripts > 0 {
            say(format!(
                "--- commands, output and files are in {}",
                self.dir.path().display()
            ));
        }
    }
}

/// Fails unless `output` contains all of `wanted`.
pub(crate) fn shows(output: &str, wanted: &[&str]) -> Result<()> {
    for words in wanted {
        ensure!(output.contains(words), "{words:?} is missing in:\n{output}");
    }
    Ok(())
}

/// The same command for the ordinary user, who gets `folder`.
fn as_user(command: &Command, folder: &Path, network: Network) -> Command {
    let script = |path| Path::new(REPOSITORY).join(path);
    let mut wrapped = Command::new(match network {
        Network::Machine => "env".into(),
        Network::Cluster => script("e2e/cluster/inside"),
    });
    wrapped.arg(script(".ci/as-user")).arg("--own").arg(folder);
    wrapped.arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => wrapped.env(name, value),
            None => wrapped.env_remove(name),
        };
    }
    wrapped
}

/// Installs the common programs that the guides use. Debian allows one installation at a time.
fn need_tools() -> Result<()> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _guard = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    tools::need("curl", "curl")?;
    tools::need("jq", "jq")?;
    tools::need("nc", "netcat-openbsd")?;
    tools::need("pgrep", "procps")
}

/// The common digits of ten free ports that differ only in the last one.
fn ten_free_ports() -> Result<u16> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _guard = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let (mut tens, mut found) = (0, 0);
    while found < 10 {
        let next = free_port()? / 10;
        found = if next == tens { found + 1 } else { 1 };
        tens = next;
    }
    Ok(tens)
}

/// The ports for clients, the quorum, elections, metrics and HTTP, without their last digit.
const USUAL_PORTS: [u16; 5] = [218, 288, 388, 700, 808];

/// The operator looks for the server beside its own file, so symbolic links would not do.
const INSTALL: &str = r#"mkdir ../bin
cp "$NODE" ../bin/zookeeper-node
cp "$OPERATOR" ../bin/zookeeper-operator
cp "$ZKE" ../bin/zke
PATH=$PWD/../bin:$(dirname "$PYTHON"):$PATH"#;

#[test]
fn the_user_has_no_root_and_an_empty_home() -> Result<()> {
    let mut terminal = Terminal::new(Command::new("bash"))?;
    assert_ne!(terminal.shell("id -u")?, "0\n");
    assert_eq!(terminal.shell("ls -A ~; touch ~/file")?, "");
    shows(
        &terminal.shell("chown 0 ~/file || true")?,
        &["not permitted"],
    )?;
    terminal.passed()
}

#[test]
fn variables_last_and_a_failure_in_the_middle_of_a_block_is_one() -> Result<()> {
    let mut terminal = Terminal::new(Command::new("bash"))?;
    terminal.ports.push((218, 1234));
    terminal.shell("id=2")?;
    assert_eq!(
        terminal.shell("echo a:2181,218$id 218 21810")?,
        "a:12341,12342 218 21810\n"
    );
    assert!(terminal.shell("false | cat\ntrue").is_err());
    terminal.passed()
}
