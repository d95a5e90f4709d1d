//! `./deploy` builds from the Containerfiles with Debian's Podman, without root and without Rust.

use std::process::Command;

use anyhow::{Result, ensure};
use e2e::kube::pods;
use e2e::kube::program::{run, show};
use e2e::needs;

use super::{Access, finish, prepare, takes_a_write};
use crate::page::REPOSITORY;
use crate::terminal::shows;

#[test]
fn on_the_cluster_podman_builds_the_images_and_the_same_programs_restart_nothing() -> Result<()> {
    needs::long_on_cluster()?;
    let mut install = Command::new(format!("{REPOSITORY}/.ci/debian-install"));
    show(install.args(["podman", "uidmap"]))?;
    let base = run(
        &mut Command::new(format!("{REPOSITORY}/e2e/base-image")),
        "",
    )?;
    let (stage, mut terminal) = prepare("deploy-podman", Access::Open)?;
    terminal.replace("BASE", base.trim());
    terminal.shell(STAND_IN)?;
    terminal.shell(WITHOUT_COMPILERS)?;

    let said = terminal.shell("./deploy --yes --registry REGISTRY")?;
    shows(&said, &["with podman", &stage.demo().connect()?])?;
    takes_a_write(&stage, &mut terminal)?;

    let before = pods::look(&stage.namespace, "demo")?;
    terminal
        .shell("podman rmi --force $(podman images --quiet --filter 'reference=*zookeeper-*')")?;
    terminal.shell("./deploy --yes --registry REGISTRY")?;
    ensure!(
        pods::look(&stage.namespace, "demo")? == before,
        "the second build has changed the ensemble"
    );
    // This ends the process that keeps Podman's namespaces, which is outside of the terminal's
    // group.
    terminal.shell("podman system migrate")?;
    finish(stage, terminal)
}

/// The test's registry gets a base image that has finished programs in place of Rust, and Podman
/// takes that one.
const STAND_IN: &str = r#"mkdir -p base ~/.config/containers
base=$(awk '$1 == "FROM" { print $2; exit }' "$REPOSITORY/node/Containerfile")
echo "registry = [{prefix = '${base%:*}', location = 'REGISTRY/rust', insecure = true}]" > ~/.config/containers/registries.conf
# The steps of a build then need neither the machine's cgroups nor its /dev/net/tun, which may be root's alone.
export BUILDAH_ISOLATION=chroot
cp "$ZK_PROGRAMS"/{zookeeper-node,zookeeper-operator,zke} base
podman import --quiet BASE localhost/debian
printf '%s\n' 'FROM localhost/debian' 'COPY . /programs/' 'ENV ZK_PROGRAMS=/programs' | podman build --quiet --tag stand-in --file - base
podman push --quiet --tls-verify=false stand-in "REGISTRY/rust:${base#*:}"
unset ZK_PROGRAMS"#;

/// Programs that fail hide all that the other way needs.
const WITHOUT_COMPILERS: &str = r#"mkdir hidden
for program in cargo rustc cc make python3 skopeo; do ln -s /bin/false hidden/$program; done
PATH=$PWD/hidden:$PATH"#;
