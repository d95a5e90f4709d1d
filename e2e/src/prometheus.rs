//! Runs Prometheus with the chart's rules, Alertmanager, and a webhook that keeps the pages.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use crate::config::{free_port, loopback};
use crate::report::say;
use crate::servers::wait_for;
use crate::tools;
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;

/// The alert for a leader that has failed.
pub const UNPLANNED: &str = "ZooKeeperUnplannedLeaderChange";
/// The alert for a lost quorum.
pub const NO_LEADER: &str = "ZooKeeperEnsembleWithoutLeader";
/// The promised time from the death of a leader to the page.
pub const PAGE_WITHIN: Duration = Duration::from_secs(30);
/// The interval at which to ask for something that takes seconds.
pub const POLL: Duration = Duration::from_millis(250);
const TIME_LIMIT: Duration = Duration::from_secs(180);
const HTTP_TIMEOUT: Duration = Duration::from_secs(30);

/// One alert in a call of the webhook.
#[derive(Clone, Debug)]
pub struct Page {
    /// The time of the call.
    pub at: Instant,
    /// The alert's name.
    pub alert: String,
    /// The ensemble's name.
    pub ensemble: String,
    /// `warning` or `critical`.
    pub severity: String,
    /// `firing` or `resolved`.
    pub status: String,
    /// The summary and the description.
    pub text: String,
}

/// The running programs. Dropping it stops them.
pub struct Stack {
    children: Vec<Child>,
    dir: Option<TempDir>,
    home: PathBuf,
    prometheus: SocketAddr,
    /// The start, in seconds since 1970.
    pub began_s: u64,
    pages: Arc<Mutex<Vec<Page>>>,
}

impl Stack {
    /// Starts the programs, and waits until they answer.
    pub fn start() -> Result<Self> {
        let dir = tempfile::Builder::new()
            .prefix("prometheus-")
            .tempdir_in(tools::work_dir()?)?;
        let mut stack = Self {
            children: Vec::new(),
            home: dir.path().to_path_buf(),
            dir: Some(dir),
            prometheus: loopback(free_port()?),
            began_s: now_s()?,
            pages: Arc::default(),
        };
        fs::create_dir(stack.home.join("targets"))?;
        let alertmanager = loopback(free_port()?);
        let config = json!({
            "route": {"receiver": "test", "group_by": ["..."], "group_wait": "1s", "group_interval": "2s"},
            "receivers": [{"name": "test", "webhook_configs": [{"url": format!("http://{}/", stack.listen()?)}]}],
        });
        let alone = "--cluster.listen-address=";
        let options = ["--storage.path=silences", alone];
        stack.spawn(&tools::alertmanager()?, alertmanager, &config, &options)?;
        let config = json!({
            "global": {"scrape_interval": "3s", "scrape_timeout": "3s", "evaluation_interval": "10s"},
            "rule_files": [chart().join("files/rules/*.yaml")],
            "alerting": {"alertmanagers": [{"static_configs": [{"targets": [alertmanager]}]}]},
            "scrape_configs": [{
                "job_name": "all",
                "honor_labels": true,
                "file_sd_configs": [{"files": ["targets/*.json"], "refresh_interval": "2s"}],
            }],
        });
        let options = ["--storage.tsdb.path=samples"];
        stack.spawn(&tools::prometheus()?, stack.prometheus, &config, &options)?;
        wait("Prometheus and Alertmanager", || {
            for child in &mut stack.children {
                ensure!(child.try_wait()?.is_none(), "a program has exited");
            }
            let answers = stack.api("query", &[("query", "1")]).is_ok();
            Ok((answers && TcpStream::connect(alertmanager).is_ok()).then_some(()))
        })?;
        Ok(stack)
    }

    fn spawn(
        &mut self,
        program: &Path,
        address: SocketAddr,
        config: &Value,
        options: &[&str],
    ) -> Result<()> {
        let name = program.file_name().unwrap_or_default().to_string_lossy();
        fs::write(self.home.join(format!("{name}.yaml")), config.to_string())?;
        let log = File::create(self.home.join(format!("{name}.log")))?;
        let child = Command::new(program)
            .current_dir(&self.home)
            .arg(format!("--config.file={name}.yaml"))
            .arg(format!("--web.listen-address={address}"))
            .args(options)
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn();
        self.children.push(child?);
        Ok(())
    }

