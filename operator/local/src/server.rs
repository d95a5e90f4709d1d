//! Finds this program, the server's, and `zke`.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use rustix::fs::{Access, access};

/// This program's file, as of the first call. Once a build or an upgrade has replaced the file,
/// Linux reports a path that does not exist.
pub(crate) fn own() -> std::io::Result<&'static Path> {
    static FIRST: OnceLock<PathBuf> = OnceLock::new();
    let path = std::env::current_exe()?;
    Ok(FIRST.get_or_init(|| path))
}

/// The places in which the server is looked for, in this order.
pub(crate) struct Places {
    /// This program's file, after all symbolic links. The server beside it is most likely of the
    /// same release.
    own: PathBuf,
    /// This program as it was called, which may be a symbolic link.
    called: PathBuf,
    /// The value of `PATH`.
    path: OsString,
}

impl Places {
    pub(crate) fn of_this_process() -> std::io::Result<Self> {
        Ok(Self {
            own: own()?.to_owned(),
            called: std::env::args_os().next().unwrap_or_default().into(),
            path: std::env::var_os("PATH").unwrap_or_default(),
        })
    }

    fn find(&self, name: &str) -> Option<PathBuf> {
        [&self.own, &self.called]
            .into_iter()
            .filter_map(|program| program.parent().map(Path::to_owned))
            .chain(std::env::split_paths(&self.path))
            // A call by the bare name, or an empty PATH, must not run a program from the current
            // folder.
            .filter(|folder| folder != OsStr::new(""))
            .find_map(|folder| runnable(&folder.join(name)))
    }

    /// Returns the first server that can be run, or says what to do.
    pub(crate) fn search(&self) -> Result<PathBuf, String> {
        self.find(NAME)
            .ok_or_else(|| {
                format!(
                    "no server at {} or on PATH: copy {NAME} there from the release archive, \
                     install it from a clone (cargo install --locked --path node), or name it with --node-binary",
                    self.own.with_file_name(NAME).display()
                )
            })
    }
}

/// Finds `zke` by the variable `ZKE`, or else like the server.
pub(crate) fn zke() -> Result<PathBuf, String> {
    if let Some(path) = std::env::var_os("ZKE") {
        return runnable(path.as_ref())
            .ok_or_else(|| format!("ZKE names {}, which is no executable file", path.display()));
    }
    let places =
        Places::of_this_process().map_err(|error| format!("the path of this program: {error}"))?;
    places.find("zke").ok_or_else(|| {
        let fix = "copy it there from the release archive, build it in a clone (cargo build), install it (cargo install --locked --path zke), or set ZKE";
        format!("no zke at {} or on PATH: {fix}", places.own.with_file_name("zke").display())
    })
}

/// Checks the server that `--node-binary` names.
pub(crate) fn named(path: &Path) -> Result<PathBuf, String> {
    runnable(path).ok_or_else(|| {
        let fix = "--node-binary must name an executable file";
        format!("no server at {}: {fix}", path.display())
    })
}

/// The path of an executable file. It is absolute, because each member runs in its own folder.
fn runnable(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    (path.is_file() && access(&path, Access::EXEC_OK).is_ok()).then_some(path)
}

const NAME: &str = "zookeeper-node";

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    fn places(root: &Path) -> Places {
        Places {
            own: root.join("own/zookeeper-operator"),
            called: root.join("link/zookeeper-operator"),
            path: std::env::join_paths([root.join("first"), root.join("second")]).unwrap(),
        }
    }

    fn server(root: &Path, folder: &str, mode: u32) -> PathBuf {
        let file = root.join(folder).join(NAME);
        fs::create_dir(root.join(folder)).unwrap();
        fs::write(&file, "").unwrap();
        fs::set_permissions(&file, Permissions::from_mode(mode)).unwrap();
        file
    }

    #[test]
    fn beside_the_program_comes_first_then_beside_its_link_then_path() {
        let root = tempfile::tempdir().unwrap();
        for folder in ["second", "first", "link", "own"] {
            let better = server(root.path(), folder, 0o755);
            assert_eq!(places(root.path()).search(), Ok(better));
        }
    }

    #[test]
    fn folders_and_files_that_cannot_be_run_are_no_servers() {
        let root = tempfile::tempdir().unwrap();
        let plain = server(root.path(), "own", 0o644);
        fs::create_dir_all(root.path().join("first").join(NAME)).unwrap();
        let good = server(root.path(), "second", 0o755);
        assert!(named(&plain).unwrap_err().contains("an executable file"));
        assert_eq!(named(&good), Ok(good.clone()));
        assert_eq!(places(root.path()).search(), Ok(good));
    }

    #[test]
    fn without_a_server_the_error_names_the_places_and_the_fixes() {
        let root = tempfile::tempdir().unwrap();
        let said = places(root.path()).search().unwrap_err();
        for words in [
            "own/zookeeper-node or on PATH",
            "cargo install",
            "--node-binary",
        ] {
            assert!(said.contains(words), "{said}");
        }
    }
}
