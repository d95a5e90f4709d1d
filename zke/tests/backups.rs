//! `backup`, `check`, `seed` and `ship`, with a folder as the bucket.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use expect_test::expect;
use operator_model::observed::backup::{Bucket, Shipper};

use crate::reading::with_nodes;
use crate::running::{PATIENCE, Running};
use crate::stage::Stage;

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
        let (mut socket, mut answer) = (TcpStream::connect(&self.address).unwrap(), String::new());
        write!(socket, "GET {route} HTTP/1.0\r\n\r\n").unwrap();
        socket.read_to_string(&mut answer).unwrap();
        answer.split_once("\r\n\r\n").unwrap().1.into()
    }

    #[track_caller]
    pub(crate) fn wait(&self, is_wanted: fn(&Shipper) -> bool) {
        let began = Instant::now();
        while !is_wanted(&serde_json::from_str(&self.get("/state")).unwrap()) {
            assert!(began.elapsed() < PATIENCE, "{}", self.get("/state"));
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
fn the_shipper_ships_a_last_piece() {
    let stage = Stage::new();
    let mut ship = Shipping::start(&stage, "--interval 1h");
    ship.wait(|it| it.proved.is_some());
    stage.ok("zke create /last word");
    assert_eq!(ship.process.terminate(), 0);
    assert_eq!(stage.ok("zke -s backup get /last"), "word");
}
