//! Compressed snapshots of our server: they are purged, and another server starts from one alone.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::client::{Client, Request, flags};
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Server, Spec, wait_for};
use node_core::proto::data::Acl;

#[test]
fn a_server_of_either_kind_starts_from_our_compressed_snapshots() -> Result<()> {
    let _alone = crate::alone("compressed snapshots");
    ["gz", "snappy"].into_iter().try_for_each(hand_over)
}

fn hand_over(method: &str) -> Result<()> {
    let settings = format!(
        "snapshot.compression.method={method}\nsnapCount=10\npreAllocSize=64\nautopurge.purgeInterval=100ms"
    );
    let mut ours = Ensemble::start(&Spec::new(Kind::Ours, 1, 0).setting(settings))?;
    let connect = |server: &Server| Client::connect(server.address(), Duration::from_secs(30));
    let data: Vec<u8> = (0..300_000_u32).map(|n| (n % 251) as u8).collect();
    let mut client = connect(ours.server(1))?;
    client.call(&Request::create(
        "/big",
        &data,
        &[Acl::open()],
        flags::PERSISTENT,
    ))?;
    wait_for("the purge of the first snapshot", MAX_WAIT, || {
        client.pipeline(&vec![Request::set("/", b"", -1); 10])?;
        let all = snapshots(&ours.servers[0])?;
        Ok(all
            .iter()
            .all(|it| it.extension() == Some(method.as_ref()))
            .then_some(()))
    })?;
    ours.server(1).kill()?;
    let kept = snapshots(ours.server(1))?;
    ensure!(kept.len() >= 3 && fs::metadata(&kept[0])?.len() < 30_000);

    let mut other = Ensemble::prepare(&Spec::new(depth::pick(Kind::Ours, Kind::Apache), 1, 0))?;
    let to = other.server(1).data_dir();
    fs::create_dir_all(to.join("version-2"))?;
    fs::copy(
        &kept[0],
        to.join(kept[0].strip_prefix(ours.server(1).data_dir())?),
    )?;
    for mut ensemble in [other, ours] {
        ensemble.start_all()?;
        ensure!(
            connect(ensemble.server(1))?
                .call(&Request::get("/big"))?
                .read::<bytes::Bytes>()?
                == data
        );
        ensemble.passed()?;
    }
    Ok(())
}

/// The finished snapshots of a server.
fn snapshots(server: &Server) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for file in fs::read_dir(server.data_dir().join("version-2"))? {
        let path = file?.path();
        if path.file_prefix() == Some("snapshot".as_ref())
            && path.extension() != Some("tmp".as_ref())
        {
            found.push(path);
        }
    }
    Ok(found)
}
