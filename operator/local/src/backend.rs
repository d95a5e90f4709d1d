//! `observe` and `execute` for processes on this machine.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use operator_model::crd::maintenance::REPLACE_FILE;
use operator_model::crd::spec::Retention;
use operator_model::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleStatus};
use operator_model::membership::{Address, Membership, Role, Server, ServerId, with_roles};
use operator_model::plan::{Step, rebalance::Round, written_by};
use operator_model::resolve::{Facts, resolve};
use operator_model::status::Now;
use operator_model::status::{with_wrong_manifest, worth_writing};
use operator_model::wanted::accepted::keep_sessions;
use operator_model::wanted::desired::{Desired, desired};
use operator_model::wanted::live;
use operator_model::wanted::render::{
    NO_NEW_HISTORY, kept_session_secret, peer_type, session_secret, super_digest,
};
use operator_model::wanted::valid_spec::ValidSpec;
use operator_reconcile::backend::{
    Backend, BackendError, ask_all, leader_first, refuse_below_floor, removal, rewrite,
};
use operator_reconcile::contact::Contact;
use operator_reconcile::move_leader::move_leader;
use operator_reconcile::observed::http::{ask_disks, get};
use operator_reconcile::observed::query::{Report, ask};
use operator_reconcile::observed::recovery::Disk;
use operator_reconcile::observed::source::ask_source;
use operator_reconcile::observed::standby::mark_in;
use operator_reconcile::observed::{Instance, Member, Observed, Outgoing, PodFacts, State};
use operator_reconcile::reconfigure::{Change, reconfigure};
use operator_reconcile::shed;
use ports::Blocks;

use crate::certificates::Folder;
use crate::files;
use crate::folders::{
    Dir, EnsembleRecord, MemberRecord, read_status, read_yaml, write_atomically, write_status,
    write_yaml,
};
use crate::member::LocalMember;
use crate::ports::{Ports, chosen_port};
use crate::sites::SiteFolders;
use crate::tasks::Tasks;

/// The members' processes and what is known about them.
pub(crate) struct LocalBackend {
    dir: Dir,
    name: String,
    base_port: Option<u16>,
    blocks: Blocks,
    node: PathBuf,
    super_password: String,
    certificates: Folder,
    tasks: Tasks,
    pub(crate) sites: SiteFolders,
    record: Option<EnsembleRecord>,
    members: BTreeMap<ServerId, LocalMember>,
    /// The object that `status.yaml` shows.
    ensemble: Option<ZooKeeperEnsemble>,
    status: ZooKeeperEnsembleStatus,
    /// What is wrong with the manifest's file, while an earlier one is in force.
    pub(crate) problems: Option<String>,
    /// Messages that have not been shown yet.
    notes: Vec<String>,
}

impl LocalBackend {
    /// Opens `dir` with whatever the last run left there.
    pub(crate) fn open(
        dir: &Path,
        name: &str,
        base_port: Option<u16>,
        node: PathBuf,
    ) -> Result<Self, BackendError> {
        let mut dir = Dir::open(dir)?;
        let notes = Vec::from_iter(dir.warning.take());
        let record: Option<EnsembleRecord> = read_yaml(&dir.ensemble_file())?;
        if let Some(other) = record
            .as_ref()
            .map(|record| &record.name)
            .filter(|other| *other != name)
        {
            let message = format!(
                "{} holds {other:?}, not {name:?}; use another --dir",
                dir.path().display()
            );
            return Err(BackendError::Refused(message));
        }
        let object = read_status(&dir.status_file())?;
        let found = dir.members()?.into_iter();
        let members = found.map(|(id, record)| (id, LocalMember::new(record)));
        let mut backend = Self {
            super_password: dir.super_password()?,
            certificates: Folder::new(dir.path()),
            tasks: Tasks::new(&dir),
            sites: SiteFolders::open(dir.path())?,
            dir,
            name: name.to_owned(),
            base_port,
            blocks: Blocks::default(),
            node,
            record,
            members: members.collect(),
            ensemble: None,
            status: object.and_then(|object| object.status).unwrap_or_default(),
            problems: None,
            notes,
        };
        backend.note_other_ports();
        // The end of the last run stopped all members, so the next change of leader counts as
        // planned.
        let (changes, epoch) = (&mut backend.status.leader_changes, backend.status.epoch);
        (
            changes.expected_after_epoch,
            changes.stopped_in_epoch,
            changes.expected_cause,
        ) = (epoch, epoch, None);
        Ok(backend)
    }

    /// The status of the last pass or of the last run.
    pub(crate) fn previous(&self) -> &ZooKeeperEnsembleStatus {
        &self.status
    }

