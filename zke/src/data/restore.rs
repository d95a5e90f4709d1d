//! `restore`: reads the wanted tree and the present one, shows the difference, and writes it into
//! the running ensemble.

use std::path::PathBuf;
use std::rc::Rc;

use anyhow::{Result, bail, ensure};
use futures::StreamExt;
use node_backup::in_place::{self, Plan, Preview, Scope};
use node_backup::{Point, Source};
use node_client::{CreateMode, CreateOptions, Request, op};
use node_core::replica::confinement::lost_grants;
use node_core::replica::tree::{DataTree, Floors, Owner};
use node_core::replica::{Replica, path};
use serde_json::json;

use super::changes::{preview, send};
use crate::context::{self, Context};
use crate::output::{self, Exit, Progress, count};
use crate::servers::Servers;
use crate::view::is_within;

#[derive(clap::Args)]
pub(crate) struct Restore {
    /// The top of the subtree. Restoring / ends all sessions
    path: String,
    /// Read the old tree from this backup, data directory or ensemble [default: the ensemble's own
    /// log]
    #[arg(long, value_name = "SOURCE")]
    from: Option<String>,
    /// Its dataLogDir
    #[arg(long, value_name = "DIR", requires = "from")]
    from_log_dir: Option<PathBuf>,
    /// Delete the nodes that were created since
    #[arg(long)]
    prune: bool,
    /// List all changes, and make none
    #[arg(long)]
    dry_run: bool,
}

impl Restore {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        ensure!(cx.point.is_some() || self.from.is_some(), Exit::Usage.because("say what to go back to: --before ZXID, --at POINT or --from SOURCE. `history` shows the zxids"));
        let (path, servers) = (cx.path(&self.path)?, cx.servers().await?);
        let (root, mut floors) = (cx.root.enter(&path), Floors::default());
        let wanted = self.wanted(cx, &root, &mut floors).await?;
        let present = cx.replica(Point::Latest).await?;
        note_floors(&mut floors, &cx.source().await?, &wanted, &root).await?;
        let scope = Scope {
            root: &root,
            prune: self.prune,
            floors: &floors,
        };
        let progress = Progress::start("comparing the trees");
        let grants = grants_for(wanted.tree(), present.tree(), &scope)?;
        let plan = Plan::new(wanted.tree(), present.tree(), scope)?;
        let mut all = plan.preview();
        all.create
            .extend(grants.iter().map(|(path, _)| path.clone()));
        all.create.sort_unstable();
        let doomed = block_short_lived(&mut all, wanted.tree(), present.tree(), &root);
        drop(progress);
        let (from, undo) = (
            wanted.last_zxid().to_string(),
            present.last_zxid().to_string(),
        );
        let result = json!({
            "path": root, "from": from, "undoAt": undo, "create": all.create, "change": all.change, "delete": all.delete,
            "leftOut": all.left_out, "blocked": all.blocked, "endsSessions": all.ends_sessions, "done": !self.dry_run && doomed.is_empty(),
        });
        let summary = self.show(cx, &all)?;
        if self.dry_run {
            return cx.output.result(&result, summary);
        }
        // A restore of `/` that broke off may have sessions left to end.
        if all.steps == 0 && grants.is_empty() && !all.ends_sessions {
            refuse_doomed(&doomed)?;
            let hint = match (self.prune, all.blocked.len()) {
                (false, _) => "; --prune would delete any newer nodes",
                (true, 0) => "",
                (true, _) => "; the nodes with ! stay while their clients run",
            };
            return cx
                .output
                .result(&result, format!("nothing to restore in {path}{hint}"));
        }
        output::note(summary);
        cx.output.confirm("Go on?")?;
        output::note(format!(
            "to undo it: restore {} --at {undo} --prune",
            shlex::try_quote(&path)?
        ));
        apply(&servers, grants, plan, all.steps).await?;
        refuse_doomed(&doomed)?;
        let text = format!("restored {path} to {from}: {}", done(&all));
        cx.output.result(&result, text)
    }

    /// Reads the old tree. Another source adds the floors of its own later log.
    async fn wanted(
        &self,
        cx: &mut Context,
        root: &str,
        floors: &mut Floors,
    ) -> Result<Rc<Replica>> {
        let point = cx.point.unwrap_or(Point::Latest);
        let Some(from) = &self.from else {
            return cx
                .replica(point)
                .await
                .map_err(|error| match error.downcast_ref() {
                    Some(node_backup::Error::OutOfRange { .. }) => Exit::NotFound
                        .because(format!("{error} (--from BACKUP)"))
                        .into(),
                    _ => error,
                });
        };
        let mut other = cx.other(from.clone(), self.from_log_dir.clone());
        let source = other.source().await?;
        ensure!(
            other.root == cx.root,
            Exit::Usage.because(
                "both ensembles must have the same chroot. `export` and `import` move nodes"
            )
        );
        let wanted = other.replica(point).await?;
        note_floors(floors, &source, &wanted, root).await?;
        other.close().await;
        Ok(wanted)
    }

    /// Lists the changes, and returns their sum.
    fn show(&self, cx: &Context, all: &Preview) -> Result<String> {
        if !(self.dry_run && cx.output.is_json()) {
            for (sign, paths) in [
                ('+', &all.create),
                ('~', &all.change),
                ('-', &all.delete),
                ('!', &all.blocked),
            ] {
                preview(sign, paths, self.dry_run)?;
            }
        }
        let mood = match cx.output.yes && !self.dry_run {
            true => "about to",
            false => "would",
        };
        let mut text = format!(
            "{mood} create {}, change {}, delete {}",
            count(all.create.len(), "node"),
            all.change.len(),
            all.delete.len()
        );
        if !all.left_out.is_empty() {
            text += &format!("; {} left out", count(all.left_out.len(), "ephemeral node"));
        }
        if !all.blocked.is_empty() {
            text += &format!(
                "; {} (!) kept for running clients or newer children",
                count(all.blocked.len(), "node")
            );
        }
        if all.ends_sessions {
            text += "; ALL SESSIONS END";
        }
        Ok(text)
    }
}

