//! The ensemble of a configuration: the server list, wherever it is, and this server's place in it
//! (`myid`).

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use node_core::zxid::{ServerId, Zxid};
use zoo::server_list::{HostPort, Role};

use super::home::written_id;
use super::properties::Entry;
use super::values::Values;
use super::{ConfigError, Membership, Problem, dynamic, encoding, members, rule, standby};

/// The content of the server list and of `myid`.
pub(super) struct Ensemble {
    pub(super) my_id: ServerId,
    pub(super) role: Role,
    pub(super) membership: Membership,
    pub(super) proposed: Option<String>,
}

/// Meaning of the server list.
pub(super) enum Mode {
    /// There is no list, or one that does not make an ensemble. Holds the addresses for clients
    /// that its line gives.
    Standalone([Option<HostPort>; 2]),
    /// An ensemble.
    Ensemble(Ensemble),
    /// The list is wrong, and the problems say how.
    Wrong,
}

impl Ensemble {
    /// The addresses for clients in this server's own line: without TLS, and with it.
    pub(super) fn clients(&self) -> [Option<HostPort>; 2] {
        let own = self.membership.server(self.my_id);
        own.map(|own| [own.client.clone(), own.secure_client.clone()])
            .unwrap_or_default()
    }
}

/// Reads the server list and `myid`.
pub(super) fn read(
    path: &Path,
    listed: Vec<Entry>,
    values: &mut Values,
    data_dir: &Path,
    reconfig: bool,
) -> Result<Mode, ConfigError> {
    let dynamic_file = values.text("dynamicConfigFile").map(PathBuf::from);
    let (list_path, entries) = match &dynamic_file {
        None => (path.to_owned(), listed),
        Some(file) => {
            if let Some(entry) = listed.first() {
                let text = format!(
                    "{} must be in {}, because dynamicConfigFile names it; server, group and weight lines cannot be in both files",
                    entry.key,
                    file.display()
                );
                values.problem(Some(entry.line), text);
            }
            (file.clone(), read_dynamic(path, values, file)?)
        }
    };
    let (mut membership, problems, warnings) = members::parse(&list_path, &entries);
    membership.version = dynamic_file
        .as_deref()
        .map_or(Zxid::ZERO, dynamic::version_of);
    let list_is_sound = problems.is_empty();
    values.extend(problems);
    values.warnings.extend(warnings);
    let standalone = is_standalone(&list_path, &membership, values, list_is_sound);
    let peer_type = values.word("peerType");
    if !list_is_sound {
        return Ok(Mode::Wrong);
    }
    if standalone {
        // This reports its keys, which need an ensemble.
        standby::read(values, None);
        let clients = lone_clients(values, &membership, data_dir);
        return Ok(Mode::Standalone(clients));
    }
    let Some(my_id) = read_my_id(data_dir, &membership, &list_path, values) else {
        return Ok(Mode::Wrong);
    };
    let role = membership
        .server(my_id)
        .map_or(Role::Participant, |server| server.role);
    if let Some(line) = values.line("peerType")
        && peer_type.is_some_and(|written| written != role.to_string())
    {
        let text = format!(
            "peerType={} contradicts the server list, in which server.{my_id} is {}; the list counts",
            peer_type.unwrap_or_default(),
            with_article(role)
        );
        values.warn(Some(line), text);
    }
    let proposed = if reconfig {
        dynamic::read_next(path)?
    } else {
        None
    };
    Ok(Mode::Ensemble(Ensemble {
        my_id,
        role,
        membership,
        proposed,
    }))
}

/// Reads the dynamic file. If its name is doubtful, an error says why.
fn read_dynamic(zoo_cfg: &Path, values: &Values, file: &Path) -> Result<Vec<Entry>, ConfigError> {
    let hint = rule::hint(&file.to_string_lossy());
    dynamic::read_list(file).map_err(|error| match error {
        ConfigError::Io { .. } if !hint.is_empty() => {
            let line = values.line("dynamicConfigFile");
            ConfigError::Problems(vec![Problem::at(zoo_cfg, line, format!("{error}{hint}"))])
        }
        error => error,
    })
}