    /// Sets the object that the status belongs to.
    pub(crate) fn set_ensemble(&mut self, ensemble: &ZooKeeperEnsemble) {
        if self.ensemble.as_ref().map(|own| &own.metadata) != Some(&ensemble.metadata) {
            self.ensemble = Some(ensemble.clone());
        }
    }

    /// Takes the messages about events outside the plan.
    pub(crate) fn notes(&mut self) -> Vec<String> {
        std::mem::take(&mut self.notes)
    }

    /// True if a member has died since the last pass.
    pub(crate) fn has_news(&mut self) -> bool {
        self.check_processes();
        !self.notes.is_empty()
    }

    /// The ports that no member has or will get.
    pub(crate) fn ports(&self) -> Ports {
        let taken = self.members.values().map(|member| &member.record);
        let taken = taken.flat_map(|record| {
            let Address {
                quorum_port,
                election_port,
                client_port,
                ..
            } = record.address;
            [quorum_port, election_port, client_port, record.metrics_port]
        });
        let reserved = self
            .base_port
            .into_iter()
            .flat_map(|base| base..=base.saturating_add(254));
        Ports::new(
            self.dir.path(),
            &self.blocks,
            taken
                .chain(reserved)
                .chain(self.tasks.port)
                .chain(self.sites.port),
        )
    }

    /// Stops every member and returns those that had to be killed.
    pub(crate) async fn stop_all(&mut self) -> Vec<ServerId> {
        self.tasks.stop_all().await;
        for member in self.members.values_mut() {
            member.process.stop();
        }
        let mut killed = Vec::new();
        for (id, member) in &mut self.members {
            if member.process.end().await {
                killed.push(*id);
            }
        }
        killed
    }

    /// The last known membership, without members whose volume is gone.
    fn remembered(&self) -> Option<Membership> {
        let recorded = self.status.membership.as_ref()?;
        Some(recorded.placed(0, |id| self.address(id)))
    }

    fn address(&self, id: ServerId) -> Option<Address> {
        Some(self.members.get(&id)?.record.address.clone())
    }

    fn note_other_ports(&mut self) {
        let Some(base) = self.base_port else { return };
        for (id, member) in &self.members {
            let port = member.record.address.client_port;
            if u32::from(base) + id.0 != u32::from(port) {
                self.notes.push(format!(
                    "member {id} keeps client port {port}, with which it was created"
                ));
            }
        }
    }

    /// Checks the processes and reports those that have died.
    fn check_processes(&mut self) {
        for (id, member) in &mut self.members {
            let end = member.check(&self.dir.member(*id).log_file());
            self.notes
                .extend(end.map(|it| format!("member {id} died {it}")));
        }
    }

    /// Forgets a member that does not run and whose folder has been deleted. A folder that exists
    /// but is empty may be an unmounted disk, so its member is kept.
    fn forget_deleted_members(&mut self) {
        let (dir, notes) = (&self.dir, &mut self.notes);
        self.members.retain(|id, member| {
            let instance = member.process.instance(true);
            let runs = matches!(instance, Instance::Running | Instance::Stopping);
            let is_gone = !runs && matches!(dir.member(*id).path().try_exists(), Ok(false));
            if is_gone {
                notes.push(format!(
                    "the folder of member {id} is gone; a new member will take its place if the others are a quorum"
                ));
            }
            !is_gone
        });
    }

    fn member(&mut self, id: ServerId) -> Result<&mut LocalMember, BackendError> {
        self.members
            .get_mut(&id)
            .ok_or_else(|| BackendError::Refused(format!("there is no member {id}")))
    }

    /// Creates the folder of a new member and chooses its ports.
    fn create(&mut self, id: ServerId, role: Role, founder: bool) -> Result<(), BackendError> {
        if self.members.contains_key(&id) {
            return Ok(());
        }
        let mut ports = self.ports();
        let mut free = || {
            ports
                .free()
                .ok_or_else(|| BackendError::Refused("no port is free".into()))
        };
        let client_port = match self.base_port {
            None => free()?,
            Some(base) => chosen_port(base, id)?,
        };
        let address = Address {
            host: HOST.into(),
            quorum_port: free()?,
            election_port: free()?,
            client_port,
            client_host: None,
        };
        let record = MemberRecord {
            role,
            founder,
            retired: false,
            started: false,
            address,
            metrics_port: free()?,
            template_hash: None,
        };
        self.dir.member(id).create(id, &record)?;
        self.members.insert(id, LocalMember::new(record));
        Ok(())
    }

