//! `serve --home --id`: the settings and the membership that a server starts with.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use expect_test::{Expect, expect};
use node::config::home::{Home, claim};
use node::config::{Config, ConfigError, dynamic};
use node::disk::store_options;
use node::storage::files::FileSystem;
use node::storage::simulated::SimDisk;
use node::storage::store;
use node_core::replica::tree::TreeOptions;
use node_core::zxid::Zxid;

const MOUNTED: &str = "# from the operator\ntickTime=2000\n\ndataDir=DIR\nclientPort=2181\ninitLimit=10\nsyncLimit=5\nreconfigEnabled=true\nserver.1=a:2888:3888\nserver.2=b:2888:3888\nserver.3=c:2888:3888\n";

/// A volume, and a mounted `zoo.cfg`.
struct Volume(tempfile::TempDir);

impl Volume {
    fn new(mounted: &str) -> Self {
        let volume = Self(tempfile::tempdir().unwrap());
        fs::create_dir(volume.dir()).unwrap();
        volume.mount(mounted);
        volume
    }

    fn dir(&self) -> PathBuf {
        self.0.path().join("data")
    }

    fn mounted(&self) -> PathBuf {
        self.0.path().join("zoo.cfg")
    }

    fn copy(&self) -> PathBuf {
        self.dir().join("conf/zoo.cfg")
    }

    fn mount(&self, text: &str) {
        let text = text.replace("DIR", self.dir().to_str().unwrap());
        fs::write(self.mounted(), text).unwrap();
    }

    fn plain(&self, text: &str) -> String {
        text.replace(self.dir().to_str().unwrap(), "DIR")
    }

    /// Starts server `id` as far as its configuration. Returns the copy without its checksum, or
    /// the error.
    fn start(&self, id: i64) -> Result<String, ConfigError> {
        claim(&self.mounted(), id)?;
        let home = Home::prepare(&self.mounted(), &self.dir(), Some(id))?;
        Config::read(home.zoo_cfg())?;
        let text = fs::read_to_string(self.copy()).unwrap();
        Ok(self.plain(text.split("# sum=").next().unwrap()))
    }

    fn fails(&self, id: i64, expected: Expect) -> ConfigError {
        let error = self.start(id).unwrap_err();
        expected.assert_eq(&self.plain(&error.to_string()));
        error
    }

    /// Does the same as a server when a reconfiguration is committed.
    fn reconfigure(&self, version: i64, servers: &str) {
        let text = format!("{servers}\nversion={version:x}");
        dynamic::activate(&self.copy(), &text, Zxid(version), false).unwrap();
    }
}