fn done(all: &Preview) -> String {
    let kept = match all.blocked.len() {
        0 => String::new(),
        kept => format!(", kept {kept} (!) for running clients"),
    };
    let (created, changed, deleted) = (
        count(all.create.len(), "node"),
        all.change.len(),
        all.delete.len(),
    );
    format!("created {created}, changed {changed}, deleted {deleted}{kept}")
}

/// The grants that must come back before a subtree does, because its nodes would be open to
/// everybody. `/` has them in it.
fn grants_for(
    wanted: &DataTree,
    present: &DataTree,
    scope: &Scope<'_>,
) -> Result<Vec<(String, Request)>> {
    let root = scope.root;
    if is_within(path::GRANTS, root) {
        let newer = lost_grants(present, wanted, "/");
        if let Some(moved) = newer
            .iter()
            .find(|it| !scope.prune && wanted.get(it).is_some())
        {
            bail!(Exit::Conflict.because(format!(
                "nothing was changed: {moved} would name another subtree, which opens the nodes that it protects. Add --prune to delete them, or restore subtrees"
            )));
        }
        return Ok(Vec::new());
    }
    let mut lost = lost_grants(wanted, present, root);
    if let Some(taken) = lost.iter().find(|it| present.get(it).is_some()) {
        bail!(Exit::Conflict.because(format!(
            "nothing was changed: {taken} has protected these nodes, but names another subtree now. Create a grant for them first"
        )));
    }
    if !lost.is_empty() && present.get(path::GRANTS).is_none() {
        lost.insert(0, path::GRANTS.into());
    }
    let create = |path: String| {
        let node = wanted.get(&path).expect("it is from this tree");
        let options = CreateOptions::from(CreateMode::Persistent).acl(node.acl().clone());
        let request = op::create(&path, node.data_bytes().unwrap_or_default(), options);
        (path, request)
    };
    Ok(lost.into_iter().map(create).collect())
}

/// Finds the nodes of the old tree that stay of another kind, which the servers delete in time, and
/// adds them to the blocked ones. Curator, for example, makes missing parents again as containers.
fn block_short_lived(
    all: &mut Preview,
    wanted: &DataTree,
    present: &DataTree,
    root: &str,
) -> Vec<String> {
    let (mut open, mut found) = (vec![root.to_owned()], Vec::new());
    while let Some(path) = open.pop() {
        let Some((old, now)) = wanted.get(&path).zip(present.get(&path)) else {
            continue;
        };
        open.extend(
            now.children()
                .map(|name| path::join(&path, &String::from_utf8_lossy(name))),
        );
        let was_lasting = !matches!(old.owner(), Owner::Session(_));
        let is_replaced = all.create.binary_search(&path).is_ok();
        if was_lasting && !is_replaced && ![old.owner(), Owner::Nobody].contains(&now.owner()) {
            found.push(path);
        }
    }
    found.sort_unstable();
    all.blocked.extend_from_slice(&found);
    all.blocked.sort_unstable();
    all.blocked.dedup();
    found
}

fn refuse_doomed(paths: &[String]) -> Result<()> {
    let Some(first) = paths.first() else {
        return Ok(());
    };
    bail!(Exit::Conflict.because(format!(
        "the restore is incomplete: the servers will delete {} (!), first {first}, which a client has made again as ephemeral, as a container or with a TTL. Stop that client, and repeat this with --prune",
        count(paths.len(), "node")
    )))
}

/// Notes the versions and sequence numbers that the nodes have had since.
async fn note_floors(
    floors: &mut Floors,
    source: &Source,
    wanted: &Replica,
    root: &str,
) -> Result<()> {
    let progress = Progress::start("reading the later log");
    let mut log = source.transactions(Point::Zxid(wanted.last_zxid()), &progress.steps());
    let matters = |path: &str| {
        (is_within(path, root) || is_within(root, path)) && wanted.tree().get(path).is_some()
    };
    while let Some(entry) = log.next().await {
        match entry {
            Err(error) if error.is_damage() => output::warn(format!(
                "versions and sequence numbers of later writes may be given again, because {error}"
            )),
            entry => floors.note_if(&entry?.txn, &matters),
        }
    }
    Ok(())
}

/// Takes a session of its own, whose end frees the ensemble for the next restore.
async fn apply(
    servers: &Servers,
    grants: Vec<(String, Request)>,
    plan: Plan<'_>,
    steps: u64,
) -> Result<()> {
    let (client, progress) = (servers.session().await?, Progress::start("restoring"));
    let report = |state| match state {
        in_place::Progress::Written(done) => {
            progress.set(format!("restoring: {done} of {steps} writes"))
        }
        in_place::Progress::EndingSessions => progress.set("waiting for the old sessions to end"),
    };
    let write = async {
        send(&client, grants.into_iter().map(|(_, create)| create), None).await?;
        anyhow::Ok(plan.apply(&client, report).await?)
    };
    let result = tokio::select! {
        written = write => written,
        Ok(()) = tokio::signal::ctrl_c() => Err(Exit::Interrupted.because("interrupted. A part may be done: run it again").into()),
    };
    context::close(client).await;
    result
}
