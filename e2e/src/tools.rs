//! Provides the programs that the tests run: Apache ZooKeeper (from Maven), kazoo and Playwright
//! (from pip), Chromium, and our own binaries (from cargo).
//!
//! Missing programs are downloaded once into a cache folder. If that fails, the test fails; it is
//! never skipped.

use std::fs::{self, File};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use anyhow::{Context, Result, bail, ensure};

use crate::report::say;

/// The Apache release that our server is compared with.
pub const APACHE_VERSION: &str = "3.9.5";
/// The second judge.
pub const APACHE_NEWEST: &str = "3.10.0";
const PROFILE_DIRS: [&str; 4] = ["debug", "release", "images", "dist"];
const CURATOR_VERSION: &str = "5.9.0";
const KAZOO: &str = "kazoo==2.11.*";
const BROWSER: [&str; 2] = ["playwright==1.66.*", "axe-playwright-python==0.1.10"];
const DEPENDENCY_PLUGIN: &str =
    "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies";

/// Group, artifact and version of the jars that Apache's server needs at run time. All but the
/// first have the scope "provided" in its own pom.
const APACHE_JARS: [[&str; 3]; 5] = [
    ["org.apache.zookeeper", "zookeeper", APACHE_VERSION],
    ["org.slf4j", "slf4j-simple", "2.0.13"],
    ["io.dropwizard.metrics", "metrics-core", "4.1.12.1"],
    ["org.xerial.snappy", "snappy-java", "1.1.10.5"],
    ["commons-cli", "commons-cli", "1.5.0"],
];

/// From 3.10 on, Netty is optional. TLS for clients needs it.
const NETTY_JARS: [[&str; 3]; 2] = [
    ["io.netty", "netty-handler", "4.1.138.Final"],
    ["io.netty", "netty-transport-native-epoll", "4.1.138.Final"],
];

/// What the AdminServer of [`APACHE_VERSION`] needs. Without these jars, it silently stays off.
const ADMIN_SERVER_JARS: [[&str; 3]; 2] = [
    ["org.eclipse.jetty", "jetty-servlet", "9.4.58.v20250814"],
    ["com.fasterxml.jackson.core", "jackson-databind", "2.15.2"],
];

/// The Java class path of those.
pub fn admin_server_class_path() -> Result<String> {
    class_path("apache-admin-server", &ADMIN_SERVER_JARS)
}

/// The release for tests that name none: the one in `ZK_E2E_APACHE`, or else [`APACHE_VERSION`].
pub fn apache_version() -> &'static str {
    static CHOSEN: OnceLock<String> = OnceLock::new();
    CHOSEN.get_or_init(|| std::env::var("ZK_E2E_APACHE").unwrap_or_else(|_| APACHE_VERSION.into()))
}

/// The Java class path of Apache ZooKeeper. The first call downloads it with Maven.
pub fn apache_class_path() -> Result<&'static str> {
    static PATH: OnceLock<String> = OnceLock::new();
    once(&PATH, || apache_release(apache_version())).map(String::as_str)
}

/// The same for any release.
pub fn apache_release(version: &str) -> Result<String> {
    let mut jars = APACHE_JARS.to_vec();
    jars[0][2] = version;
    if version.starts_with("3.10.") {
        jars.extend(NETTY_JARS);
    }
    class_path(&format!("apache-zookeeper-{version}"), &jars)
}

/// The Java class path of Curator's recipes, with Apache's client.
pub fn curator_class_path() -> Result<String> {
    curator_with(apache_version())
}

/// The same with the client of any release.
pub fn curator_with(version: &str) -> Result<String> {
    let jar = ["org.apache.curator", "curator-recipes", CURATOR_VERSION];
    let own = class_path(
        &format!("curator-{}", CURATOR_VERSION.replace('.', "-")),
        &[jar],
    )?;
    Ok(format!("{}:{own}", apache_release(version)?))
}

/// The Java class path of these jars and their dependencies. `name` is their folder in the cache.
pub fn class_path(name: &str, jars: &[[&str; 3]]) -> Result<String> {
    let dir = cache_dir()?.join(name);
    provision(&dir, || {
        say(format!("downloading {name} with Maven"));
        fs::create_dir_all(&dir)?;
        fs::write(dir.join("pom.xml"), pom(jars))?;
        run(Command::new("mvn").current_dir(&dir).args([
            "-B",
            "-q",
            DEPENDENCY_PLUGIN,
            "-DincludeScope=runtime",
            "-DoutputDirectory=lib",
        ]))
    })?;
    Ok(format!("{}/*", dir.join("lib").display()))
}

