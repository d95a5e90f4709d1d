//! Containers without Docker: an image's archive is unpacked, and runs under `chroot` with the
//! image's user and variables. Needs root.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use e2e::servers::wait_for;
use e2e::tools;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

pub(super) const TIME_LIMIT: Duration = Duration::from_secs(180);

/// A network with nothing but loopback, so that the images can have their usual ports.
pub(super) struct Network(Process);

impl Network {
    pub(super) fn new() -> Result<Self> {
        tools::fault_tools()?;
        let mut holder = Command::new("unshare");
        holder.args(["--net", "sh", "-c", "ip link set lo up && echo && exec cat"]);
        let mut holder = Process(
            holder
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .spawn()?,
        );
        holder
            .0
            .stdout
            .take()
            .context("no pipe")?
            .read_exact(&mut [0])?;
        Ok(Self(holder))
    }

    pub(super) fn command(&self, program: &str) -> Command {
        let mut command = Command::new("nsenter");
        command
            .arg(format!("--net=/proc/{}/ns/net", self.0.0.id()))
            .arg(program);
        command
    }

    pub(super) fn java(&self, class_path: &str) -> Command {
        let mut java = self.command("java");
        java.args([
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-Xmx512m",
            "-Duser.timezone=UTC",
        ]);
        java.args(["-cp", class_path]);
        java
    }

    /// A new container. Its variables are separated by ` & `.
    pub(super) fn container(&self, tag: &str, variables: &str) -> Result<Container<'_>> {
        let (layer, config) = image(tag)?;
        let root = TempDir::new_in(tools::work_dir()?)?;
        succeed(
            Command::new("tar")
                .arg("-xf")
                .arg(layer)
                .arg("-C")
                .arg(root.path()),
        )?;
        succeed(
            Command::new("sh")
                .args(["-c", "chmod 755 . && mkdir dev proc"])
                .current_dir(&root),
        )?;
        let words = |key: &str| -> Vec<String> {
            serde_json::from_value(config[key].clone()).unwrap_or_default()
        };
        let given = variables.split_terminator(" & ").map(str::to_owned);
        let container = Container {
            network: self,
            root,
            user: config["User"]
                .as_str()
                .filter(|it| !it.is_empty())
                .unwrap_or("0")
                .into(),
            variables: words("Env").into_iter().chain(given).collect(),
            start: [words("Entrypoint"), words("Cmd")].concat().join(" "),
        };
        container.write(
            "etc/hosts",
            "127.0.0.1 localhost zk-1.zk.test zk-2.zk.test zk-3.zk.test\n",
        )?;
        Ok(container)
    }
}

pub(super) struct Container<'a> {
    network: &'a Network,
    root: TempDir,
    pub(super) user: String,
    variables: Vec<String>,
    /// The image's entry point and command.
    pub(super) start: String,
}

impl Container<'_> {
    pub(super) fn path(&self, path: &str) -> PathBuf {
        self.root.path().join(path)
    }

    /// Adds a file, as a volume would.
    pub(super) fn write(&self, path: &str, text: &str) -> Result<()> {
        let path = self.path(path);
        fs::create_dir_all(path.parent().context("no folder")?)?;
        Ok(fs::write(path, text)?)
    }

    pub(super) fn shell(&self, script: &str) -> Command {
        let enter = "mount --rbind /dev dev && mount --rbind /proc proc && exec env -i \"$@\"";
        let mut command = self.network.command("unshare");
        command
            .current_dir(&self.root)
            .args(["--mount", "sh", "-c", enter, "sh"])
            .args(&self.variables);
        command.args([
            "/usr/sbin/chroot",
            &format!("--userspec={}:0", self.user),
            ".",
            "bash",
            "-ec",
            script,
        ]);
        command.stdin(Stdio::null());
        command
    }

    /// The output of a script that must succeed.
    pub(super) fn run(&self, script: &str) -> Result<String> {
        succeed(&mut self.shell(script))
    }

    pub(super) fn start(&self) -> Result<Process> {
        Process::start(
            &mut self.shell(&format!("exec {}", self.start)),
            &self.path("log"),
        )
    }

    /// Starts it, and waits until it serves.
    pub(super) fn serve(&self) -> Result<Process> {
        let server = self.start()?;
        self.wait("zkServer.sh status")?;
        Ok(server)
    }

    pub(super) fn wait(&self, probe: &str) -> Result<()> {
        let passed = wait_for(probe, TIME_LIMIT, || Ok(self.run(probe).ok().map(drop)));
        passed.with_context(|| fs::read_to_string(self.path("log")).unwrap_or_default())
    }

    /// The last words of a start that must end with exit code 2.
    pub(super) fn refusal(&self) -> Result<String> {
        let mut server = self.start()?;
        let status = wait_for("the refusal", TIME_LIMIT, || Ok(server.0.try_wait()?))?;
        let log = fs::read_to_string(self.path("log"))?;
        ensure!(status.code() == Some(2), "{status}: {log}");
        Ok(log.lines().last().unwrap_or_default().into())
    }
}

/// A process that is killed when this is dropped.
pub(super) struct Process(Child);

impl Process {
    pub(super) fn start(command: &mut Command, log: &Path) -> Result<Self> {
        let log = File::create(log)?;
        Ok(Self(command.stdout(log.try_clone()?).stderr(log).spawn()?))
    }

    pub(super) fn stop(mut self) -> Result<()> {
        kill_process(Pid::from_child(&self.0), Signal::TERM)?;
        wait_for("the end", TIME_LIMIT, || Ok(self.0.try_wait()?.map(drop)))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // A process that cannot be killed is already gone.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub(super) fn succeed(command: &mut Command) -> Result<String> {
    let Output {
        status,
        stdout,
        stderr,
    } = command.output()?;
    let [stdout, stderr] = [stdout, stderr].map(|it| String::from_utf8_lossy(&it).into_owned());
    ensure!(status.success(), "{command:?}: {status}\n{stdout}{stderr}");
    Ok(stdout)
}

/// The layer and the settings of an image. It is made once, in the way of a release.
fn image(tag: &str) -> Result<(PathBuf, Value)> {
    const MAKE: &str = r#"rm -rf "$2" && node/image/files "$0" "$1" "$2/files" &&
        .ci/image "$2/image.tar" "test:$0" "$2/files=/" --like node/Containerfile "$0" && cd "$2" && tar -xf image.tar && rm -r files image.tar"#;
    static MADE: Mutex<Vec<String>> = Mutex::new(Vec::new());
    let dir = tools::work_dir()?.join(format!("image-{tag}"));
    let mut made = MADE.lock().unwrap_or_else(PoisonError::into_inner);
    if !made.iter().any(|it| it == tag) {
        let mut make = Command::new("sh");
        make.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."));
        succeed(make.args(["-c", MAKE, tag]).arg(tools::node()?).arg(&dir))?;
        made.push(tag.into());
    }
    let json = |path| {
        anyhow::Ok(serde_json::from_slice::<Value>(&fs::read::<PathBuf>(
            path,
        )?)?)
    };
    let blob = |entry: &Value| match entry["digest"].as_str() {
        Some(digest) => Ok(dir.join("blobs").join(digest.replace(':', "/"))),
        None => bail!("{entry} has no digest"),
    };
    let manifest = json(blob(&json(dir.join("index.json"))?["manifests"][0])?)?;
    let config = json(blob(&manifest["config"])?)?["config"].take();
    Ok((blob(&manifest["layers"][0])?, config))
}
