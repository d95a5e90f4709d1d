//! Backup, expiry and restore on four stores, and on buckets as companies have them. These run only
//! at long depth.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request, flags};
use e2e::needs;
use e2e::pki::Authority;
use e2e::report::{millis, say};
use e2e::s3::S3;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, wait_for};
use e2e::zke::{Shipper, Zke};
use node_client::Acl;
use serde_json::Value;

use super::fronts::Front;
use super::stores::Store;
use super::trees::{ensure_same, exported, seeded, served, voters};

type Variables = [(&'static str, String)];

#[test]
fn seaweedfs_azurite_and_fake_gcs_back_up_expire_and_restore() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("backups on SeaweedFS, Azurite and fake-gcs-server");
    let s3 = S3::start()?;
    life(&s3.url("demo"), &s3.env(), IN_PARTS).context("SeaweedFS")?;
    let azure = Store::azurite()?;
    life("az://plain/demo", &azure.env, IN_PARTS).context("Azurite")?;
    let gcs = Store::fake_gcs()?;
    life("gs://plain/demo", &gcs.env, 1).context("fake-gcs-server")
}

#[test]
fn minio_does_so_with_a_private_ca_with_versioning_and_with_object_lock() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("backups on MinIO");
    let ca = Authority::new("company")?;
    let (minio, other) = (Store::minio(&ca)?, Authority::new("other")?.pem());
    let saved = format!("\u{feff}{}{}", other.trim_end(), ca.pem()).replace('\n', "\r\n");
    let file = minio.dir.path().join("saved.pem");
    fs::write(&file, &saved)?;
    let file = file.display().to_string();
    for (bucket, trust) in [
        ("plain", ("ZKE_BUCKET_CA", saved)),
        ("versioned", ("AWS_CA_BUNDLE", file.clone())),
        ("locked", ("SSL_CERT_FILE", file)),
    ] {
        let env = [&minio.env[..], &[trust]].concat();
        life(&format!("s3://{bucket}/demo"), &env, IN_PARTS).context(bucket)?;
    }
    let head = |bucket| {
        minio.s3(
            &format!("{bucket}/demo/history.000001/head.json"),
            &["-I", "-Hx-amz-checksum-mode: ENABLED"],
        )
    };
    for (bucket, sign) in [
        ("plain", "x-amz-checksum-sha256"),
        ("versioned", "x-amz-version-id"),
        ("locked", "x-amz-object-lock-mode: compliance"),
    ] {
        let headers = head(bucket)?.to_lowercase();
        ensure!(headers.contains(sign), "{bucket}: {headers}");
    }

    let untrusting = Zke::on("s3://plain/demo").with_env(&minio.env);
    let zke = untrusting.with_env(&[("ZKE_BUCKET_CA", ca.pem())]);
    for (zke, name, value, advice) in [
        (&untrusting, "ZKE_BUCKET_CA", &*other, "AWS_CA_BUNDLE"),
        (&untrusting, "ZKE_BUCKET_CA", "ca.pem", "has no certificate"),
        (
            &untrusting,
            "AWS_CA_BUNDLE",
            "lost.pem",
            "which AWS_CA_BUNDLE names",
        ),
        (&zke, "AWS_REGION", "us-west-2", "AWS_REGION"),
    ] {
        let said = zke.with_env(&[(name, value.into())]).attempt(&["ls"])?;
        let said = said.err().context("no error")?;
        println!("{said}");
        ensure!(said.contains(advice) && !said.contains("keys"), "{said}");
    }
    zke.with_env(&[("AWS_CHECKSUM_ALGORITHM", "none".into())])
        .run(&["ls"])?;

    let proxy = Front::proxy(minio.address)?;
    let zke = zke.with_env(&[("HTTPS_PROXY", format!("http://{}", proxy.address))]);
    zke.with_env(&[("NO_PROXY", "127.0.0.1".into())])
        .run(&["ls"])?;
    ensure!(proxy.calls() == 0, "NO_PROXY is ignored");
    zke.run(&["ls"])?;
    ensure!(proxy.calls() > 0, "HTTPS_PROXY is ignored");
    Ok(())
}