    fn bootstrap(
        &mut self,
        voters: &[ServerId],
        observers: &[ServerId],
    ) -> Result<(), BackendError> {
        let mut initial = Membership::default();
        for (id, role) in with_roles(voters, observers) {
            self.create(id, role, true)?;
            let address = self.member(id)?.record.address.clone();
            initial.servers.insert(id, Server { role, address });
        }
        self.found(initial)
    }

    /// Starts the seed. The first voter of a restore founds the ensemble.
    fn seed(&mut self, observed: &Observed) -> Result<(), BackendError> {
        if self.record.is_none() {
            self.found(observed.known().cloned().unwrap_or_default())?;
        }
        self.tasks.seed.start()
    }

    fn found(&mut self, initial: Membership) -> Result<(), BackendError> {
        let record = EnsembleRecord {
            name: self.name.clone(),
            initial,
        };
        write_yaml(&self.dir.ensemble_file(), &record)?;
        self.record = Some(record);
        Ok(())
    }

    fn start(
        &mut self,
        (spec, desired): (&ValidSpec, &Desired),
        observed: &Observed,
        id: ServerId,
    ) -> Result<(), BackendError> {
        let (node, member_dir) = (self.node.clone(), self.dir.member(id));
        self.render((spec, desired), observed, id)?;
        let member = self.member(id)?;
        member.record.started = true;
        member.stage = desired.voter.stage;
        member.record.template_hash = Some(desired.template(member.record.role).hash.clone());
        // Recorded before the start: a member that may have run must never be mistaken for a new
        // one.
        write_yaml(&member_dir.record_file(), &member.record)?;
        member.process.start(&node, &member_dir)
    }

    /// Writes a member's `zoo.cfg`.
    fn render(
        &mut self,
        (spec, desired): (&ValidSpec, &Desired),
        observed: &Observed,
        id: ServerId,
    ) -> Result<(), BackendError> {
        let (member_dir, record) = (self.dir.member(id), self.member(id)?.record.clone());
        let (folders, password) = ((&self.certificates, &self.sites), &self.super_password);
        let text = files::render(
            desired,
            observed,
            folders,
            password,
            &member_dir,
            id,
            &record,
        );
        let volumes = self.members.keys().map(|id| self.dir.member(*id));
        let existing = volumes.filter_map(|member_dir| member_dir.read_zoo_cfg());
        let kept = self
            .sites
            .session_secret()
            .or_else(|| kept_session_secret(existing.clone()));
        let mut text = keep_sessions(&text, kept.as_deref(), existing);
        if observed.was_led() && !spec.voters.storage.ephemeral {
            let (key, value) = NO_NEW_HISTORY;
            text += &format!("{key}={value}\n");
        }
        text.extend(
            observed
                .history_keys(spec)
                .map(|(key, value)| format!("{key}={value}\n")),
        );
        write_atomically(&member_dir.zoo_cfg(), &text)
    }

    async fn reconfigure(&self, observed: &Observed, change: Change) -> Result<(), BackendError> {
        let ways = self.contacts();
        let best = leader_first(observed).filter_map(|id| ways.get(&id)?.first().cloned());
        Ok(reconfigure(&Vec::from_iter(best), &self.super_password, &change).await?)
    }

    /// The ways to each member that runs, the best one first.
    fn contacts(&self) -> BTreeMap<ServerId, Vec<Contact>> {
        let ways = |it: &LocalMember| self.certificates.contacts(&it.record.address, it.stage);
        let members = self.members.iter();
        let running = members.filter(|(_, it)| it.process.instance(true) == Instance::Running);
        running.map(|(id, it)| (*id, ways(it))).collect()
    }

