//! Runs `zookeeper-operator local` with a stand-in for the server: how it treats its members'
//! processes, its folder and its input. `e2e` tests it with real servers.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use tempfile::TempDir;

const MANIFEST: &str = "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\n\
                        metadata: {name: demo}\nspec: {observers: {replicas: 1}}\n";

/// A folder with a manifest and a fake server that only writes down its pid.
struct Place {
    folder: TempDir,
}

impl Place {
    fn new() -> Self {
        Self::named("place")
    }

    fn named(prefix: &str) -> Self {
        let folder = TempDir::with_prefix(prefix).unwrap();
        fs::write(folder.path().join("demo.yaml"), MANIFEST).unwrap();
        let node = folder.path().join("node");
        fs::write(
            &node,
            "#!/bin/sh\necho $$ > \"$(dirname \"$2\")/pid\"\nexec sleep 1000\n",
        )
        .unwrap();
        fs::set_permissions(&node, fs::Permissions::from_mode(0o755)).unwrap();
        Self { folder }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_zookeeper-operator"));
        command.args(arguments).current_dir(self.folder.path());
        command
    }

    /// Starts the operator and waits until all members run.
    fn start(&self) -> (Child, Vec<Pid>) {
        let output = fs::File::create(self.path("output")).unwrap();
        let mut command = self.command(&["local", "demo.yaml", "--node-binary", "node"]);
        let child = command
            .stdout(output)
            .stderr(Stdio::inherit())
            .spawn()
            .unwrap();
        let pids = (1..=4).map(|id| self.path(&format!("demo.zke/member-{id}/pid")));
        (
            child,
            pids.map(|file| wait_for("a member", || read_pid(&file)))
                .collect(),
        )
    }

    fn output(&self) -> String {
        fs::read_to_string(self.path("output")).unwrap()
    }

    /// The address of the page and the metrics.
    fn http(&self) -> String {
        let output = self.output();
        let (_, rest) = output.split_once("page at http://").unwrap();
        rest.split('/').next().unwrap().to_owned()
    }