#[test]
fn a_first_start_takes_all_of_the_mounted_file_on_the_same_lines() {
    let volume = Volume::new(MOUNTED);
    expect![[r#"

        tickTime=2000

        dataDir=DIR
        clientPort=2181
        initLimit=10
        syncLimit=5
        reconfigEnabled=true
        server.1=a:2888:3888
        server.2=b:2888:3888
        server.3=c:2888:3888
        quorumListenOnAllIPs=true
    "#]]
    .assert_eq(&volume.start(1).unwrap());
    let my_id = fs::read_to_string(volume.dir().join("myid")).unwrap();
    assert_eq!(my_id, "1\n");
}

#[test]
fn a_later_start_takes_new_settings_and_keeps_the_membership() {
    let volume = Volume::new(MOUNTED);
    volume.start(2).unwrap();
    let servers = "server.1=a:2888:3888:participant\nserver.2=b:2888:3888:participant\nserver.4=d:2888:3888:participant";
    volume.reconfigure(0x1_0000_0005, servers);
    let changed = "tickTime=1000\ndataDir=DIR\nclientPort=2181\ninitLimit=9\nsyncLimit=5\nreconfigEnabled=true\nquorumListenOnAllIPs=false\nserver.1=a:2888:3888\nserver.2=b:2888:3888\n";
    volume.mount(changed);
    let kept = expect![[r#"
        tickTime=1000
        dataDir=DIR
        clientPort=2181
        initLimit=9
        syncLimit=5
        reconfigEnabled=true
        quorumListenOnAllIPs=false
        dynamicConfigFile=DIR/conf/zoo.cfg.dynamic.100000005
    "#]];
    kept.assert_eq(&volume.start(2).unwrap());
    kept.assert_eq(&volume.start(2).unwrap());
    let config = Config::read(&volume.copy()).unwrap();
    let membership = config.quorum.unwrap().membership;
    assert_eq!(membership.version, Zxid(0x1_0000_0005));
    assert_eq!(membership.servers.len(), 3);
}

#[test]
fn a_client_port_that_a_reconfiguration_has_moved_overrules_the_mounted_one() {
    let volume = Volume::new(&format!("{MOUNTED}clientPortAddress=0.0.0.0\n"));
    volume.start(1).unwrap();
    for (version, listed, opened) in [(5, "a:2181", "0.0.0.0:2181"), (6, "a:2185", "a:2185")] {
        volume.reconfigure(version, &format!("server.1=a:1:2;{listed}\nserver.2=b:1:2"));
        volume.start(1).unwrap();
        let config = Config::read(&volume.copy()).unwrap();
        assert_eq!(config.client.unwrap().to_string(), opened);
    }
}

#[test]
fn without_a_reconfiguration_no_line_widens_the_mounted_client_address() {
    let volume = Volume::new(&format!("{MOUNTED}clientPortAddress=127.0.0.1\n"));
    volume.start(1).unwrap();
    volume.reconfigure(1 << 32, "server.1=a:1:2;2181\nserver.2=b:1:2");
    let refusal = volume.start(1).unwrap_err().to_string();
    assert!(refusal.contains("keep one of them"), "{refusal}");
}

#[test]
fn a_server_that_was_taken_out_observes_those_that_stayed() {
    let volume = Volume::new(MOUNTED);
    volume.start(3).unwrap();
    volume.reconfigure(0x1_0000_0005, "server.1=a:1:2\nserver.4=d:1:2");
    // With the mounted list it could form a quorum with another removed server.
    let expected = "\nserver.1=a:1:2\nserver.4=d:1:2\nserver.3=c:2888:3888:observer\n";
    for _ in 0..2 {
        let text = volume.start(3).unwrap();
        assert!(text.ends_with(expected), "{text}");
    }
}

#[test]
fn a_list_that_forgot_this_server_may_be_corrected() {
    let volume = Volume::new(&MOUNTED.replace("server.3=c:2888:3888\n", ""));
    volume.start(3).unwrap_err();
    volume.mount(MOUNTED);
    let text = volume.start(3).unwrap();
    assert!(text.contains("\nserver.3=c:2888:3888\n"), "{text}");
}

#[test]
fn wrong_addresses_may_be_corrected_until_somebody_has_led() {
    let volume = Volume::new(MOUNTED);
    volume.start(1).unwrap();
    let corrected = MOUNTED.replace(":2888", ".right:2888");
    volume.mount(&corrected);
    let text = volume.start(1).unwrap();
    assert!(text.contains("\nserver.3=c.right:2888:3888\n"), "{text}");

    // A correction of addresses cannot change who votes.
    volume.mount(&MOUNTED.replace("server.3=c:2888:3888\n", ""));
    let text = volume.start(1).unwrap();
    assert!(text.contains("\nserver.3=c.right:2888:3888\n"), "{text}");

    let epochs = volume.dir().join("version-2");
    fs::create_dir_all(&epochs).unwrap();
    fs::write(epochs.join("acceptedEpoch"), "1\n").unwrap();
    volume.mount(MOUNTED);
    let text = volume.start(1).unwrap();
    assert!(text.contains("\nserver.3=c.right:2888:3888\n"), "{text}");
}

#[test]
fn an_observers_own_membership_is_not_kept() {
    let observer = MOUNTED.replace("server.3=c:2888:3888", "server.3=c:2888:3888:observer")
        + "peerType=observer\n";
    let volume = Volume::new(&observer);
    volume.start(3).unwrap();
    volume.reconfigure(0x1_0000_0005, "server.1=a:1:2\nserver.3=c:1:2");
    let text = volume.start(3).unwrap();
    assert!(text.contains("\nserver.3=c:2888:3888:observer\n"), "{text}");
    assert!(text.contains("\npeerType=observer\n"), "{text}");
    assert!(!text.contains("dynamicConfigFile"), "{text}");
}

#[test]
fn a_promoted_server_keeps_its_membership_once_the_mounted_file_agrees() {
    let observer = MOUNTED.replace("server.3=c:2888:3888", "server.3=c:2888:3888:observer")
        + "peerType=observer\n";
    let volume = Volume::new(&observer);
    volume.start(3).unwrap();
    volume.reconfigure(0x1_0000_0007, "server.1=a:1:2\nserver.3=c:1:2");
    volume.mount(MOUNTED);
    let text = volume.start(3).unwrap();
    assert!(
        text.ends_with("dynamicConfigFile=DIR/conf/zoo.cfg.dynamic.100000007\n"),
        "{text}"
    );
}

#[test]
fn a_dynamic_file_of_the_mounted_file_is_named_whatever_the_current_folder_is() {
    let mounted = "dataDir=DIR\ninitLimit=10\nsyncLimit=5\ndynamicConfigFile=Cargo.toml\n";
    let volume = Volume::new(mounted);
    Home::prepare(&volume.mounted(), &volume.dir(), Some(1)).unwrap();
    let text = fs::read_to_string(volume.copy()).unwrap();
    let here = std::env::current_dir().unwrap();
    let line = format!("dynamicConfigFile={}/Cargo.toml\n", here.display());
    assert!(text.contains(&line), "{text}");
}

#[test]
fn a_volume_that_is_mounted_elsewhere_still_has_its_membership() {
    let volume = Volume::new(MOUNTED);
    volume.start(1).unwrap();
    volume.reconfigure(0x1_0000_0005, "server.1=a:1:2\nserver.4=d:1:2");
    let copy = fs::read_to_string(volume.copy()).unwrap();
    let before = copy.replace(volume.dir().to_str().unwrap(), "/before");
    assert_ne!(copy, before);
    fs::write(volume.copy(), before).unwrap();
    let text = volume.start(1).unwrap();
    assert!(
        text.ends_with("dynamicConfigFile=DIR/conf/zoo.cfg.dynamic.100000005\n"),
        "{text}"
    );
}

#[test]
fn a_lost_membership_is_damage_and_no_reason_to_take_an_older_one() {
    let volume = Volume::new(MOUNTED);
    volume.start(1).unwrap();
    volume.reconfigure(0x1_0000_0005, "server.1=a:1:2\nserver.4=d:1:2");
    fs::remove_file(volume.dir().join("conf/zoo.cfg.dynamic.100000005")).unwrap();
    let error = volume.fails(
        1,
        expect!["the membership that DIR/conf/zoo.cfg recorded is lost: cannot read DIR/conf/zoo.cfg.dynamic.100000005: No such file or directory (os error 2); this server must not start with an older one: restore the file, or empty this server's data directories, so that it joins as a new server"],
    );
    assert!(matches!(error, ConfigError::Storage(error) if error.is_damage()));
}

/// Another file beside the copy shows that there was a membership.
#[test]
fn a_copy_that_has_lost_its_membership_is_damage_too() {
    let volume = Volume::new(MOUNTED);
    volume.start(1).unwrap();
    volume.reconfigure(0x1_0000_0005, "server.1=a:1:2\nserver.4=d:1:2");
    volume.start(1).unwrap();
    let copy = fs::read_to_string(volume.copy()).unwrap();
    let cut = copy.find("dynamicConfigFile").unwrap();
    for left in [Some(&copy[..cut]), Some(""), None] {
        match left {
            Some(left) => fs::write(volume.copy(), left).unwrap(),
            None => fs::remove_file(volume.copy()).unwrap(),
        }
        let error = volume.start(1).unwrap_err();
        assert!(matches!(error, ConfigError::Storage(error) if error.is_damage()));
    }
    fs::write(volume.copy(), copy).unwrap();
    volume.start(1).unwrap();
}

#[test]
fn the_volume_of_another_server_is_refused_and_left_as_it_is() {
    let volume = Volume::new(MOUNTED);
    volume.start(2).unwrap();
    let before = fs::read_to_string(volume.copy()).unwrap();
    volume.mount(&MOUNTED.replace("2000", "1000"));
    let error = volume.fails(
        3,
        expect![[r#"DIR/myid: it says "2", but --id says that this is server 3: DIR holds the data of another server; give this server its own directory"#]],
    );
    assert!(matches!(error, ConfigError::Problems(_)));
    assert_eq!(fs::read_to_string(volume.copy()).unwrap(), before);
}

#[test]
fn a_directory_that_cannot_be_written_is_named() {
    let volume = Volume::new(MOUNTED);
    volume.start(1).unwrap();
    fs::remove_dir_all(volume.dir().join("conf")).unwrap();
    fs::write(volume.dir().join("conf"), "a file is in the way").unwrap();
    let error = volume.fails(
        1,
        expect![
            "cannot create this server's own directory (--home) DIR/conf: File exists (os error 17)"
        ],
    );
    assert!(matches!(error, ConfigError::Storage(error) if !error.is_damage()));
}

#[test]
fn a_home_belongs_to_one_process_at_a_time() {
    let volume = Volume::new(MOUNTED);
    let home = Home::prepare(&volume.mounted(), &volume.dir(), Some(1)).unwrap();
    let error = Home::prepare(&volume.mounted(), &volume.dir(), Some(1)).unwrap_err();
    let words = "conf belongs to another running server";
    assert!(error.to_string().contains(words), "{error}");
    drop(home);
    Home::prepare(&volume.mounted(), &volume.dir(), Some(1)).unwrap();
}

#[test]
fn problems_in_the_mounted_file_are_reported_with_their_line() {
    let volume = Volume::new(&MOUNTED.replace("initLimit=10", "initLimit=ten"));
    volume.fails(
        1,
        expect![[r#"DIR/conf/zoo.cfg:6: initLimit is "ten", but it must be a whole number of ticks from 1 to 2147483647"#]],
    );
}

/// Server 1 would serve alone, and acknowledge writes that the ensemble never gets.
#[test]
fn a_copy_that_is_cut_off_does_not_shrink_the_ensemble() {
    let volume = Volume::new(&MOUNTED.replace("reconfigEnabled=true\n", ""));
    volume.start(1).unwrap();
    let copy = fs::read_to_string(volume.copy()).unwrap();
    for line in ["server.2", "server.3"] {
        fs::write(volume.copy(), &copy[..copy.find(line).unwrap()]).unwrap();
        volume.start(1).unwrap();
        let quorum = Config::read(&volume.copy()).unwrap().quorum;
        let servers = quorum.map(|quorum| quorum.membership.servers.len());
        assert_eq!(servers, Some(3));
    }
}

/// The operator replaces a damaged member, but not one whose configuration is wrong.
#[test]
fn an_overwritten_file_is_not_taken_for_a_mistake_in_the_configuration() {
    for name in [
        "conf/zoo.cfg.dynamic.100000005",
        "conf/zoo.cfg.dynamic.next",
        "myid",
    ] {
        for byte in [0_u8, 0xa5] {
            let volume = Volume::new(MOUNTED);
            volume.start(1).unwrap();
            volume.reconfigure(0x1_0000_0005, "server.1=a:1:2\nserver.4=d:1:2");
            fs::write(volume.dir().join(name), [byte; 100]).unwrap();
            if let Err(error) = volume.start(1) {
                let is_damage = matches!(&error, ConfigError::Storage(error) if error.is_damage());
                assert!(is_damage, "{name}: {error}");
            }
        }
    }
}

/// Server 1 has told servers 2 and 3 that they vote, and crashed before it saved that. They go on
/// without it.
#[test]
fn the_only_voter_does_not_begin_anew_if_it_loses_its_data_while_it_adds_voters() {
    let (alone, _) = MOUNTED.split_once("server.2").unwrap();
    let volume = Volume::new(&format!("{alone}standaloneEnabled=false\n"));
    volume.start(1).unwrap();
    volume.reconfigure(0x1_0000_0000, "server.1=a:1:2");
    let next = "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\nversion=100000005";
    dynamic::save_next(&volume.copy(), next).unwrap();
    volume.start(1).unwrap();
    let config = Config::read(&volume.copy()).unwrap();
    let empty: Arc<dyn FileSystem> = Arc::new(SimDisk::new());
    let opened = store::open(&empty, &store_options(&config, TreeOptions::default()));
    assert!(opened.is_err_and(|error| error.is_damage()));
}