    /// Combines the members' records, processes, files and answers.
    fn find(
        &mut self,
        spec: &ValidSpec,
        mut reports: BTreeMap<ServerId, Report>,
        files: &BTreeMap<ServerId, String>,
    ) -> Observed {
        let initial = self.record.as_ref().map(|record| record.initial.clone());
        let wanted = desired(spec);
        let mut observed = Observed {
            initial,
            remembered: self.remembered(),
            ..Observed::default()
        };
        for (id, member) in &mut self.members {
            let answer = reports.get(id).map(|report| report.answer.clone());
            let ready = member.ready(answer.as_ref().map(|answer| answer.state));
            let record = &member.record;
            // A server drops `peerType` from its file when it joins, as Apache's does. That is no
            // reason to restart it.
            let serves = answer
                .as_ref()
                .is_some_and(|it| it.state != State::NotServing);
            let zoo_cfg = files.get(id).filter(|_| serves);
            let is_outgoing = self.dir.member(*id).path().join(REPLACE_FILE).exists();
            let member = Member {
                retired: record.retired,
                replaced: record.retired && is_outgoing,
                outgoing: is_outgoing.then_some(Outgoing::Requested),
                instance: member.process.instance(record.started),
                trouble: member.trouble(),
                template_hash: record.template_hash.clone(),
                stages: vec![member.stage],
                stale_file: zoo_cfg.is_some_and(|file| {
                    peer_type(file) != record.role
                        || live::is_behind_manifest(file, &wanted.template(record.role).keys)
                }),
                answer,
                pod: PodFacts {
                    ready,
                    ..PodFacts::default()
                },
                ..Member::new(record.role, record.founder, record.address.clone())
            };
            observed.members.insert(*id, member);
        }
        let leader = observed.leader().and_then(|id| reports.remove(&id));
        let leader = leader.filter(|report| report.answer.state == State::Leader);
        let reported = leader.and_then(|report| report.membership);
        observed.set_committed(reported, &spec.external, |id| self.address(id));
        observed
    }

    /// Writes the sites' Secrets, and marks the voters' files that let in other sites. Both follow
    /// from the certificates.
    fn keep_sites(
        &self,
        spec: &ValidSpec,
        observed: &mut Observed,
        files: &BTreeMap<ServerId, String>,
    ) -> Result<(), BackendError> {
        let is_stale = |(id, member): &(&ServerId, &Member)| {
            let file = files.get(id).filter(|_| member.state().is_some());
            file.is_some_and(|it| self.sites.is_stale(observed, member.role, it))
        };
        let stale = Vec::from_iter(observed.members.iter().filter(is_stale).map(|it| *it.0));
        for (id, member) in &mut observed.members {
            member.stale_file |= stale.contains(id);
        }
        let secret = kept_session_secret(files.values());
        let secret = secret.unwrap_or_else(|| session_secret(&super_digest(&self.super_password)));
        let store = &self.certificates.store;
        self.sites.offer(spec, observed, store, &secret)
    }

    /// Finds out what the members' disks hold. A server whose `dataDir` was emptied lacks its id,
    /// so it cannot start and tell.
    async fn ask_disks(&self, observed: &Observed) -> BTreeMap<ServerId, Disk> {
        let metrics = async |id| {
            let port = self.members.get(&id)?.record.metrics_port;
            get(&format!("{HOST}:{port}"), "/metrics").await
        };
        let mut disks = ask_disks(observed, metrics).await;
        for id in self.members.keys() {
            let myid = self.dir.member(*id).data_dir().join("myid");
            if matches!(myid.try_exists(), Ok(false)) {
                disks.entry(*id).or_default();
            }
        }
        disks
    }

    fn retire(&mut self, id: ServerId, data: Retention) -> Result<(), BackendError> {
        let member_dir = self.dir.member(id);
        match data {
            Retention::Delete => {
                member_dir.delete()?;
                self.members.remove(&id);
                Ok(())
            }
            Retention::Retain => self.set_retired(id, true),
        }
    }

    fn set_retired(&mut self, id: ServerId, retired: bool) -> Result<(), BackendError> {
        let file = self.dir.member(id).record_file();
        let member = self.member(id)?;
        member.record.retired = retired;
        write_yaml(&file, &member.record)
    }
}

impl Backend for LocalBackend {
    async fn observe(&mut self, spec: &ValidSpec) -> Result<Observed, BackendError> {
        self.check_processes();
        self.forget_deleted_members();
        self.certificates.read()?;
        let mut reports = ask_all(&self.contacts(), ask).await;
        reports.retain(|id, it| it.is_of(*id, |id| self.address(id)));
        let loaded = reports
            .iter()
            .map(|(id, it)| (*id, it.certificates.clone()));
        let loaded = loaded.collect();
        let file = |id: &ServerId| Some((*id, self.dir.member(*id).read_zoo_cfg()?));
        let files: BTreeMap<ServerId, String> = self.members.keys().filter_map(file).collect();
        let marks = files.values().filter_map(|it| mark_in(it));
        let mut facts = Facts {
            now: Now::now(),
            found: self.find(spec, reports, &files),
            marks: marks.map(str::to_owned).collect(),
            files,
            ..Facts::default()
        };
        refuse_below_floor(&facts.found)?;
        if let Some(ensemble) = &self.ensemble {
            facts.found.sites = self.sites.way(&ensemble.spec, self.ports())?;
        }
        let known = resolve(spec, &self.status, &facts);
        facts.source = ask_source(spec, &known, async |it| ask(&it).await).await;
        facts.disks = self.ask_disks(&known).await;
        let ports = self.ports();
        (facts.seed, facts.backup) = self.tasks.keep(&self.dir, ports, spec, &known).await;
        facts.certificates = self.certificates.review(spec, &known, &loaded);
        let mut observed = resolve(spec, &self.status, &facts);
        self.keep_sites(spec, &mut observed, &facts.files)?;
        Ok(observed)
    }

