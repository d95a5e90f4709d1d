//! `backup`, `check`, `seed` and `ship`, with a folder as the bucket.
use std::time::{Duration, Instant};

use expect_test::expect;
use node_core::member::session::apaches_password;
use node_core::zxid::SessionId;
use operator_model::observed::backup::{Bucket, Shipper};

use crate::reading::with_nodes;
use crate::running::{Running, TIME_LIMIT};
use crate::stage::Stage;
use crate::web::Web;

pub(crate) struct Shipping {
    process: Running,
    address: String,
}

impl Shipping {
    pub(crate) fn start(stage: &Stage, flags: &str) -> Self {
        let mut process = Running::start(
            stage,
            &format!("zke ship --super --to backup --keep 7d --listen 127.0.0.1:0 {flags}"),
        );
        process.until("/state at ");
        Self {
            address: process.until("\n").trim().into(),
            process,
        }
    }

    pub(crate) fn get(&self, route: &str) -> String {
        let request = ureq::get(format!("http://{}{route}", self.address));
        let request = request.config().proxy(None).http_status_as_error(false);
        let mut answer = request.build().call().unwrap();
        answer.body_mut().read_to_string().unwrap()
    }

    #[track_caller]
    pub(crate) fn wait(&self, is_wanted: fn(&Shipper) -> bool) {
        let began = Instant::now();
        while !is_wanted(&serde_json::from_str(&self.get("/state")).unwrap()) {
            assert!(began.elapsed() < TIME_LIMIT, "{}", self.get("/state"));
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

#[test]
fn a_backup_is_checked_and_seeds_a_server_once() {
    let mut stage = with_nodes();
    assert_eq!(stage.run("zke backup --to backup").0, 4);
    stage.ok("zke --super backup --to backup; zke set /app later; zke --super backup --to backup");
    stage.stop();
    let checked = stage.json("zke -s backup check -o json");
    assert!(
        checked["snapshots"] == 2 && checked["goodUntil"] == checked["last"],
        "{checked}"
    );
    stage.ok("cp -r backup broken; rm broken/*/version-2/log.*");
    assert!(
        stage
            .run("zke -s broken history")
            .1
            .contains("`check` names")
    );
    let (code, said) = stage.run("zke -s broken check");
    assert!(
        code == 7 && said.contains("DAMAGED") && said.contains("missing"),
        "{said}"
    );
    assert!(stage.ok("zke -s data check").starts_with("data: intact"));
    stage.replay(expect![[r#"
        $ zke seed -s backup --into data --token one
        error: data has data already. Choose an empty directory, or have the data set aside (--set-aside)
        [5]
        $ zke seed -s backup --into data --token one --set-aside --above-epoch 24 | sed 's/as of.*ended/…/'
        start the server no earlier than maxSessionTimeout after the old ensemble has stopped
        seeded data with 10 nodes …; the new history starts at 0x40000000000
        $ zke seed -s ./gone --into data --token one
        nothing was changed: the seed one is done already
        $ mkdir empty; zke seed -s empty --into new --token one
        error: there is no backup in empty
        [3]
        $ zke seed -s empty --into new --token one --or-empty
        there is no backup, so the server starts empty
    "#]]);
    stage.start("");
    assert_eq!(stage.ok("zke get /app; zke find --ephemeral"), "later");
    let (_stream, id, password) = crate::sessions::handshake(&stage);
    assert_ne!(password, apaches_password(SessionId(id)));
}

#[test]
fn the_shipper_outlasts_a_missing_ensemble_and_a_wrong_password() {
    let mut stage = Stage::without_server();
    stage.write("password", "old");
    let mut ship = Shipping::start(&stage, "--interval 50ms --password-file password");
    ship.wait(|it| it.bucket == Bucket::Empty && it.last_error.is_some());
    assert!(!ship.get("/metrics").contains("timestamp"));
    stage.start("");
    ship.wait(|it| {
        it.last_error
            .as_ref()
            .is_some_and(|text| text.contains("superuser"))
    });
    stage.write("password", "secret");
    ship.wait(|it| it.proved.is_some() && it.last_error.is_none());
    assert_eq!(ship.process.terminate(), 0);
    stage.stop();
    Shipping::start(&stage, "").wait(|it| {
        it.bucket == Bucket::HasBackup && it.last_zxid.is_some() && it.complete_until.is_some()
    });
}

#[test]
fn the_shipper_ships_a_last_segment() {
    let stage = Stage::new();
    let mut ship = Shipping::start(&stage, "--interval 1h");
    ship.wait(|it| it.proved.is_some());
    stage.ok("zke create /last word");
    assert_eq!(ship.process.terminate(), 0);
    assert_eq!(stage.ok("zke -s backup get /last"), "word");
}

#[test]
fn the_times_that_are_shown_of_an_idle_backup_can_be_restored_anywhere() {
    let stage = Stage::new();
    let ship = Shipping::start(&stage, "--interval 50ms");
    ship.wait(|it| it.proved.is_some() && it.recorded_until < it.complete_until);
    let state: Shipper = serde_json::from_str(&ship.get("/state")).unwrap();
    stage.ok(&format!(
        "zke -s backup ls / --at {}",
        state.recorded_until.unwrap()
    ));
    let end = |zone| {
        let line = stage.ok(&format!("TZ={zone} zke -s backup check | grep '^  from'"));
        operator_model::time::exact(line.split("  ").nth(3).unwrap()).expect(&line)
    };
    assert_eq!(end("CET-1"), end("UTC"));
}

#[test]
fn a_backup_has_ended_its_session_when_it_exits() {
    let stage = with_nodes();
    // Each run takes one zxid to open its session, and one to close it.
    for last in (3..15).step_by(2) {
        let saved = stage.json("zke --super backup --to backup -o json");
        assert_eq!(saved["last"], format!("{last:#x}"));
    }
}

#[test]
fn only_its_owner_can_read_a_backup_in_a_folder() {
    let stage = with_nodes();
    let backup = "umask 022; zke --super backup --to backup > said";
    assert_eq!(stage.ok(&format!("{backup}; find backup -perm /077")), "");
    stage.ok("chmod -R go+rX backup");
    assert_eq!(
        stage.ok(&format!("{backup}; stat -c %a backup/history.*")),
        "700\n"
    );
}

#[test]
fn the_times_that_check_prints_are_points() {
    let stage = with_nodes();
    stage.ok("zke --super backup --to backup; zke set /app x; zke --super backup --to backup");
    for source in ["backup", "data"] {
        let checked = stage.ok(&format!("TZ=CET-1 zke -s {source} check"));
        for end in ["  from ", "  until "] {
            let line = checked.lines().find_map(|line| line.strip_prefix(end));
            let (time, _) = line.unwrap().rsplit_once("  ").unwrap();
            stage.ok(&format!("TZ=CET-1 zke -s {source} --at '{time}' ls"));
        }
    }
}

#[test]
fn a_data_directory_without_its_log_is_not_intact() {
    let stage = with_nodes();
    stage.ok("mkdir -p apache/version-2; cp data/version-2/snapshot.* apache/version-2");
    stage.ok("mkdir -p log/version-2; cp data/version-2/log.* log/version-2");
    stage.replay(expect![[r#"
        $ zke -s apache check | grep -e apache -e seed
        error: the source is damaged or incomplete
        apache: DAMAGED
          damage  the log of apache, which may be in a dataLogDir of its own (--log-dir), is missing. Put it back, or choose an earlier zxid or history
        [7]
        $ zke -s apache ls
        warning: apache has no log, so this is only a snapshot. If the server has a dataLogDir, name that too
        zookeeper
        $ zke -s apache history
        error: apache has no log. If the server has a dataLogDir, add --log-dir
        [3]
        $ zke -s apache --log-dir log check | grep apache
        apache: intact
        $ zke -s data seed --into seeded --token one &> said; zke -s seeded check | grep seeded
        seeded: intact
    "#]]);
}

#[test]
fn a_gap_is_reported() {
    let mut stage = with_nodes();
    stage.ok("zke --super backup --to backup; zke set /app kept");
    let saved = stage.json("zke --super backup --to backup -o json");
    stage.ok("zke set /app lost; zke --super backup --to other");
    // A backup does not wait for its sessions to end, so the zxids differ from run to run.
    let last = saved["last"].as_str().unwrap();
    stage.write("zxids", format!(r"s/{last}\b/SAVED/; s/0x[0-9a-f]*/ZXID/g"));
    // The server goes on from a later snapshot, and has no older log.
    stage.stop();
    stage.ok("rm -r data; mkdir -p data/version-2; cp other/*/version-2/snapshot.* data/version-2");
    stage.start("");
    stage.replay(expect![[r#"
        $ zke --super backup --to backup |& sed -f zxids
        backed up to backup: history 2 ends with ZXID
        error: the present tree is saved, but the backup has a gap before history 2, which `check` shows. Back up more often, or run `ship`
        [7]
        $ zke -s backup check 2>&1 > said | sed -f zxids
        warning: the backup has a gap: no point between SAVED and ZXID can be restored
        error: the backup has a gap. To check only what came after it, add that history's folder to the URL
        [7]
        $ zke --super backup --to backup |& sed -f zxids
        backed up to backup and proved: history 2 ends with ZXID
        $ zke -s backup history /app --since 1h 2>&1 > said | sed -f zxids
        warning: the log begins after --since, so earlier changes are missing. A backup may have them
        warning: the log lacks the changes between SAVED and ZXID
        1 change in the log from YYYY-MM-DD hh:mm:ss (ZXID) on
        error: some changes are missing
        [1]
    "#]]);
}

#[test]
fn a_time_in_an_abandoned_history_is_refused() {
    let (production, mut drill) = (with_nodes(), Stage::without_server());
    let backup = production.path("backup").display().to_string();
    production.ok("zke --super backup --to backup");
    drill.ok(&format!("zke -s {backup} seed --into data --token one"));
    drill.start("");
    drill.ok(&format!("zke set /app drill; ln -s {backup} backup"));
    drill.ok("zke --super backup --to backup");
    production.ok("zke set /app before; zke --super backup --to backup");
    let (code, said) = production.run("zke -s backup get /app");
    assert!(code == 5 && said.contains("Choose one"), "{said}");
    let during =
        drill.json(&format!("zke -s {backup}/history.000002 check -o json"))["until"].clone();
    production.ok("zke set /app real; zke --super backup --to backup --abandon 2");
    for command in ["get /app", "seed --into new --token one"] {
        let (code, said) = production.run(&format!("zke -s backup --at {during} {command}"));
        let names_both = said.contains("history.000001 or history.000002");
        assert!(code == 3 && names_both, "{said}");
    }
    let marked = production.ok("zke -s backup check | grep -c 'state   abandoned'");
    assert_eq!(
        marked, "2\n",
        "a standalone server has no id that tells its own past"
    );
    let named = production.ok(&format!(
        "zke -s backup/history.000002 --at {during} get /app"
    ));
    assert!(named.ends_with("drill"), "{named}");
}

#[test]
fn wrong_keys_get_one_sentence() {
    let answer = format!(
        "<?xml version=\"1.0\"?>\n<Error><Code>SignatureDoesNotMatch</Code><Message>The signature is wrong. Check it.</Message><StringToSign>{}</StringToSign></Error>",
        "41 ".repeat(500)
    );
    let (stage, store) = (Stage::without_server(), Web::start(403, answer));
    let keys = "AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b AWS_ALLOW_HTTP=true";
    let (code, said) = stage.run(&format!(
        "{keys} AWS_ENDPOINT=http://{} zke -s s3://b/p ls",
        store.address
    ));
    assert_eq!(code, 1);
    expect![[r#"
        error: cannot list s3://b/p/: the store has answered SignatureDoesNotMatch: The signature is wrong. Check the address, the keys and their permissions
    "#]].assert_eq(&said);
}

#[test]
fn a_user_with_only_a_profile_learns_how_to_export_its_keys() {
    let settings = "AWS_PROFILE=team AWS_EC2_METADATA_DISABLED=true";
    let (code, said) = Stage::without_server().run(&format!("{settings} zke -s s3://b/p ls"));
    assert!(
        code != 0 && said.contains("aws configure export-credentials"),
        "{said}"
    );
}

/// With more arenas, a shipper of a large tree grows from proof to proof, as `soak-million` shows.
#[test]
fn all_threads_of_a_shipper_share_one_arena() {
    let (code, said) =
        Stage::without_server().run("_RJEM_MALLOC_CONF=confirm_conf:true zke --version");
    assert!(code == 0 && said.contains("value: narenas:1\n"), "{said}");
}
