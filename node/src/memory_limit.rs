//! The memory that this process may use: the limit of its control group, or else all of the
//! machine.

use std::io::{self, ErrorKind};
use std::path::Path;

use crate::storage::files::FileSystem;

/// The limit in bytes. It changes when a container is resized. This blocks.
pub(crate) fn of_system(files: &dyn FileSystem) -> io::Result<usize> {
    // Without this file, only the top is looked at.
    let groups = read(files, Path::new("/proc/self/cgroup"))?;
    let limit = of_groups(files, Path::new("/sys/fs/cgroup"), &groups)?;
    Ok(saturated(limit.unwrap_or(u64::MAX).min(of_machine())))
}

/// The buffers of sockets that count against the limit. Only version 2 of control groups charges
/// them. This blocks.
pub(crate) fn in_sockets(files: &dyn FileSystem) -> io::Result<usize> {
    let groups = read(files, Path::new("/proc/self/cgroup"))?;
    // A container may see its own group at the top, whatever the path says. The machine's top has
    // no `memory.max`.
    for group in [own_group(&groups, ""), Path::new("")] {
        let dir = Path::new("/sys/fs/cgroup").join(group);
        if !read(files, &dir.join("memory.max"))?.is_empty() {
            let stat = read(files, &dir.join("memory.stat"))?;
            let bytes = stat
                .lines()
                .find_map(|it| it.strip_prefix("sock ")?.parse().ok());
            return Ok(bytes.unwrap_or(0));
        }
    }
    Ok(0)
}

/// True if no control group limits this much memory, so that it is all of the machine's.
pub(crate) fn is_of_machine(bytes: usize) -> bool {
    bytes == saturated(of_machine())
}

/// The limit to begin with. If the system's cannot be read, the next attempt corrects it.
pub(crate) fn at_start(files: &dyn FileSystem, configured: Option<usize>) -> usize {
    configured
        .or_else(|| of_system(files).ok())
        .unwrap_or_else(|| saturated(of_machine()))
}

#[cfg(target_os = "linux")]
fn of_machine() -> u64 {
    let system = rustix::system::sysinfo();
    // The width of these numbers depends on the machine.
    system.totalram as u64 * u64::from(system.mem_unit)
}

/// Assumes the memory of a small laptop.
#[cfg(not(target_os = "linux"))]
fn of_machine() -> u64 {
    8 << 30
}

/// The lowest limit of a process's control group and of those above it, in either version. `groups`
/// has lines of the form `ID:CONTROLLERS:PATH`. A container may see its own group at the top,
/// whatever the path says.
fn of_groups(files: &dyn FileSystem, mount: &Path, groups: &str) -> io::Result<Option<u64>> {
    let mut limits = Vec::new();
    for (controller, file) in [
        ("", "memory.max"),
        // Beyond it the kernel throttles the process, which is as bad for a server as its end.
        ("", "memory.high"),
        ("memory", "memory.limit_in_bytes"),
    ] {
        for group in own_group(groups, controller).ancestors() {
            let text = read(files, &mount.join(controller).join(group).join(file))?;
            limits.extend(text.trim().parse::<u64>());
        }
    }
    Ok(limits.into_iter().min())
}

fn own_group<'a>(groups: &'a str, controller: &str) -> &'a Path {
    let own = groups.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(":/")?;
        let is_it = controllers.split(',').any(|it| it == controller);
        is_it.then_some(path)
    });
    Path::new(own.unwrap_or_default())
}

/// A short file of the kernel; empty if this process has none. Other errors, such as too many open
/// files, must not lift a limit.
fn read(files: &dyn FileSystem, path: &Path) -> io::Result<String> {
    let mut bytes = [0; 16 * 1024];
    let read = files
        .open_read(path)
        .and_then(|it| it.read_at(&mut bytes, 0));
    match read.map_err(|error| (error.kind(), error)) {
        Ok(len) => Ok(String::from_utf8_lossy(&bytes[..len]).into_owned()),
        Err((ErrorKind::NotFound | ErrorKind::PermissionDenied, _)) => Ok(String::new()),
        Err((_, error)) => Err(error),
    }
}

fn saturated(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::storage::files::RealFiles;

    #[test]
    fn the_lowest_limit_on_the_way_to_the_own_control_group_counts() {
        for (start, top, file, none) in [
            ("0::", "", "memory.max", "max"),
            ("0::", "", "memory.high", "max"),
            (
                "4:memory:",
                "memory",
                "memory.limit_in_bytes",
                "9223372036854771712",
            ),
        ] {
            let mount = tempfile::tempdir().unwrap();
            let limit = |path: &str| {
                let groups = format!("1:cpu:/a/low\n{start}{path}\n");
                of_groups(&RealFiles, mount.path(), &groups).unwrap()
            };
            assert_eq!(limit("/a"), None);
            for (group, text) in [
                ("", "900"),
                ("a", "500"),
                ("a/low", "100"),
                ("a/free", none),
            ] {
                let dir = mount.path().join(top).join(group);
                fs::create_dir_all(&dir).unwrap();
                fs::write(dir.join(file), format!("{text}\n")).unwrap();
            }
            let found = ["/a/low", "/a/free", "/", "/docker/unseen"].map(limit);
            assert_eq!(found, [100, 500, 900, 900].map(Some));
        }
    }
}