    /// Sends a request, and returns the lines of the answer as they come.
    fn request(&self, request: &str) -> impl Iterator<Item = String> + use<> {
        let mut stream = TcpStream::connect(self.http()).unwrap();
        let text = format!("{request} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
        stream.write_all(text.as_bytes()).unwrap();
        BufReader::new(stream).lines().map(Result::unwrap)
    }

    fn run(&self, arguments: &[&str]) -> Output {
        self.command(arguments).output().unwrap()
    }
}

fn read_pid(file: &Path) -> Option<Pid> {
    fs::read_to_string(file)
        .ok()?
        .trim()
        .parse()
        .ok()
        .and_then(Pid::from_raw)
}

/// Polls until there is a result, for at most half a minute.
fn wait_for<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + Duration::from_secs(30);
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(Instant::now() < deadline, "waited too long for {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

fn signal(child: &Child, signal: Signal) {
    kill_process(Pid::from_child(child), signal).unwrap();
}

fn all_gone(pids: &[Pid]) {
    for pid in pids {
        wait_for("the end of a member", || {
            test_kill_process(*pid).is_err().then_some(())
        });
    }
}

#[test]
fn a_signal_stops_all_members_and_the_next_start_keeps_their_ports() {
    let place = Place::new();
    let (mut operator, pids) = place.start();
    let before = fs::read_to_string(place.path("demo.zke/ensemble.yaml")).unwrap();
    signal(&operator, Signal::TERM);
    assert!(operator.wait().unwrap().success());
    all_gone(&pids);
    assert!(place.output().ends_with("stopped\n"), "{}", place.output());
    let zoo_cfg = fs::read_to_string(place.path("demo.zke/member-4/zoo.cfg")).unwrap();
    for id in 1..=4 {
        fs::remove_file(place.path(&format!("demo.zke/member-{id}/pid"))).unwrap();
    }
    let (mut operator, pids) = place.start();
    assert_eq!(
        fs::read_to_string(place.path("demo.zke/ensemble.yaml")).unwrap(),
        before
    );
    assert_eq!(
        fs::read_to_string(place.path("demo.zke/member-4/zoo.cfg")).unwrap(),
        zoo_cfg
    );
    signal(&operator, Signal::INT);
    assert!(operator.wait().unwrap().success());
    all_gone(&pids);
}

#[test]
fn the_next_start_has_the_same_counts_of_leader_changes() {
    let place = Place::new();
    let (mut operator, _) = place.start();
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
    let file = place.path("demo.zke/status.yaml");
    let status = fs::read_to_string(&file).unwrap();
    let counted = "unplanned: 2\n    causes: {crash: 2}";
    fs::write(&file, status.replace("unplanned: 0", counted)).unwrap();
    for id in 1..=4 {
        fs::remove_file(place.path(&format!("demo.zke/member-{id}/pid"))).unwrap();
    }
    let (mut operator, _) = place.start();
    let crashes = r#"leader_changes_total{cause="crash",ensemble="demo",namespace="local",planned="false"} 2"#;
    for series in [crashes, "zookeeper_operator_lease_held 1"] {
        wait_for(series, || {
            place
                .request("GET /metrics")
                .find(|it| it.ends_with(series))
        });
    }
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
}

#[test]
fn emptied_data_folders_of_most_voters_are_a_lost_quorum() {
    let place = Place::new();
    let (mut operator, _) = place.start();
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
    let file = place.path("demo.zke/status.yaml");
    let status = || fs::read_to_string(&file).unwrap();
    fs::write(&file, status() + "  membership: {voters: [1, 2, 3]}\n").unwrap();
    for id in [2, 3] {
        fs::remove_dir_all(place.path(&format!("demo.zke/member-{id}/data"))).unwrap();
    }
    let (mut operator, _) = place.start();
    wait_for("QuorumLost", || status().find("reason: QuorumLost"));
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
}

/// A power cut can leave the file empty.
#[test]
fn an_empty_status_counts_as_lost() {
    let place = Place::new();
    fs::create_dir(place.path("demo.zke")).unwrap();
    fs::write(place.path("demo.zke/status.yaml"), "").unwrap();
    let (mut operator, _) = place.start();
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
}

#[test]
fn admin_servers_get_ports_of_their_own_and_give_no_data_unless_asked() {
    let place = Place::new();
    let config = "spec: {config: {admin.enableServer: true, admin.snapshot.enabled: true}, ";
    fs::write(place.path("demo.yaml"), MANIFEST.replace("spec: {", config)).unwrap();
    let (mut operator, _) = place.start();
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
    let file = fs::read_to_string(place.path("demo.zke/member-2/zoo.cfg")).unwrap();
    for line in [
        "serverPort=0",
        "snapshot.enabled=true",
        "restore.enabled=false",
        "shed.enabled=false",
    ] {
        assert!(file.contains(&format!("\nadmin.{line}\n")), "{file}");
    }
}

#[test]
fn the_page_only_reads_and_has_a_limited_number_of_viewers() {
    let place = Place::new();
    let (mut operator, _) = place.start();
    let answers = |request: &str, code: &str| place.request(request).next().unwrap().contains(code);
    assert!(answers("POST /", "405"));
    let policy = "content-security-policy: default-src 'none'; script-src 'nonce-";
    assert!(place.request("GET /").any(|it| it.starts_with(policy)));
    let mut viewers: Vec<_> = (0..32).map(|_| place.request("GET /events")).collect();
    for lines in &mut viewers {
        assert!(lines.any(|it| it.contains(r#""ensemble":"demo""#)));
    }
    assert!(answers("GET /events", "503"));
    viewers.pop();
    wait_for("a free place", || {
        answers("GET /events", "200").then_some(())
    });
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
}

#[test]
fn members_do_not_outlive_an_operator_that_is_killed() {
    let place = Place::new();
    let (mut operator, pids) = place.start();
    operator.kill().unwrap();
    operator.wait().unwrap();
    all_gone(&pids);
}

#[test]
fn a_member_that_dies_is_started_again() {
    let place = Place::new();
    let (mut operator, pids) = place.start();
    kill_process(pids[1], Signal::KILL).unwrap();
    let file = place.path("demo.zke/member-2/pid");
    let again = wait_for("the next start", || {
        read_pid(&file).filter(|pid| *pid != pids[1])
    });
    assert!(
        place
            .output()
            .contains("member 2 died (signal: 9 (SIGKILL))"),
        "{}",
        place.output()
    );
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
    all_gone(&[again]);
}

#[test]
fn a_member_that_cannot_be_started_keeps_no_other_down() {
    let place = Place::new();
    let (mut operator, pids) = place.start();
    // Its file cannot be written.
    let file = place.path("demo.zke/member-1/zoo.cfg");
    fs::remove_file(&file).unwrap();
    fs::create_dir_all(file.join("in the way")).unwrap();
    kill_process(pids[0], Signal::KILL).unwrap();
    wait_for("the first try", || {
        let tried = place.output().contains("that failed; retrying");
        tried.then_some(())
    });
    kill_process(pids[1], Signal::KILL).unwrap();
    let file = place.path("demo.zke/member-2/pid");
    wait_for("the next start", || {
        read_pid(&file).filter(|pid| *pid != pids[1])
    });
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
}

#[test]
fn a_first_member_whose_folder_is_gone_gets_a_new_one() {
    let place = Place::new();
    let (mut operator, pids) = place.start();
    fs::remove_dir_all(place.path("demo.zke/member-1")).unwrap();
    kill_process(pids[0], Signal::KILL).unwrap();
    let words = "the folder of member 1 is gone; a new member will take its place";
    wait_for("a word", || place.output().contains(words).then_some(()));
    // There was no leader yet, so the others need this very member.
    let file = place.path("demo.zke/member-1/pid");
    wait_for("the new one", || read_pid(&file));
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
    assert!(
        !place.output().contains("that failed; retrying"),
        "{}",
        place.output()
    );
}

#[test]
fn a_broken_edit_is_explained_and_the_old_manifest_stays_in_force() {
    let place = Place::new();
    let (mut operator, _) = place.start();
    fs::write(
        place.path("demo.yaml"),
        MANIFEST.replace("observers: {replicas: 1}", "voters: {replicas: 4}"),
    )
    .unwrap();
    let words = "spec.voters.replicas: 4 voters tolerate no more failures than 3; use 3 or 5, or set spec.allowEvenVoters: true";
    wait_for("the explanation", || {
        place.output().contains(words).then_some(())
    });
    let status = fs::read_to_string(place.path("demo.zke/status.yaml")).unwrap();
    assert!(status.contains("replicas: 1"), "{status}");
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
}

#[test]
fn the_folder_tells_how_each_member_is_configured() {
    let place = Place::new();
    let (mut operator, _) = place.start();
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
    let voter = fs::read_to_string(place.path("demo.zke/member-1/zoo.cfg")).unwrap();
    let observer = fs::read_to_string(place.path("demo.zke/member-4/zoo.cfg")).unwrap();
    assert_eq!(
        fs::read_to_string(place.path("demo.zke/member-4/data/myid")).unwrap(),
        "4\n"
    );
    assert!(!voter.contains("peerType") && observer.contains("\npeerType=observer\n"));
    for text in [&voter, &observer] {
        let servers: Vec<&str> = text
            .lines()
            .filter(|line| line.starts_with("server."))
            .collect();
        assert_eq!(servers.len(), 4);
        assert!(
            servers[0].starts_with("server.1:127.0.0.1:") && !servers[0].ends_with(":observer")
        );
        assert!(servers[3].starts_with("server.4:127.0.0.1:") && servers[3].ends_with(":observer"));
        assert!(
            text.contains("\nreconfigEnabled=true\n")
                && text.contains("\nstandaloneEnabled=false\n")
        );
    }
    let mode = fs::metadata(place.path("demo.zke/super-password"))
        .unwrap()
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
fn a_folder_belongs_to_one_operator_and_one_ensemble() {
    let place = Place::new();
    let (mut operator, _) = place.start();
    let second = place.run(&["local", "demo.yaml", "--node-binary", "node"]);
    assert_eq!(second.status.code(), Some(1));
    assert!(
        String::from_utf8_lossy(&second.stderr)
            .contains("another zookeeper-operator is running the ensemble")
    );
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
    fs::write(place.path("other.yaml"), MANIFEST.replace("demo", "other")).unwrap();
    let other = place.run(&[
        "local",
        "other.yaml",
        "--dir",
        "demo.zke",
        "--node-binary",
        "node",
    ]);
    assert!(String::from_utf8_lossy(&other.stderr).contains("holds \"demo\", not \"other\""));
}

#[test]
fn a_wrong_call_ends_with_2_and_one_clear_line() {
    let place = Place::new();
    for (arguments, words) in [
        (
            vec!["local", "missing.yaml"],
            "missing.yaml: No such file or directory",
        ),
        (
            vec!["local", "demo.yaml", "--node-binary", "missing"],
            "no server at missing",
        ),
        (
            vec!["local", "demo.yaml", "--base-port", "70000"],
            "70000 is not in 1..=65000",
        ),
        (
            vec!["plan", "-f", "missing.yaml"],
            "missing.yaml: No such file or directory",
        ),
        (vec!["fly"], "unrecognized subcommand 'fly'"),
    ] {
        let output = place.run(&arguments);
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {said}");
        assert!(said.contains(words), "{arguments:?}: {said}");
    }
}

#[test]
fn plan_prints_the_steps_between_two_manifests() {
    let place = Place::new();
    fs::write(
        place.path("new.yaml"),
        MANIFEST.replace("replicas: 1", "replicas: 2"),
    )
    .unwrap();
    let output = place.run(&["plan", "--from", "demo.yaml", "-f", "new.yaml"]);
    let steps = "  1. create member 5 as an observer\n  2. add member 5 to the ensemble as observer\n  3. start member 5\n";
    assert_eq!(String::from_utf8_lossy(&output.stdout), steps);
}

/// Members that join a single voter save a list without themselves, and no server starts with such
/// a list. Once the voter has proposed their promotion, there is no leader without them.
#[test]
fn a_member_that_its_own_list_lacks_starts_as_an_observer_without_a_leader() {
    let place = Place::new();
    let (mut operator, pids) = place.start();
    let [zoo_cfg, list, pid] = ["zoo.cfg", "zoo.cfg.dynamic.100000000", "pid"]
        .map(|name| place.path(&format!("demo.zke/member-2/{name}")));
    fs::write(&list, "server.1=127.0.0.1:1:2:participant").unwrap();
    fs::write(&zoo_cfg, format!("dynamicConfigFile={}\n", list.display())).unwrap();
    kill_process(pids[1], Signal::KILL).unwrap();
    wait_for("the next start", || {
        read_pid(&pid).filter(|pid| *pid != pids[1])
    });
    signal(&operator, Signal::TERM);
    operator.wait().unwrap();
    let text = fs::read_to_string(zoo_cfg).unwrap();
    let servers: Vec<&str> = text
        .lines()
        .filter(|it| it.starts_with("server."))
        .collect();
    assert_eq!(servers.len(), 2, "{text}");
    assert_eq!(servers[0], "server.1:127.0.0.1:1:2");
    assert!(servers[1].starts_with("server.2:") && servers[1].ends_with(":observer"));
}

#[test]
fn a_folder_with_odd_characters_is_found_also_after_the_server_has_rewritten_its_file() {
    let place = Place::named("Büro 事務 #=:\\u\n'");
    let home = place
        .folder
        .path()
        .canonicalize()
        .unwrap()
        .join("demo.zke/member-1");
    let zoo_cfg = home.join("zoo.cfg");
    let run = || {
        let (mut operator, _) = place.start();
        signal(&operator, Signal::TERM);
        operator.wait().unwrap();
        for id in 1..=4 {
            fs::remove_file(place.path(&format!("demo.zke/member-{id}/pid"))).unwrap();
        }
    };
    let path_at = |key: &str| {
        let entries = node::config::properties::parse(&fs::read(&zoo_cfg).unwrap()).unwrap();
        PathBuf::from(&entries.iter().find(|it| it.key == key).unwrap().value)
    };
    run();
    assert_eq!(path_at("dataDir"), home.join("data"));
    let servers = "server.1=127.0.0.1:1:2:participant";
    let dynamic =
        node::config::dynamic::activate(&zoo_cfg, servers, Default::default(), false).unwrap();
    run();
    assert_eq!(path_at("dynamicConfigFile"), dynamic);
}

/// `e2e/record-format` made these folders.
#[test]
fn the_folder_of_each_format_starts_with_its_data_and_secrets() {
    for format in 1..=7 {
        let place = Place::new();
        let shell = |script: &str| {
            let mut bash = Command::new("bash");
            let output = bash.args(["-ec", script]).current_dir(place.path(""));
            let output = output.output().unwrap();
            assert!(output.status.success(), "format {format}: {output:?}");
            String::from_utf8(output.stdout).unwrap()
        };
        let tests = concat!(env!("CARGO_MANIFEST_DIR"), "/tests");
        shell(&format!("tar -xzf {tests}/formats/{format}/local.tar.gz"));
        let texts = "demo.zke/*.yaml demo.zke/member-*/*.yaml demo.zke/member-*/zoo.cfg*";
        let stored = shell(&format!(
            r"sed -nE 's/.*Port(: |=)([0-9]+)$/\2/p' {texts} | sort -u"
        ));
        let moves = stored.lines().map(|port| {
            let free = ports::free().unwrap();
            format!(r"s/\b{port}\b/x{free}x/g;")
        });
        let moves = String::from_iter(moves);
        shell(&format!(r"sed -Ei '{moves} s/\bx([0-9]+)x\b/\1/g' {texts}"));
        let kept = "find demo.zke -type f \\( -path '*/version-2/*' -o -name myid -o -name super-password \
                    -o -path '*/ca/*.pem' \\) | sort | xargs sha256sum; grep -h '^server' demo.zke/member-*/zoo.cfg.dynamic.*";
        let before = shell(kept);
        assert!(before.contains("member-4/data/version-2/log."), "{before}");

        let (mut operator, _) = place.start();
        signal(&operator, Signal::TERM);
        assert!(operator.wait().unwrap().success(), "format {format}");
        let after = shell(kept);
        for line in before.lines() {
            assert!(after.contains(line), "format {format} loses {line}");
        }
    }
}
