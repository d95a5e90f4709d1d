//! The source that the flags name. It is opened when a command first needs it, and the shell keeps
//! it from line to line.

use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use node_backup::{Point, Source, tree_at};
use node_client::{Client, ErrorCode, Pending, State};
use node_core::replica::{Replica, path};

use crate::ensemble::{Kube, Reach, reach};
use crate::output::{self, Exit, Output, Progress};
use crate::servers::{Login, Servers};
use crate::view::{Root, View};

/// The flags that name a source.
#[derive(Default, clap::Args)]
#[command(next_help_heading = "Source")]
pub(crate) struct Place {
    /// Servers (HOST:PORT,HOST:PORT/CHROOT), a data directory, a snapshot, or a backup's URL or
    /// folder [default: ZKE_SOURCE]
    #[arg(short, long, global = true)]
    pub(crate) source: Option<String>,
    /// The dataLogDir of a data directory, if it has one
    #[arg(long, global = true, value_name = "DIR")]
    log_dir: Option<PathBuf>,
    /// An ensemble on Kubernetes, or a folder of `zookeeper-operator local`, such as demo.zke or
    /// ./state
    #[arg(short, long, global = true, value_name = "NAME|FOLDER")]
    pub(crate) ensemble: Option<String>,
    #[command(flatten)]
    pub(crate) kube: Kube,
}

/// The surroundings of a command.
pub(crate) struct Context {
    pub(crate) place: Place,
    pub(crate) login: Login,
    /// `None` for the present.
    pub(crate) point: Option<Point>,
    pub(crate) output: Output,
    /// The shell's current node; `None` outside of the shell.
    pub(crate) current: Option<String>,
    /// The chroot, once the source is open.
    pub(crate) root: Root,
    /// In a script: the syncs that have travelled with the line's first request.
    pub(crate) syncs: Option<Vec<Pending<()>>>,
    opened: Option<Opened>,
    /// Keeps the forwarded ports open.
    pub(crate) reach: Option<Reach>,
    session: Option<Client>,
    last_read: Option<(Point, Rc<Replica>)>,
}

#[derive(Clone)]
enum Opened {
    Servers(Box<Servers>),
    Files(Source),
}

impl Context {
    pub(crate) fn new(place: Place, login: Login, point: Option<Point>, output: Output) -> Self {
        Self {
            place,
            login,
            point,
            output,
            current: None,
            root: Root::default(),
            syncs: None,
            opened: None,
            reach: None,
            session: None,
            last_read: None,
        }
    }

    /// A second source with the same login. Files get the same chroot, too.
    pub(crate) fn other(&self, source: String, log_dir: Option<PathBuf>) -> Self {
        let place = Place {
            source: Some(source),
            log_dir,
            ..Place::default()
        };
        Self {
            root: self.root.clone(),
            ..Self::new(place, self.login.clone(), None, self.output)
        }
    }

    /// Another ensemble of the same cluster, as its superuser.
    pub(crate) fn other_ensemble(&self, name: String) -> Self {
        let place = Place {
            ensemble: Some(name),
            kube: self.place.kube.clone(),
            ..Place::default()
        };
        Self::new(place, self.login.only_super(), None, self.output)
    }

    /// Makes a path absolute, and resolves `.` and `..`.
    pub(crate) fn path(&self, given: &str) -> Result<String> {
        // An unset variable in a script must not mean the root.
        ensure!(!given.is_empty(), Exit::Usage.because("the path is empty"));
        let mut full = self
            .current
            .clone()
            .filter(|_| !given.starts_with('/'))
            .unwrap_or_else(|| "/".into());
        for name in given.split('/') {
            match name {
                "" | "." => {}
                ".." => full = path::parent(&full).to_owned(),
                name => full = path::join(&full, name),
            }
        }
        ensure!(
            path::validate(&full).is_ok(),
            Exit::Usage.because(format!(
                "{given:?} has a character that ZooKeeper forbids in paths"
            ))
        );
        Ok(full)
    }