/// A Python interpreter with kazoo, in its own virtual environment.
pub fn python() -> Result<&'static Path> {
    static PYTHON: OnceLock<PathBuf> = OnceLock::new();
    once(&PYTHON, || environment("python", &[KAZOO])).map(PathBuf::as_path)
}

/// A Python interpreter with Playwright and axe-core. They drive the `chromium` on the path, which
/// is installed if it is missing.
pub fn browser_python() -> Result<PathBuf> {
    need("chromium", "chromium")?;
    environment("browser", &BROWSER)
}

/// The interpreter of a virtual environment with these packages.
pub fn environment(name: &str, packages: &[&str]) -> Result<PathBuf> {
    environment_of(Path::new("python3"), name, packages)
}

/// The same, for packages that need another Python than the machine's.
pub fn environment_of(python: &Path, name: &str, packages: &[&str]) -> Result<PathBuf> {
    let dir = cache_dir()?.join(name);
    provision(&dir, || {
        run(Command::new(python)
            .args(["-m", "venv", "--clear"])
            .arg(&dir))?;
        say(format!("downloading {} with pip", packages.join(" and ")));
        run(Command::new(dir.join("bin/pip"))
            .args(["install", "--quiet"])
            .args(packages))
    })?;
    Ok(dir.join("bin/python"))
}

/// Our server's binary: the file in `ZOOKEEPER_NODE`, or else one that cargo builds.
pub fn node() -> Result<&'static Path> {
    static NODE: OnceLock<PathBuf> = OnceLock::new();
    once(&NODE, || own_binary("ZOOKEEPER_NODE", "zookeeper-node")).map(PathBuf::as_path)
}

/// The operator's binary: the file in `ZOOKEEPER_OPERATOR`, or else one that cargo builds.
pub fn operator() -> Result<&'static Path> {
    static OPERATOR: OnceLock<PathBuf> = OnceLock::new();
    once(&OPERATOR, || {
        own_binary("ZOOKEEPER_OPERATOR", "zookeeper-operator")
    })
    .map(PathBuf::as_path)
}

/// The command line's binary: the file in `ZKE`, or else one that cargo builds.
pub fn zke() -> Result<&'static Path> {
    static ZKE: OnceLock<PathBuf> = OnceLock::new();
    once(&ZKE, || own_binary("ZKE", "zke")).map(PathBuf::as_path)
}

/// Builds our server with a bug of `node/core/src/mutant.rs`. It has a target folder of its own, so
/// it replaces no other program.
pub fn mutant(name: &str) -> Result<PathBuf> {
    let target = target_dir()?.join("mutant");
    say(format!("building zookeeper-node with the mutant {name}"));
    run(cargo(&target)
        .env("BUILT_IN_MUTANT", name)
        .args(["build", "--locked", "-p", "node", "--bin", "zookeeper-node"])
        .args(["--features", "node-core/mutants"]))?;
    Ok(target.join("debug/zookeeper-node"))
}

/// Builds the program in `e2e/porcupine`, which records a history and checks it.
pub fn porcupine() -> Result<PathBuf> {
    let program = cache_dir()?.join("porcupine");
    let lock = File::create(program.with_extension("lock"))?;
    lock.lock()?;
    run(go("build")?.arg("-o").arg(&program))?;
    Ok(program)
}

/// Compiles a program of one file, once for each content of that file.
pub(crate) fn c_program(name: &str, source: &Path, library: &str) -> Result<PathBuf> {
    let content = BuildHasherDefault::<DefaultHasher>::new().hash_one(fs::read(source)?);
    let dir = cache_dir()?.join(format!("{name}-{content:x}"));
    let program = dir.join(name);
    provision(&dir, || {
        fs::create_dir_all(&dir)?;
        run(Command::new("cc")
            .args(["-std=gnu23", "-O2", "-Wall", "-Wextra", "-Werror", "-o"])
            .args([&program, source])
            .arg(library))
    })?;
    Ok(program)
}

/// Runs the unit tests in `e2e/porcupine`.
pub fn test_porcupine() -> Result<()> {
    run(&mut go("test")?)
}

