//! The backup and the data directory of the last release are restored whole, and that backup goes
//! on.

use anyhow::{Context, Result, ensure};
use e2e::needs;
use e2e::releases;
use e2e::servers::{Ensemble, Kind, MAX_WAIT};
use e2e::writers::{Writers, stop_and_check};
use e2e::zke::{Shipper, Zke};
use serde_json::Value;
use tempfile::TempDir;

use super::trees::{ensure_same, exported, seeded, served, voters};

#[test]
fn the_backup_and_the_data_of_the_last_release_are_restored_and_the_backup_goes_on() -> Result<()> {
    let _alone = crate::alone("a backup of the last release");
    needs::long()?;
    let (programs, dir) = (releases::programs(releases::LAST)?, TempDir::new()?);
    let spec = voters(Kind::Ours, 1).setting("snapCount=200");
    let mut ensemble = Ensemble::start(&spec.binary(programs.join("zookeeper-node")))?;
    let (members, folder) = (ensemble.addresses(), dir.path().to_string_lossy());
    let (live, backup) = (Zke::superuser(&members), Zke::on(&folder));
    let old = |zke: &Zke| zke.clone().program(programs.join("zke"));
    let shipper = Shipper::start(&old(&live), &folder)?;
    let writers = Writers::start(&members, 3)?;
    writers.wait_progress(300, MAX_WAIT)?;
    old(&live).run(&["backup", "--to", &folder])?;
    writers.wait_progress(300, MAX_WAIT)?;
    stop_and_check(writers, &members)?;
    live.run(&["create", "/secret", "data", "--acl", "ip:127.0.0.1:r"])?;
    shipper.stop()?;
    let mut tree = served(&ensemble)?;
    tree.retain(|_, node| node.stat.ephemeral_owner == 0);

    ensemble.kill_all()?;
    let data = ensemble.server(1).data_dir();
    for source in [&backup, &Zke::on(&data.to_string_lossy())] {
        source.run(&["check"])?;
        let restored = seeded(source, Kind::Ours)?;
        ensure_same(&tree, &served(&restored)?)?;
        restored.passed()?;
    }

    ensemble.start_all()?;
    live.run(&["create", "/later"])?;
    Shipper::start(&live, &folder)?.stop()?;
    // After a rollback, the last release goes on, too.
    live.run(&["create", "/last"])?;
    old(&live).run(&["backup", "--to", &folder])?;
    let histories = backup.run(&["check", "-o", "json"])?;
    let only: Value = serde_json::from_str(&histories).context(histories)?;
    ensure!(only["origin"] == "first", "{only}");
    ensure_same(&served(&ensemble)?, &exported(&backup)?)?;
    ensemble.passed()
}