#[test]
fn a_link_of_100_kb_a_second_carries_a_snapshot_and_a_backlog() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("a backup over 100 kB/s");
    let (ca, url) = (Authority::new("company")?, "s3://plain/demo");
    let (minio, ensemble) = (Store::minio(&ca)?, Ensemble::start(&voters(Kind::Ours, 1))?);
    let link = Front::slow(minio.address)?;
    let near = [&minio.env[..], &[("ZKE_BUCKET_CA", ca.pem())]].concat();
    let far = [("AWS_ENDPOINT", format!("https://{}", link.address))];
    let live = Zke::superuser(&ensemble.addresses())
        .with_env(&near)
        .with_env(&far);
    fill(&ensemble, "/snapshot", IN_PARTS)?;
    let hasty = live.with_env(&[("AWS_READ_TIMEOUT", "2s".into())]);
    let said = hasty.attempt(&["backup", "--to", url])?.err();
    ensure!(
        said.as_ref().is_some_and(|it| it.contains("timed out")),
        "{said:?}"
    );
    drop(link);

    let link = Front::slow(minio.address)?;
    let far = [("AWS_ENDPOINT", format!("https://{}", link.address))];
    let began = Instant::now();
    let shipper = Shipper::start(&live.with_env(&far), url)?;
    let proved = Instant::now();
    fill(&ensemble, "/backlog", 80)?;
    shipper.wait_complete()?;
    let [snapshot, backlog] = [proved - began, proved.elapsed()].map(millis);
    say(format!(
        "5.6 MB of snapshot with its proof took {snapshot}, and 8 MB of log {backlog}"
    ));
    ensure!(shipper.metric("errors_total")? == 0.0, "{}", shipper.log());
    shipper.stop()?;
    let backup = Zke::on(url).with_env(&near).with_env(&far);
    ensure_same(&served(&ensemble)?, &exported(&backup)?)?;
    ensemble.passed()
}

/// Ships a tree with this many large nodes, lets its first snapshot expire, and restores the rest.
fn life(url: &str, env: &Variables, nodes: usize) -> Result<()> {
    let ensemble = Ensemble::start(&voters(Kind::Ours, 1))?;
    let (live, backup) = (
        Zke::superuser(&ensemble.addresses()).with_env(env),
        Zke::on(url).with_env(env),
    );
    let check = || {
        Ok::<Value, anyhow::Error>(serde_json::from_str(
            &backup.run(&["check", "-o", "json"])?,
        )?)
    };
    let shipper = Shipper::start(&live, url)?;
    let first = check()?["first"].as_str().context("no zxid")?.to_owned();
    fill(&ensemble, "/large", nodes)?;
    wait_for("the first snapshot to expire", 2 * MAX_WAIT, || {
        live.run(&["backup", "--to", url, "--keep", "1s"])?;
        std::thread::sleep(Duration::from_secs(2));
        Ok((check()?["first"] != first).then_some(()))
    })?;
    live.run(&["create", "/last", "data"])?;
    ensure!(shipper.metric("gaps_total")? == 0.0, "{}", shipper.log());
    shipper.stop()?;
    let expired = backup.attempt(&["--at", &first, "ls"])?;
    ensure!(
        expired
            .as_ref()
            .is_err_and(|it| it.contains("begins later")),
        "{expired:?}"
    );
    let (left, restored) = (check()?, seeded(&backup, Kind::Ours)?);
    ensure!(left["origin"] == "first", "{left}");
    ensure_same(&served(&ensemble)?, &served(&restored)?)?;
    say(format!(
        "{url}: {} snapshots and {} bytes are left",
        left["snapshots"], left["bytes"]
    ));
    restored.passed()?;
    ensemble.passed()
}

/// Creates nodes of 100 kB that cannot be compressed.
fn fill(ensemble: &Ensemble, name: &str, nodes: usize) -> Result<()> {
    let mut client = Client::connect(ensemble.servers[0].address(), MAX_WAIT)?;
    for _ in 0..nodes {
        let data: Vec<u8> = (0..100_000).map(|_| fastrand::u8(..)).collect();
        let create = Request::create(name, &data, &[Acl::open()], flags::SEQUENTIAL);
        client.call(&create)?.created()?;
    }
    Ok(client.close()?)
}

/// So many nodes make a snapshot that is uploaded in two parts.
const IN_PARTS: usize = 56;