/// A command of Go in `e2e/porcupine`. Its flags are those of `e2e/bed/root`, so both share the
/// compiled libraries.
fn go(command: &str) -> Result<Command> {
    let mut go = Command::new("go");
    go.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/porcupine"))
        .envs([("CGO_ENABLED", "0"), ("GOWORK", "off")])
        .args([command, "-trimpath", "-buildvcs=false"]);
    Ok(go)
}

/// Runs these parts of `e2e/clients` against our server.
pub fn genuine_clients(parts: &[&str]) -> Result<()> {
    let mut command = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/run"));
    command
        .env("ZOOKEEPER_NODE", node()?)
        .env("ZK_E2E_TOOLS", cache_dir()?);
    run(command.arg("--only-ours").args(parts))
}

/// A program from the table in `.ci/packages`, which fetches it if it is missing.
pub fn packaged(name: &str) -> Result<PathBuf> {
    let mut packages = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.ci/packages"));
    let output = packages.arg(name).stderr(Stdio::inherit()).output()?;
    ensure!(output.status.success(), "cannot fetch {name}; see above");
    Ok(Path::new(String::from_utf8(output.stdout)?.trim_end()).join(name))
}

/// Debian's Prometheus.
pub fn prometheus() -> Result<PathBuf> {
    packaged("prometheus")
}

/// Debian's Alertmanager. It reads two templates from a fixed place. If they are missing, putting
/// them there needs root.
pub fn alertmanager() -> Result<PathBuf> {
    const TEMPLATES: &str = "share/prometheus/alertmanager";
    let program = packaged("prometheus-alertmanager")?.canonicalize()?;
    let dir = program.with_file_name("..");
    let fixed = Path::new("/usr").join(TEMPLATES);
    for name in ["default.tmpl", "email.tmpl"] {
        if !fixed.join(name).is_file() {
            fs::create_dir_all(&fixed)
                .and_then(|()| fs::copy(dir.join(TEMPLATES).join(name), fixed.join(name)))
                .context(
                    "please install the Debian package prometheus-alertmanager: the tests need it",
                )?;
        }
    }
    Ok(program)
}

/// The folder for the servers' data and logs. It is in the target folder, on a disk and never in
/// memory, so that fsync has its real cost.
pub fn work_dir() -> Result<PathBuf> {
    let dir = target_dir()?.join("e2e");
    fs::create_dir_all(&dir)?;
    Ok(dir)
}

/// Checks that everything needed to inject faults is there: network namespaces, packet filters and
/// loop mounts. Needs root. Installs the Debian packages of missing programs.
pub fn fault_tools() -> Result<()> {
    ensure!(
        rustix::process::geteuid().is_root(),
        "injecting faults needs root, to create network namespaces and mounts"
    );
    for (program, package) in [
        ("ip", "iproute2"),
        ("tc", "iproute2"),
        ("nft", "nftables"),
        ("mkfs.ext4", "e2fsprogs"),
        ("nsenter", "util-linux"),
        ("fsfreeze", "util-linux"),
        ("mount", "mount"),
    ] {
        need(program, package)?;
    }
    Ok(())
}

fn own_binary(variable: &str, name: &str) -> Result<PathBuf> {
    if let Some(path) = std::env::var_os(variable) {
        let path = PathBuf::from(path);
        ensure!(
            path.is_file(),
            "{variable} is set to {}, which is not a file",
            path.display()
        );
        return Ok(path);
    }
    build()?;
    Ok(profile_dir()?.join(name))
}

/// Builds our programs with the profile of the running one, once per process.
/// So a benchmark with `--profile dist` measures what ships.
fn build() -> Result<()> {
    static BUILT: OnceLock<()> = OnceLock::new();
    once(&BUILT, || {
        let mut cargo = cargo(&target_dir()?);
        cargo.args(["build", "--bins"]);
        if let Some(profile) = profile_dir()?.file_name().filter(|name| *name != "debug") {
            cargo.arg("--profile").arg(profile);
        }
        say("building zookeeper-node, zookeeper-operator and zke");
        run(&mut cargo)
    })?;
    Ok(())
}

/// Cargo in the repository, with this target folder.
fn cargo(target: &Path) -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
        .env("CARGO_TARGET_DIR", target);
    // Remove the variables that cargo sets for a test. With them, some build scripts would run
    // again, and everything that depends on them would be rebuilt.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(&name);
        }
    }
    cargo
}

