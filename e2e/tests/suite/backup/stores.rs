//! MinIO, Azurite and fake-gcs-server on loopback. Each has one bucket and static keys, and calls
//! nobody.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use e2e::config::{free_port, loopback};
use e2e::pki::Authority;
use e2e::servers::{MAX_WAIT, wait_for};
use e2e::tools;
use serde_json::json;
use tempfile::TempDir;

use super::fronts::Front;

/// A running store. Dropping it stops the server and deletes its objects.
pub(super) struct Store {
    pub(super) address: SocketAddr,
    /// The variables with which `zke` uses it. They lack the CA.
    pub(super) env: Vec<(&'static str, String)>,
    pub(super) dir: TempDir,
    child: Option<Child>,
    front: Option<Front>,
}

impl Store {
    /// MinIO in `eu-west-1`, with a certificate of this CA. Its buckets are `plain`, `versioned`
    /// and `locked`.
    pub(super) fn minio(ca: &Authority) -> Result<Self> {
        let mut store = Self::prepare()?;
        let (address, issued) = (store.address, ca.issue("minio", &["127.0.0.1"])?);
        let start = issued
            .find("-----BEGIN CERTIFICATE")
            .context("no certificate")?;
        let (key, certificate) = issued.split_at(start);
        fs::create_dir(store.dir.path().join("certs"))?;
        for (name, pem) in [
            ("certs/private.key", key),
            ("certs/public.crt", certificate),
            ("ca.pem", &ca.pem()),
        ] {
            fs::write(store.dir.path().join(name), pem)?;
        }
        store.run(
            "minio",
            &format!("server data --quiet --certs-dir certs --address {address}"),
            &[
                ("MINIO_ROOT_USER", KEY),
                ("MINIO_ROOT_PASSWORD", SECRET),
                ("MINIO_SITE_REGION", REGION),
                ("MINIO_UPDATE", "off"),
                ("MINIO_CALLHOME_ENABLE", "off"),
                ("MINIO_BROWSER", "off"),
            ],
        )?;
        store.env = vec![
            ("AWS_ACCESS_KEY_ID", KEY.into()),
            ("AWS_SECRET_ACCESS_KEY", SECRET.into()),
            ("AWS_REGION", REGION.into()),
            ("AWS_ENDPOINT", format!("https://{address}")),
            ("AWS_EC2_METADATA_DISABLED", "true".into()),
        ];
        store.wait(|| store.s3("plain", &["-XPUT"]))?;
        store.s3("versioned", &["-XPUT"])?;
        store.s3("versioned?versioning=", &["-XPUT", "-d", VERSIONING])?;
        store.s3(
            "locked",
            &["-XPUT", "-Hx-amz-bucket-object-lock-enabled: true"],
        )?;
        store.s3("locked?object-lock=", &["-XPUT", "-d", RETENTION])?;
        Ok(store)
    }

    /// Azurite with the container `plain`.
    pub(super) fn azurite() -> Result<Self> {
        let mut store = Self::prepare()?;
        let (port, key) = (store.address.port(), BASE64_STANDARD.encode(SECRET));
        store.run(
            "azurite-blob",
            &format!("--disableTelemetry --inMemoryPersistence --silent --blobHost 127.0.0.1 --blobPort {port}"),
            &[("AZURITE_ACCOUNTS", &format!("{KEY}:{key}")), ("PATH", &std::env::var("PATH")?)],
        )?;
        let (endpoint, version) = (
            format!("http://{}/{KEY}", store.address),
            "x-ms-version:2023-11-03",
        );
        let request = format!(
            "PUT{}{version}\n/{KEY}/{KEY}/plain\nrestype:container",
            "\n".repeat(12)
        );
        fs::write(store.dir.path().join("request"), request)?;
        tools::need("openssl", "openssl")?;
        let signature = store.output(
            "openssl",
            &["dgst", "-sha256", "-binary", "-hmac", SECRET, "request"],
        )?;
        let login = format!(
            "Authorization: SharedKey {KEY}:{}",
            BASE64_STANDARD.encode(signature)
        );
        let url = format!("{endpoint}/plain?restype=container");
        store.wait(|| store.curl(&[&url, "-XPUT", "-H", version, "-H", &login]))?;
        store.env = vec![
            ("AZURE_STORAGE_ACCOUNT_NAME", KEY.into()),
            ("AZURE_STORAGE_ACCOUNT_KEY", key),
            ("AZURE_STORAGE_ENDPOINT", endpoint),
            ("AZURE_ALLOW_HTTP", "true".into()),
        ];
        Ok(store)
    }

