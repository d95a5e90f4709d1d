//! A real S3 server: SeaweedFS with one bucket and static keys. Tests reach its objects with curl,
//! apart from the product's client.

use std::fs::{self, File};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use tempfile::{NamedTempFile, TempDir};

use crate::config::free_port;
use crate::servers::{MAX_WAIT, wait_for};
use crate::tools;

/// The running server. Dropping it stops the server and deletes its objects.
#[derive(Debug)]
pub struct S3 {
    child: Child,
    address: SocketAddr,
    dir: TempDir,
    /// SeaweedFS puts these into `/tmp`, and has no option for another place.
    sockets: Vec<String>,
}

impl S3 {
    /// Starts a server on loopback.
    pub fn start() -> Result<Self> {
        Self::start_on(Ipv4Addr::LOCALHOST.into())
    }

    /// Starts a server whose S3 port is on this address of the machine, and waits until its empty
    /// bucket takes writes.
    pub fn start_on(ip: IpAddr) -> Result<Self> {
        tools::need("curl", "curl")?;
        let dir = TempDir::with_prefix_in("s3-", tools::work_dir()?)?;
        let identity = json!({
            "name": "test",
            "credentials": [{"accessKey": KEY, "secretKey": SECRET}, {"accessKey": NEXT_KEYS[0], "secretKey": NEXT_KEYS[1]}],
            "actions": ["Admin", "Read", "Write", "List"],
        });
        let config = json!({"identities": [identity]});
        fs::write(dir.path().join("s3.json"), config.to_string())?;
        let address = SocketAddr::new(ip, free_port()?);
        let mut weed = Command::new(tools::packaged("weed")?);
        weed.args(OPTIONS.split_whitespace())
            .arg(format!("-s3.ip.bind={ip}"));
        let ports = [address.port(), free_port()?, free_port()?, free_port()?];
        let mut sockets = Vec::new();
        for (part, port) in ["s3", "master", "volume", "filer"].iter().zip(ports) {
            let grpc = free_port()?;
            weed.arg(format!("-{part}.port={port}"))
                .arg(format!("-{part}.port.grpc={grpc}"));
            sockets.push(format!("/tmp/seaweedfs-{part}-grpc-{grpc}.sock"));
        }
        let log_path = dir.path().join("log.txt");
        let log = File::create(&log_path)?;
        weed.current_dir(dir.path())
            .env_clear()
            .env("AWS_EC2_METADATA_DISABLED", "true")
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        let mut s3 = Self {
            child: weed.spawn().context("cannot start SeaweedFS")?,
            address,
            dir,
            sockets,
        };
        s3.create_bucket()
            .with_context(|| fs::read_to_string(log_path).unwrap_or_default())?;
        Ok(s3)
    }

    /// The port on which it speaks S3.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.address.port()
    }

    /// The URL of a folder in the bucket.
    #[must_use]
    pub fn url(&self, folder: &str) -> String {
        format!("s3://{BUCKET}/{folder}")
    }

    /// The variables with which a program uses this server, and asks nobody else.
    #[must_use]
    pub fn env(&self) -> [(&'static str, String); 6] {
        [
            ("AWS_ACCESS_KEY_ID", KEY.to_owned()),
            ("AWS_SECRET_ACCESS_KEY", SECRET.to_owned()),
            ("AWS_REGION", REGION.to_owned()),
            ("AWS_ENDPOINT", format!("http://{}", self.address)),
            ("AWS_ALLOW_HTTP", "true".to_owned()),
            ("AWS_EC2_METADATA_DISABLED", "true".to_owned()),
        ]
    }

    /// Suspends the server. Requests hang, and some are carried out after their sender has given
    /// up.
    pub fn pause(&self) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), Signal::STOP)?)
    }

    /// Lets the server go on.
    pub fn resume(&self) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), Signal::CONT)?)
    }

    /// The keys of all objects. Fails if there are more than one page of them.
    pub fn keys(&self) -> Result<Vec<String>> {
        let page = String::from_utf8(self.request("?list-type=2", &[])?)?;
        ensure!(page.contains("<IsTruncated>false"), "too many objects");
        let key = |rest: &str| Some(rest.split_once("</Key>")?.0.to_owned());
        Ok(page.split("<Key>").filter_map(key).collect())
    }

    /// Reads an object.
    pub fn get(&self, key: &str) -> Result<Vec<u8>> {
        self.request(key, &[])
    }

    /// Creates or replaces an object.
    pub fn put(&self, key: &str, content: &[u8]) -> Result<()> {
        let file = NamedTempFile::new_in(self.dir.path())?;
        fs::write(&file, content)?;
        self.request(key, &["-T", &file.path().to_string_lossy()])
            .map(drop)
    }

    /// Deletes an object.
    pub fn delete(&self, key: &str) -> Result<()> {
        self.request(key, &["-X", "DELETE"]).map(drop)
    }

    fn create_bucket(&mut self) -> Result<()> {
        wait_for("SeaweedFS to listen", MAX_WAIT, || {
            ensure!(self.child.try_wait()?.is_none(), "SeaweedFS has exited");
            Ok(TcpStream::connect(self.address).ok())
        })?;
        self.request("", &["-X", "PUT"])?;
        wait_for("SeaweedFS to take a write", MAX_WAIT, || {
            Ok(self.put("ready", b"ready").ok())
        })?;
        self.delete("ready")
    }

    fn request(&self, key: &str, options: &[&str]) -> Result<Vec<u8>> {
        let output = Command::new("curl")
            .args(["-sS", "--fail", "--noproxy", "*", "--max-time", "60"])
            .args(["--aws-sigv4", &format!("aws:amz:{REGION}:s3")])
            .args(["--user", &format!("{KEY}:{SECRET}")])
            .args(["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"])
            .args(options)
            .arg(format!("http://{}/{BUCKET}/{key}", self.address))
            .output()?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "S3, {key} {options:?}: {error}");
        Ok(output.stdout)
    }
}

impl Drop for S3 {
    fn drop(&mut self) {
        // What cannot be killed or removed is already gone.
        let _ = self.child.kill();
        let _ = self.child.wait();
        for socket in &self.sockets {
            let _ = fs::remove_file(socket);
        }
    }
}

/// A second pair of keys that the server takes, for a rotation.
pub const NEXT_KEYS: [&str; 2] = ["nextkey", "nextsecret"];
const BUCKET: &str = "backups";
const KEY: &str = "testkey";
const SECRET: &str = "testsecret";
const REGION: &str = "us-east-1";
const OPTIONS: &str = "-logtostderr server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false \
    -master.volumeSizeLimitMB=1024 -volume.max=30 -volume.minFreeSpace=0 -filer.localSocket=filer.sock \
    -s3 -s3.config=s3.json -s3.port.iceberg=0 -s3.localSocket=s3.sock";
