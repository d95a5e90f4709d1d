//! The record of what each release offers: commands, flags, keys, fields, chart values, alerts,
//! routes and metrics.
//!
//! Each program has a folder here, with a file for each release that lists what the release has
//! added. A test fails when a line is no longer true. `UPDATE_EXPECT=1` adds what is new to the
//! file of the current version, and never removes a line.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::{fs, io};

/// Panics if a program differs from its record. It offers its commands and flags, the routes in its
/// `sources`, and `more`.
pub fn check(program: &Path, sources: &[impl AsRef<Path>], more: Vec<String>) -> io::Result<()> {
    let mut offered = BTreeSet::from_iter(more);
    add_commands(program, &[], &mut offered)?;
    for folder in sources {
        add_routes(folder.as_ref(), &mut offered)?;
    }
    let folder =
        Path::new(env!("CARGO_MANIFEST_DIR")).join(program.file_name().unwrap_or_default());
    let current = folder.join(concat!(env!("CARGO_PKG_VERSION"), ".txt"));
    let (mut new, mut gone, mut own) = (offered.clone(), Vec::new(), BTreeSet::new());
    for entry in fs::read_dir(&folder)? {
        let file = entry?.path();
        for line in fs::read_to_string(&file)?.lines() {
            new.remove(line);
            if !offered.contains(line) {
                gone.push(format!("{}: {line}", file.display()));
            }
            if file == current {
                own.insert(line.to_owned());
            }
        }
    }
    assert!(
        gone.is_empty(),
        "users rely on what a release has offered; bring it back: {gone:#?}"
    );
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        return fs::write(
            current,
            own.union(&new)
                .flat_map(|line| [line.as_str(), "\n"])
                .collect::<String>(),
        );
    }
    assert!(
        new.is_empty(),
        "run this test with UPDATE_EXPECT=1 to record what is new: {new:#?}"
    );
    Ok(())
}

/// Reads the help text of a command, and those of its subcommands.
fn add_commands(
    program: &Path,
    command: &[&str],
    offered: &mut BTreeSet<String>,
) -> io::Result<()> {
    let output = Command::new(program).args(command).arg("-h").output()?;
    let mut section = "";
    let help = String::from_utf8_lossy(&output.stdout);
    for line in help.lines() {
        let words = line.split([' ', ',']).filter(|word| !word.is_empty());
        if !line.starts_with(' ') {
            section = line;
        } else if section == "Commands:" {
            for name in words.take(1).filter(|name| *name != "help") {
                let longer = [command, &[name]].concat();
                offered.insert(format!("command {}", longer.join(" ")));
                add_commands(program, &longer, offered)?;
            }
        } else {
            let flags = words.take_while(|word| word.starts_with('-'));
            offered.extend(flags.map(|flag| [&["flag"], command, &[flag]].concat().join(" ")));
        }
    }
    Ok(())
}

/// A router cannot list its routes, so they are read from the sources.
fn add_routes(path: &Path, offered: &mut BTreeSet<String>) -> io::Result<()> {
    if path.is_dir() {
        return fs::read_dir(path)?.try_for_each(|entry| add_routes(&entry?.path(), offered));
    }
    let text = fs::read_to_string(path)?;
    let calls = text.split(".route(").skip(1);
    let routes = calls.filter_map(|call| call.trim_start().strip_prefix('"')?.split('"').next());
    offered.extend(routes.map(|route| format!("route {route}")));
    Ok(())
}