    /// fake-gcs-server with the bucket `plain`. It has no uploads in parts.
    pub(super) fn fake_gcs() -> Result<Self> {
        let mut store = Self::prepare()?;
        let (port, front) = (store.address.port(), Front::xml_puts(store.address)?);
        store.run(
            "fake-gcs-server",
            &format!(
                "-backend memory -scheme http -host 127.0.0.1 -port {port} -public-host 127.0.0.1"
            ),
            &[],
        )?;
        let url = format!("http://{}/storage/v1/b", store.address);
        store.wait(|| store.curl(&[&url, "--json", r#"{"name": "plain"}"#]))?;
        let account = json!({
            "gcs_base_url": format!("http://{}", front.address),
            "disable_oauth": true,
            "client_email": "",
            "private_key": "",
            "private_key_id": "",
        });
        store.env = vec![
            ("GOOGLE_SERVICE_ACCOUNT_KEY", account.to_string()),
            ("GOOGLE_ALLOW_HTTP", "true".into()),
        ];
        store.front = Some(front);
        Ok(store)
    }

    /// Sends a request to MinIO with curl, apart from the product's client.
    pub(super) fn s3(&self, path: &str, options: &[&str]) -> Result<String> {
        let url = format!("https://{}/{path}", self.address);
        let (scope, user) = (format!("aws:amz:{REGION}:s3"), format!("{KEY}:{SECRET}"));
        let login = [
            &url,
            "--cacert",
            "ca.pem",
            "--aws-sigv4",
            &scope,
            "--user",
            &user,
        ];
        self.curl(
            &[
                &login[..],
                &["-Hx-amz-content-sha256: UNSIGNED-PAYLOAD"],
                options,
            ]
            .concat(),
        )
    }

    fn prepare() -> Result<Self> {
        tools::need("curl", "curl")?;
        Ok(Self {
            address: loopback(free_port()?),
            env: Vec::new(),
            dir: TempDir::with_prefix_in("store-", tools::work_dir()?)?,
            child: None,
            front: None,
        })
    }

    fn run(&mut self, program: &str, options: &str, env: &[(&str, &str)]) -> Result<()> {
        let log = File::create(self.dir.path().join("log.txt"))?;
        let child = Command::new(tools::packaged(program)?)
            .args(options.split(' '))
            .current_dir(self.dir.path())
            .env_clear()
            .env("HOME", self.dir.path())
            .env("AWS_EC2_METADATA_DISABLED", "true")
            .envs(env.iter().copied())
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn();
        self.child = Some(child.with_context(|| format!("cannot start {program}"))?);
        Ok(())
    }

    fn wait(&self, request: impl Fn() -> Result<String>) -> Result<String> {
        wait_for("the store's bucket", MAX_WAIT, || Ok(request().ok()))
            .or_else(|_| request())
            .with_context(|| {
                fs::read_to_string(self.dir.path().join("log.txt")).unwrap_or_default()
            })
    }

    fn curl(&self, options: &[&str]) -> Result<String> {
        let always = [
            "-sS",
            "--fail-with-body",
            "--noproxy",
            "*",
            "--max-time",
            "60",
        ];
        Ok(String::from_utf8(
            self.output("curl", &[&always[..], options].concat())?,
        )?)
    }

    fn output(&self, program: &str, options: &[&str]) -> Result<Vec<u8>> {
        let output = Command::new(program)
            .args(options)
            .current_dir(self.dir.path())
            .output()?;
        ensure!(output.status.success(), "{program} {options:?}: {output:?}");
        Ok(output.stdout)
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            // A process that cannot be killed is already gone.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

const KEY: &str = "testkey";
const SECRET: &str = "testsecret";
const REGION: &str = "eu-west-1";
const VERSIONING: &str =
    "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const RETENTION: &str = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>\
    <Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