    async fn publish(&mut self, status: &ZooKeeperEnsembleStatus) -> Result<(), BackendError> {
        let Some(ensemble) = &mut self.ensemble else {
            return Ok(());
        };
        let (before, now) = (&self.status, Now::now());
        let status = &match &self.problems {
            Some(it) => with_wrong_manifest(status, before, status.observed_generation, it, now),
            None => status.clone(),
        };
        let same_time = ZooKeeperEnsembleStatus {
            observed_at: before.observed_at.clone(),
            ..status.clone()
        };
        if ensemble.status.as_ref() != Some(&same_time) || worth_writing(before, status, now) {
            let mut next = ensemble.clone();
            next.status = Some(status.clone());
            // The record of a recovery or a promotion must survive a power cut.
            let is_promoted = status.follow.is_some() && !status.is_standby();
            match (status.recovery.is_some() || is_promoted) && status.leader.is_none() {
                true => write_yaml(&self.dir.status_file(), &next)?,
                false => write_status(&self.dir.status_file(), &next)?,
            }
            (*ensemble, self.status) = (next, status.clone());
        }
        Ok(())
    }

    async fn shed(&mut self, round: &Round) -> Result<(), BackendError> {
        let (ways, password) = (self.contacts(), &self.super_password);
        let told = shed::all(round, &ways, |it, order| shed::one(it, password, order));
        told.await.map_err(BackendError::Refused)
    }

    async fn execute(
        &mut self,
        spec: &ValidSpec,
        desired: &Desired,
        observed: &Observed,
        step: &Step,
    ) -> Result<(), BackendError> {
        match step {
            Step::Bootstrap { voters, observers } | Step::Enlist { voters, observers } => {
                self.bootstrap(voters, observers)
            }
            Step::Start { ids } => {
                // A failure does not hold up the others.
                let started = ids
                    .iter()
                    .map(|id| self.start((spec, desired), observed, *id));
                started.reduce(Result::and).unwrap_or(Ok(()))
            }
            Step::Create { ids, role } => {
                let founds = observed.standby().is_some();
                ids.iter()
                    .try_for_each(|id| self.create(*id, *role, founds))
            }
            Step::Return { ids } => ids.iter().try_for_each(|id| self.set_retired(*id, false)),
            Step::Join { version, .. }
            | Step::Promote { version, .. }
            | Step::Rename { version } => {
                let listed = |id| observed.committed.as_ref()?.servers.get(&id);
                let address_of = |id| {
                    self.address(id)
                        .or_else(|| Some(listed(id)?.address.clone()))
                };
                let lines = written_by(step, spec, observed, |id| {
                    address_of(id).expect("a step names only members and listed servers")
                });
                self.reconfigure(observed, rewrite(&lines, *version)).await
            }
            Step::Remove { ids, version } => {
                self.reconfigure(observed, removal(ids, *version)).await
            }
            Step::Stop { .. } | Step::Restart { .. } | Step::RestartObservers { .. } => {
                step.ends().iter().try_for_each(|id| {
                    self.member(*id)?.process.stop();
                    Ok(())
                })
            }
            Step::MoveLeader { to } => {
                let ways = observed.leader().and_then(|id| self.contacts().remove(&id));
                Ok(move_leader(&ways.unwrap_or_default(), &self.super_password, *to).await?)
            }
            Step::Retire { ids, data } => ids.iter().try_for_each(|id| self.retire(*id, *data)),
            Step::Replace { id, .. } => self.retire(*id, Retention::Retain),
            // This backend cannot limit the size of a folder.
            Step::GrowVolume { .. } => Ok(()),
            Step::Certify(step) => self.certificates.certify(spec, step),
            // The status that was just published is its record.
            Step::Shift(_) | Step::Recover(_) | Step::PromoteStandby => Ok(()),
            Step::Seat(_) | Step::Resize { .. } => {
                unreachable!("no pod is observed here")
            }
            Step::Seed { .. } => self.seed(observed),
            Step::WithdrawSeed => {
                self.tasks.seed.stop();
                Ok(())
            }
            Step::Render { ids } => ids
                .iter()
                .try_for_each(|id| self.render((spec, desired), observed, *id)),
        }
    }
}

const HOST: &str = "127.0.0.1";