    /// The tree at the chosen point.
    pub(crate) async fn view(&mut self) -> Result<View> {
        self.view_at(self.point).await
    }

    pub(crate) async fn view_at(&mut self, point: Option<Point>) -> Result<View> {
        Ok(match self.whole_view(point).await? {
            View::Live(client) => View::Live(client.chroot(&self.root.enter("/"))?),
            View::Stored(replica, _) => View::Stored(replica, self.root.clone()),
        })
    }

    /// The tree without the chroot.
    pub(crate) async fn whole_view(&mut self, point: Option<Point>) -> Result<View> {
        if point.is_none() && self.is_live().await? {
            let client = self.session().await?;
            match &mut self.syncs {
                Some(syncs) => syncs.push(client.sync("/")),
                None => before_reading(client.sync("/")).await?,
            }
            return Ok(View::Live(client));
        }
        let replica = self.replica(point.unwrap_or(Point::Latest)).await?;
        Ok(View::Stored(replica, Root::default()))
    }

    /// The whole tree in memory. The last one is kept, unless it is the present of running servers.
    pub(crate) async fn replica(&mut self, point: Point) -> Result<Rc<Replica>> {
        self.last_read.take_if(|(last, _)| *last != point);
        if let Some((_, replica)) = &self.last_read {
            return Ok(replica.clone());
        }
        let source = self.source().await?;
        let tree = tree_at(
            &source,
            point,
            &Progress::start("opening the source").steps(),
        )
        .await?;
        tree.warnings.iter().for_each(output::warn);
        if let Point::Time(time) = point {
            output::note(format!(
                "at {time:.0} the last transaction was {}",
                tree.replica.last_zxid()
            ));
        }
        let replica = Rc::new(tree.replica);
        if point != Point::Latest || !self.is_live().await? {
            self.last_read = Some((point, replica.clone()));
        }
        Ok(replica)
    }

    /// The snapshots and the log, whatever the chroot is.
    pub(crate) async fn source(&mut self) -> Result<Source> {
        match self.open().await? {
            Opened::Files(source) => Ok(source),
            Opened::Servers(_) => Ok(Source::Ensemble(self.synced().await?.into())),
        }
    }

    /// A session for a command that works only in the present.
    pub(crate) async fn client(&mut self) -> Result<Client> {
        self.refuse_point()?;
        let client = self.session().await?;
        match &mut self.syncs {
            Some(syncs) => syncs.push(client.sync("/")),
            None => client.sync("/").await?,
        }
        Ok(client.chroot(&self.root.enter("/"))?)
    }

    /// Fails if the last line of a script may have read old data.
    pub(crate) async fn check_syncs(&mut self) -> Result<()> {
        for sync in self.syncs.iter_mut().flat_map(std::mem::take) {
            before_reading(sync).await?;
        }
        Ok(())
    }

    /// The session without the chroot, once its server has all that was acknowledged.
    pub(crate) async fn synced(&mut self) -> Result<Client> {
        let client = self.session().await?;
        client.sync("/").await?;
        Ok(client)
    }

    pub(crate) async fn servers(&mut self) -> Result<Servers> {
        match self.open().await? {
            Opened::Servers(servers) => Ok(*servers),
            Opened::Files(_) => bail!(Exit::Usage.because("this command needs running servers; a data directory or backup is only read. Give -s HOST:PORT or -e ENSEMBLE")),
        }
    }

    pub(crate) fn refuse_point(&self) -> Result<()> {
        ensure!(
            self.point.is_none(),
            Exit::Usage
                .because("this command does not work in the past: leave out --at and --before")
        );
        Ok(())
    }

    /// Says whose clients the members do not know.
    pub(crate) fn note_sites(&self) {
        for site in self.reach.iter().flat_map(|it| &it.sites) {
            output::note(format!(
                "the clients of site {site} are not shown; ask there"
            ));
        }
    }

