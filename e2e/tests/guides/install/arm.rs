//! Runs the release's programs for arm64 under qemu. That needs a whole release in `ZK_RELEASE`, as
//! `.ci/long` makes one.

use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use e2e::needs;
use e2e::python::Program;
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, Spec};
use e2e::{check, tools};

use super::{add_programs, check_programs, unpack_for};
use crate::terminal::{Terminal, shows};

#[test]
fn the_programs_run_the_manifest() -> Result<()> {
    provide()?;
    let mut bash = Command::new("unshare");
    bash.args(["--map-root-user", "--mount", "bash", "-ec", EMULATE]);
    let mut terminal = Terminal::new(bash)?;
    terminal.max_wait = Duration::from_secs(180);
    let _outside = unpack_for(&mut terminal, "aarch64")?;
    let headers = terminal.shell("readelf --file-header bin/zke bin/zookeeper-*")?;
    assert_eq!(headers.matches("AArch64").count(), 3);
    check_programs(&mut terminal)?;
    terminal.passed()
}

#[test]
fn members_with_all_sizes_of_pages_form_one_ensemble_with_those_for_x86_and_serve_kazoo()
-> Result<()> {
    provide()?;
    let mut terminal = Terminal::new(Command::new("bash"))?;
    let outside = unpack_for(&mut terminal, "aarch64")?;
    add_programs(&mut terminal, &["skopeo"])?;
    shows(&terminal.shell(MEMBERS)?, &["4096", "16384", "65536"])?;
    let spec = Spec::new(Kind::Ours, 3, 2)
        .setting("minSessionTimeout=1000")
        .setting("znode.container.checkIntervalMs=1000")
        .setting(check::SUPER_DIGEST);
    let mut ensemble = Ensemble::prepare(&spec)?;
    let members = ["arm-16384", "arm-65536", "x86", "arm-4096", "x86"];
    for (server, name) in ensemble.servers.iter_mut().zip(members) {
        server.binary = Some(outside.path().join(name));
    }
    ensemble.start_all()?;

    let (mut addresses, mut leaders) = (ensemble.addresses(), BTreeSet::new());
    for name in &members[..4] {
        let output = Program::start("main.py", &addresses)?.finish();
        let output = output.with_context(|| format!("through {name}"))?;
        let leader = ensemble.wait_leader()?;
        let (leads, took) = (
            members[leader as usize - 1],
            output.trim().replace('\n', ", "),
        );
        say(format!("through {name}, while {leads} leads: {took}"));
        leaders.insert(&leads[..3]);
        ensemble.server(leader).kill()?;
        ensemble.wait_leader()?;
        ensemble.start_all()?;
        addresses.rotate_left(1);
    }
    assert_eq!(leaders, ["arm", "x86"].into());
    check::equal_trees(&addresses)?;
    ensemble.passed()?;
    terminal.passed()
}

fn provide() -> Result<()> {
    needs::long()?;
    std::env::var_os("ZK_RELEASE").context("set ZK_RELEASE to a folder from .ci/release")?;
    tools::need("qemu-aarch64-static", "qemu-user-static")
}

/// The programs start each other, so the kernel has to call qemu. From Linux 6.7 on, it can do that
/// for one namespace of users.
const EMULATE: &str = "mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
cat /usr/lib/binfmt.d/qemu-aarch64.conf > /proc/sys/fs/binfmt_misc/register
exec bash";

/// Makes the members' programs, and prints the size of a page as a program sees it under each
/// setting of qemu.
const MEMBERS: &str = r#"tar -xOzf zookeeper-operator-VERSION-linux-x86_64.tar.gz --wildcards '*/bin/zookeeper-node' > x86
mkdir image
skopeo --insecure-policy --override-arch arm64 copy --quiet oci-archive:zookeeper-node-VERSION-official.oci.tar dir:image
tar -xf "image/$(ls -S image | head -n 1)" -C image
for size in 4096 16384 65536; do
  printf '#!/bin/sh\nexec qemu-aarch64-static -p %s %s "$@"\n' $size "$PWD/image/zookeeper-node" > arm-$size
  qemu-aarch64-static -p $size -L image -E LD_SHOW_AUXV=1 image/usr/bin/true | grep AT_PAGESZ
done
chmod +x x86 arm-*"#;