    /// Starts the webhook. Its thread ends with the process.
    fn listen(&self) -> Result<SocketAddr> {
        let listener = TcpListener::bind(loopback(0))?;
        let (address, pages) = (listener.local_addr()?, Arc::clone(&self.pages));
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                match receive(&stream) {
                    Ok(new) => pages.lock().expect("no holder panics").extend(new),
                    Err(error) => say(format!("a call of the webhook failed: {error:#}")),
                }
            }
        });
        Ok(address)
    }

    /// Replaces the targets that belong to an ensemble.
    pub fn set_targets(&self, ensemble: &str, targets: &[Value]) -> Result<()> {
        let draft = self.home.join("draft");
        fs::write(&draft, serde_json::to_string(targets)?)?;
        let path = self.home.join(format!("targets/{ensemble}.json"));
        Ok(fs::rename(draft, path)?)
    }

    /// All pages on an ensemble so far.
    pub fn pages(&self, ensemble: &str) -> Vec<Page> {
        let pages = self.pages.lock().expect("no holder panics");
        let own = pages.iter().filter(|page| page.ensemble == ensemble);
        own.cloned().collect()
    }

    /// Waits for a page, which is `firing` or `resolved`.
    pub fn wait_page(&self, ensemble: &str, alert: &str, status: &str) -> Result<Page> {
        wait(&format!("{alert} of {ensemble} to be {status}"), || {
            let mut pages = self.pages(ensemble).into_iter();
            Ok(pages.find(|page| page.alert == alert && page.status == status))
        })
    }

    /// Waits until a query has a result.
    pub fn wait_data(&self, query: &str) -> Result<()> {
        wait(query, || {
            let data = self.api("query", &[("query", query)])?;
            Ok(items(&data["result"]).next().map(|_| ()))
        })
    }

    /// True if a query has given a number at any time since the start.
    pub fn has_had(&self, query: &str) -> Result<bool> {
        let (start, end) = (self.began_s.to_string(), (now_s()? + 1).to_string());
        let form = [
            ("query", query),
            ("start", &start),
            ("end", &end),
            ("step", "5"),
        ];
        let data = self.api("query_range", &form)?;
        let mut samples = items(&data["result"]).flat_map(|series| items(&series["values"]));
        Ok(samples.any(|sample| sample[1] != "NaN"))
    }

    /// Calls the HTTP API of Prometheus, and returns the data of its answer.
    pub fn api(&self, path: &str, form: &[(&str, &str)]) -> Result<Value> {
        let text = crate::http::get(self.prometheus, &format!("/api/v1/{path}"), form)?;
        let mut answer: Value = serde_json::from_str(&text).context(text.clone())?;
        ensure!(answer["status"] == "success", "{form:?}: {answer}");
        Ok(answer["data"].take())
    }

    /// Marks the test as passed, unless a rule has ever failed. Without this call, the files are
    /// kept.
    pub fn passed(mut self) -> Result<()> {
        let log = fs::read_to_string(self.home.join("prometheus.log"))?;
        let failed = |line: &&str| {
            line.contains("Evaluating rule failed") || line.contains("Expanding alert template")
        };
        let failures: Vec<&str> = log.lines().filter(failed).collect();
        ensure!(failures.is_empty(), "{failures:#?}");
        self.stop();
        self.dir.take().map(TempDir::close).transpose()?;
        Ok(())
    }

    fn stop(&mut self) {
        for mut child in self.children.drain(..) {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

impl Drop for Stack {
    fn drop(&mut self) {
        self.stop();
        if let Some(dir) = self.dir.take() {
            let path = dir.keep();
            say(format!("--- samples and logs are in {}", path.display()));
        }
    }
}

/// Like `wait_for`, but asks less often.
pub fn wait<T>(what: &str, mut probe: impl FnMut() -> Result<Option<T>>) -> Result<T> {
    wait_for(what, TIME_LIMIT, || {
        let found = probe()?;
        if found.is_none() {
            std::thread::sleep(POLL);
        }
        Ok(found)
    })
}

/// The chart's folder.
pub fn chart() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../charts/zookeeper-operator")
}

/// The items of a list; none if the value is not a list.
pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Reads and answers one call of the webhook.
fn receive(mut stream: &TcpStream) -> Result<Vec<Page>> {
    stream.set_read_timeout(Some(HTTP_TIMEOUT))?;
    let mut reader = BufReader::new(stream);
    let mut length = 0;
    for line in reader.by_ref().lines() {
        let line = line?.to_lowercase();
        if line.is_empty() {
            break;
        }
        if let Some(number) = line.strip_prefix("content-length: ") {
            length = number.parse()?;
        }
    }
    let call: Value = serde_json::from_reader(reader.take(length))?;
    stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")?;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let page = |alert: &Value| Page {
        at: Instant::now(),
        alert: text(&alert["labels"]["alertname"]),
        ensemble: text(&alert["labels"]["ensemble"]),
        severity: text(&alert["labels"]["severity"]),
        status: text(&alert["status"]),
        text: ["summary", "description"]
            .map(|key| text(&alert["annotations"][key]))
            .join(". "),
    };
    Ok(items(&call["alerts"]).map(page).collect())
}

fn now_s() -> Result<u64> {
    Ok(SystemTime::UNIX_EPOCH.elapsed()?.as_secs())
}
