//! The commands of `zke` and of the AdminServer, near and far, on a usual tree and on one ten times
//! as large. Commands that only give an order to an operator depend on neither.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use tempfile::TempDir;

use e2e::check::{SUPER, SUPER_DIGEST};
use e2e::conditions::{Conditions, SlowLink, lab_namespace};
use e2e::config::free_port;
use e2e::s3::S3;
use e2e::servers::{Ensemble, Server};
use e2e::tools;

use crate::args::{Args, System};
use crate::backup::timed;
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::setup;

/// What each line needs: a file of `export`, a backup, and a lock with some waiters.
const PREPARE: &str = "zke export /bench > export; zke backup --to $BUCKET/first; zke create /lock
for n in $(seq 100); do echo create --sequential /lock/lock-; done > script; zke shell < script";

/// Each case has what must come before it, and what is timed.
const ZKE: &[(&str, &str)] = &[
    ("", "zke ls -l /bench/p0000"),
    ("", "zke get /bench/p0000/n0000000"),
    ("", "zke stat /bench"),
    ("", "zke tree /bench"),
    ("", "zke find /bench"),
    ("", "zke du /bench"),
    ("", "zke du -d 0 /bench"),
    ("", "zke export /bench"),
    ("", "zke diff /bench --at now"),
    ("", "zke history /bench"),
    ("", "zke history /lock --since 1h"),
    ("", "zke lock /lock"),
    ("", "zke create --sequential /lock/n"),
    ("", "zke set /lock x"),
    ("", "EDITOR=true zke edit /lock"),
    ("", "zke acl -r /bench world:anyone:cdrwa"),
    ("", "zke quota"),
    ("", "zke shell < script"),
    ("", "zke top"),
    ("", "zke sessions --since 1h"),
    ("", "zke get /lock --at now"),
    ("zke rm -r /copy || true", "zke cp /bench /copy"),
    ("zke cp /bench /copy", "zke rm -r /copy"),
    ("zke rm -r /bench", "zke import export"),
    (
        "zke rm -r /bench",
        "zke restore /bench --from $BUCKET/first",
    ),
    (
        "zke rm /bench/p0000/n0000000",
        "zke restore /bench/p0000 --from $BUCKET/first",
    ),
    ("", "zke backup --to $BUCKET/$RANDOM$RANDOM"),
    ("", "zke -s $BUCKET/first check"),
    ("", "zke -s $BUCKET/first find /bench"),
    (
        "",
        "zke -s $BUCKET/first seed --token t --into $(mktemp -dp .)",
    ),
];

const ADMIN: &[(&str, &str)] = &[
    ("", "admin configuration environment dirs is_read_only ruok"),
    ("", "admin connections stats server_stats dump"),
    ("", "admin watches watches_by_path watch_summary"),
    ("", "admin monitor"),
    ("", "admin hash last_snapshot"),
    ("", "admin snapshot"),
    (
        "admin snapshot; cp answer snapshot; zke rm -r /bench",
        "admin restore",
    ),
];

const FUNCTIONS: &str = r#"set -e
zke() { if [ "$1" = -s ]; then "$ZKE" "$@"; else "$ZKE" --super --yes "$@"; fi; }
admin() {
  for name; do
    [ "$name" != restore ] || upload='-X POST -T snapshot'
    curl -fsS -o answer -H "Authorization: digest $SUPER" $upload "$ADMIN/commands/$name"
  done
}
"#;

/// A standalone server with a tree, and a folder for the commands.
struct Bench<'a> {
    ensemble: Ensemble,
    admin_port: u16,
    s3: &'a S3,
    dir: TempDir,
}

pub(crate) fn table(cx: &mut Rounds<'_>) -> Result<()> {
    let (args, s3) = (cx.args, S3::start()?);
    // Each list gets a server of its own, because snapshots let it purge the log that `zke` reads.
    let admin = args.systems.iter().map(|&system| (system, ADMIN));
    let zke = args
        .systems
        .contains(&System::Ours)
        .then_some((System::Ours, ZKE));
    for (system, cases) in admin.chain(zke) {
        for nodes in [args.nodes / 100, args.nodes / 10] {
            let bench = Bench::start(args, system, nodes, &s3)?;
            timed(&bench.shell(if cases == ZKE { PREPARE } else { "" })?)?;
            for (before, line) in cases {
                for (place, is_far) in [("near", false), ("20 ms", true)] {
                    let case = format!("{nodes} nodes, {place}: {line}");
                    cx.run(&case, &[system], |_| bench.measure(before, line, is_far));
                }
            }
            bench.ensemble.passed()?;
        }
    }
    Ok(())
}

impl<'a> Bench<'a> {
    fn start(args: &Args, system: System, nodes: usize, s3: &'a S3) -> Result<Self> {
        let admin_port = free_port()?;
        let mut spec = setup::spec_of(args, system, 1, 0).setting(SUPER_DIGEST);
        if system.is_java() {
            spec = spec.jars(tools::admin_server_class_path()?);
        }
        for key in ["snapshot", "restore"] {
            spec = spec.setting(format!("admin.{key}.enabled=true"));
        }
        let spec = spec.setting("admin.rateLimiterIntervalInMS=0");
        let spec = spec.setting(format!(
            "admin.enableServer=true\nadmin.serverAddress=127.0.0.1\nadmin.serverPort={admin_port}"
        ));
        Ok(Self {
            ensemble: setup::start(&spec, nodes)?,
            admin_port,
            s3,
            dir: TempDir::new_in(tools::work_dir()?)?,
        })
    }

    fn server(&self) -> &Server {
        &self.ensemble.servers[0]
    }

    fn measure(&self, before: &str, line: &str, is_far: bool) -> Result<Sample> {
        timed(&self.shell(before)?)?;
        let ports = [
            self.server().address().port(),
            self.admin_port,
            self.s3.port(),
        ];
        let slow = || SlowLink::start(FAR, &lab_namespace()?, ports.map(|it| it..=it));
        let _link = is_far.then(slow).transpose()?;
        let cpu = self.server().cpu()?;
        let mut sample = timed(&self.shell(line)?)?;
        sample.push(("server's CPU s", (self.server().cpu()? - cpu).as_secs_f64()));
        Ok(sample)
    }

    fn shell(&self, line: &str) -> Result<Command> {
        let mut command = Command::new("bash");
        let folder = self.dir.path().file_name().context("it has no name")?;
        command
            .args(["-c", &format!("{FUNCTIONS}{line}")])
            .current_dir(self.dir.path())
            .envs(self.s3.env())
            .env("PATH", "/usr/bin:/bin")
            .env("BUCKET", self.s3.url(&format!("run{}", folder.display())))
            .env("ADMIN", format!("http://127.0.0.1:{}", self.admin_port))
            .env("SUPER", SUPER)
            .env("ZKE", tools::zke()?)
            .env("ZKE_SOURCE", self.server().address().to_string())
            .env("ZKE_PASSWORD", SUPER.trim_start_matches("super:"));
        Ok(command)
    }
}

pub(crate) const FAR: Conditions = Conditions {
    round_trip: Some(Duration::from_millis(20)),
    ..Conditions::LOOPBACK
};