    pub(crate) fn refuse_chroot(&self) -> Result<()> {
        ensure!(
            self.root == Root::default(),
            Exit::Usage.because("this takes the whole tree: leave out the chroot")
        );
        Ok(())
    }

    pub(crate) async fn close(mut self) {
        if let Some(session) = self.session.take() {
            close(session).await;
        }
    }

    pub(crate) async fn is_live(&mut self) -> Result<bool> {
        Ok(matches!(self.open().await?, Opened::Servers(_)))
    }

    async fn session(&mut self) -> Result<Client> {
        if self
            .session
            .take_if(|it| matches!(it.state(), State::Ended(_)))
            .is_some()
        {
            output::warn(
                "the session has ended, and its ephemeral nodes go with it; opening a new one",
            );
            self.opened = None;
        }
        if let Some(session) = &self.session {
            return Ok(session.clone());
        }
        let session = self.servers().await?.session().await?;
        Ok(self.session.insert(session).clone())
    }

    async fn open(&mut self) -> Result<Opened> {
        let opened = match self.opened.take() {
            Some(opened) => opened,
            None => match self.place.ensemble.clone() {
                Some(name) => self.open_ensemble(&name).await?,
                None => self.open_source()?,
            },
        };
        let has_log = matches!(opened, Opened::Files(_));
        ensure!(
            has_log || self.place.log_dir.is_none(),
            Exit::Usage.because("--log-dir is only for a data directory")
        );
        Ok(self.opened.insert(opened).clone())
    }

    async fn open_ensemble(&mut self, name: &str) -> Result<Opened> {
        ensure!(
            self.place.source.is_none(),
            Exit::Usage.because("name either an ensemble or a --source")
        );
        let reach = self
            .reach
            .insert(reach(&self.place.kube, name, self.login.is_super).await?);
        Ok(Opened::Servers(Box::new(Servers {
            endpoints: reach.endpoints.clone(),
            login: self.login.clone(),
            super_password: reach.password.clone(),
        })))
    }

    /// Only a name with a port is a server, so that a mistyped folder is not looked up in the
    /// network.
    fn open_source(&mut self) -> Result<Opened> {
        let given = self
            .place
            .source
            .clone()
            .or_else(|| std::env::var("ZKE_SOURCE").ok());
        let Some(given) = given.filter(|it| !it.is_empty()) else {
            bail!(
                Exit::Usage
                    .because("name a source: -s HOST:PORT, -s DIRECTORY, -s BACKUP or -e ENSEMBLE")
            );
        };
        ensure!(
            self.place.source.is_some() || self.place.kube == Kube::default(),
            Exit::Usage.because(
                "the flags for Kubernetes do not apply to ZKE_SOURCE. Name the ensemble with -e"
            )
        );
        if given.contains("://") || given.starts_with(['/', '.']) || Path::new(&given).exists() {
            return Ok(Opened::Files(Source::open(
                &given,
                self.place.log_dir.as_deref(),
            )?));
        }
        let (hosts, root) = given.split_at(given.find('/').unwrap_or(given.len()));
        ensure!(
            hosts.contains(':'),
            Exit::Usage.because(format!(
                "there is no folder {given}. A server needs its port, like {hosts}:2181"
            ))
        );
        self.root = Root::new(root);
        Ok(Opened::Servers(Box::new(Servers::parse(
            hosts,
            self.login.clone(),
        )?)))
    }
}

/// Ends a session if its server answers. Otherwise it expires by itself.
pub(crate) async fn close(session: Client) {
    drop(tokio::time::timeout(Duration::from_secs(2), session.close()).await);
}

/// Waits for a sync. A read-only server refuses it, but can still be read.
async fn before_reading(sync: Pending<()>) -> Result<()> {
    match sync.await {
        Err(error) if error.code() == Some(ErrorCode::NOT_READ_ONLY) => {
            output::warn("the server has no quorum and is read-only, so its data may be old");
            Ok(())
        }
        synced => Ok(synced?),
    }
}