/// The addresses for clients in the only line of a list. Beside `clientPort`, the line can only add
/// the host to that port, and only if `myid` names it.
fn lone_clients(values: &Values, list: &Membership, data_dir: &Path) -> [Option<HostPort>; 2] {
    let Some(only) = list.servers.first() else {
        return [None, None];
    };
    let port = values.number("clientPort");
    if port.or(values.number("secureClientPort")).is_none() {
        return [only.client.clone(), only.secure_client.clone()];
    }
    let counts = |client: &HostPort| {
        port == Some(client.port.into())
            && values.line("clientPortAddress").is_none()
            && written_id(data_dir) == Some(only.id.0)
    };
    [only.client.clone().filter(counts), None]
}

fn with_article(role: Role) -> &'static str {
    match role {
        Role::Participant => "a participant",
        Role::Observer => "an observer",
    }
}

/// True if the list means a standalone server. Adds a problem if the list makes no sense.
fn is_standalone(path: &Path, membership: &Membership, values: &mut Values, sound: bool) -> bool {
    let standalone_enabled = values.flag("standaloneEnabled");
    let observers = membership
        .servers
        .iter()
        .filter(|server| server.role == Role::Observer)
        .count();
    let voters = membership.servers.len() - observers;
    // A site knows no server but itself.
    if observers > 0 && values.text(zoo::site::SITE_DIR).is_some() {
        return false;
    }
    let mut problem = |text: &str| {
        if sound {
            values.problems.push(Problem::at(path, None, text));
        }
    };
    match voters {
        0 if observers > 0 => {
            problem("every server in the list is an observer; an ensemble needs servers that vote");
        }
        0 if !standalone_enabled => {
            problem(
                "standaloneEnabled=false needs a server list with at least one voter, like server.1=HOST:2888:3888",
            );
        }
        1 if standalone_enabled && observers > 0 => {
            problem(
                "observers need at least two servers that vote, or standaloneEnabled=false with one",
            );
        }
        0 => return true,
        1 if standalone_enabled => {
            let text = "a list of one server means a standalone server, which opens no ports for other servers; set standaloneEnabled=false for an ensemble of one";
            values.warn(None, text);
            return true;
        }
        2 => values.warn(
            None,
            "an ensemble of two voters does not survive the loss of either; use three",
        ),
        n if n % 2 == 0 && membership.hierarchy.is_empty() => {
            let text = format!(
                "an ensemble of {n} voters survives no more failures than one of {}",
                n - 1
            );
            values.warn(None, text);
        }
        _ => {}
    }
    false
}

/// Reads `dataDir/myid`.
fn read_my_id(
    data_dir: &Path,
    membership: &Membership,
    list: &Path,
    values: &mut Values,
) -> Option<ServerId> {
    if data_dir.as_os_str().is_empty() {
        return None;
    }
    let path = data_dir.join("myid");
    let mut problem = |text: String| {
        values.problems.push(Problem::at(&path, None, text));
        None
    };
    let ids: Vec<String> = membership
        .servers
        .iter()
        .map(|server| server.id.to_string())
        .collect();
    let ids = ids.join(", ");
    let written = match fs::read(&path) {
        Ok(bytes) => encoding::first_line(&bytes),
        Err(e) if e.kind() == ErrorKind::NotFound => {
            return problem(format!(
                "the file is missing; it must hold this server's number in the server list ({ids}): echo N > {}",
                path.display()
            ));
        }
        Err(e) => return problem(format!("the file cannot be read: {e}")),
    };
    let Ok(id) = written.parse::<i64>() else {
        let written: String = written.chars().take(40).collect();
        return problem(format!(
            "it holds {written:?}, but it must hold this server's number in the server list ({ids})"
        ));
    };
    if membership.server(ServerId(id)).is_none() {
        return problem(format!(
            "it says that this is server {id}, but {} has no server.{id}; it has {ids}",
            list.display()
        ));
    }
    Some(ServerId(id))
}