/// Cargo's target folder, which contains the running program.
fn target_dir() -> Result<PathBuf> {
    let mut dir = profile_dir()?;
    dir.pop();
    Ok(dir)
}

/// The folder of the profile with which the running program is built.
fn profile_dir() -> Result<PathBuf> {
    let program = std::env::current_exe()?;
    let is_profile = |dir: &&Path| PROFILE_DIRS.iter().any(|name| dir.ends_with(name));
    let dir = program.ancestors().find(is_profile).map(Path::to_path_buf);
    dir.with_context(|| format!("{} is not in a target folder of cargo", program.display()))
}

fn cache_dir() -> Result<PathBuf> {
    let dir = match std::env::var_os("ZK_E2E_TOOLS") {
        Some(dir) => PathBuf::from(dir),
        None => target_dir()?.join("tools"),
    };
    fs::create_dir_all(&dir)?;
    Ok(dir)
}

/// Runs `fill` unless an earlier call has completed it. A lock prevents two processes from filling
/// the same folder at once.
fn provision(dir: &Path, fill: impl FnOnce() -> Result<()>) -> Result<()> {
    let lock = File::create(dir.with_extension("lock"))?;
    lock.lock()?;
    let done = dir.join("complete");
    if done.is_file() {
        return Ok(());
    }
    fill().with_context(|| format!("cannot fill {}", dir.display()))?;
    fs::write(done, "")?;
    Ok(())
}

fn pom(jars: &[[&str; 3]]) -> String {
    let dependency = |[group, artifact, version]: &[&str; 3]| {
        format!(
            "<dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId>\
             <version>{version}</version></dependency>\n"
        )
    };
    format!(
        "<project xmlns=\"http://maven.apache.org/POM/4.0.0\">\n<modelVersion>4.0.0</modelVersion>\n\
         <groupId>e2e</groupId><artifactId>apache-zookeeper-run</artifactId><version>1</version>\n\
         <dependencies>\n{}</dependencies>\n</project>\n",
        jars.iter().map(dependency).collect::<String>()
    )
}

/// Makes sure that `program` is installed. If it is missing, installs the Debian package, which
/// needs root.
pub fn need(program: &str, package: &str) -> Result<()> {
    if on_path(program) {
        return Ok(());
    }
    install(package)?;
    ensure!(
        on_path(program),
        "{program} is missing although the package {package} was installed"
    );
    Ok(())
}

/// The same for a file that is no program.
pub(crate) fn need_file(path: &str, package: &str) -> Result<()> {
    match Path::new(path).exists() {
        true => Ok(()),
        false => install(package),
    }
}

fn on_path(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|dir| dir.join(program).is_file())
}

fn install(package: &str) -> Result<()> {
    if !rustix::process::geteuid().is_root() || !on_path("apt-get") {
        bail!("please install the Debian package {package}, or its equivalent: the tests need it");
    }
    say(format!("installing {package}"));
    // A second apt-get fails instead of waiting. `e2e/cluster/build` takes the same lock.
    let lock = File::open("/var/lib/apt")?;
    lock.lock()?;
    let apt = |args: &[&str]| {
        run(Command::new("apt-get")
            .env("DEBIAN_FRONTEND", "noninteractive")
            .args(args))
    };
    apt(&["update", "-q"])?;
    apt(&["install", "-q", "-y", "--no-install-recommends", package])
}

/// Runs a command. If it fails, the error contains its output.
pub fn run(command: &mut Command) -> Result<()> {
    let output = command
        .output()
        .with_context(|| format!("cannot run {command:?}"))?;
    if !output.status.success() {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        bail!(
            "{command:?} failed ({}):\n{}{}",
            output.status,
            text(&output.stdout),
            text(&output.stderr)
        );
    }
    Ok(())
}

/// Like `OnceLock::get_or_init`, but `make` may fail. Two threads may run `make` at the same time;
/// `provision` and cargo can cope with that.
fn once<T>(cell: &'static OnceLock<T>, make: impl FnOnce() -> Result<T>) -> Result<&'static T> {
    if let Some(value) = cell.get() {
        return Ok(value);
    }
    let value = make()?;
    Ok(cell.get_or_init(|| value))
}
