//! The commands that change a manifest: each checks, asks, sets its field, and follows the
//! operator.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use operator_model::crd::recovery::{CopyStatus, Phase};
use operator_model::crd::status::MemberStatus;
use operator_model::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleStatus};
use operator_model::observed::LAG_MAX;

use super::change::{self, Change, State, condition};
use super::cluster::Kube;
use super::place::Place;
use super::promote::{Guard, Proof};
use super::show;
use super::switch::{Around, last_write};
use crate::output::{self, Exit, Output, Progress};

/// The flags for following a change.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(super) struct Wait {
    /// Set the field, and do not wait for the operator
    #[arg(long, conflicts_with = "max_wait")]
    no_wait: bool,
    /// Stop waiting after this time; the operator goes on
    #[arg(long, value_name = "DURATION", default_value = "15m")]
    max_wait: SignedDuration,
}

/// The flags that choose a copy.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct Choice {
    /// Take this member's copy, even if it is not the best
    #[arg(long, value_name = "ID", conflicts_with = "from_backup")]
    from_member: Option<u32>,
    /// Take the backup, even if it is not the best copy
    #[arg(long)]
    from_backup: bool,
}

/// An ensemble that can take an order.
pub(super) struct Order {
    output: Output,
    place: Place,
    name: String,
    ensemble: ZooKeeperEnsemble,
    status: ZooKeeperEnsembleStatus,
    wait: Wait,
}

impl Order {
    pub(super) fn new(
        output: Output,
        place: Place,
        ensemble: ZooKeeperEnsemble,
        wait: Wait,
    ) -> Result<Self> {
        place.check_operator()?;
        let (name, status) = (ensemble.name_any(), show::status_of(&ensemble)?.clone());
        ensure!(
            !ensemble.spec.update_policy.pause,
            "the operator does not act on {name}; remove spec.updatePolicy.pause first"
        );
        Ok(Self {
            output,
            place,
            name,
            ensemble,
            status,
            wait,
        })
    }

    pub(super) async fn restart(&self) -> Result<()> {
        self.check_awake()?;
        if self.ensemble.spec.voters.replicas < 3 {
            self.confirm("has no voter to spare, so a restart interrupts its clients")?;
        }
        self.give(Change::Restart(Timestamp::now().to_string()))
            .await
    }

    pub(super) async fn move_leader(&self, to: Option<String>) -> Result<()> {
        self.check_awake()?;
        let epoch = self.status.leader.and(self.status.epoch);
        let epoch =
            epoch.with_context(|| format!("{} has no leader; see the command `why`", self.name))?;
        ensure!(
            self.ensemble.spec.voters.replicas >= 3,
            "{} has no quorum without its leader; give it three voters first",
            self.name
        );
        let to = to.map(|name| self.successor(&name)).transpose()?;
        if to.is_some() && to == self.status.leader {
            output::note("that member leads already");
            return show::status(self.output, &self.place, &self.ensemble);
        }
        if let Some(zone) = &self.ensemble.spec.preferred_leader_zone {
            output::note(format!(
                "a leader outside zone {zone} does not stay, because of spec.preferredLeaderZone"
            ));
        }
        self.give(Change::MoveLeader(epoch, to)).await
    }

    pub(super) async fn replace(&self, name: &str, cancel: bool) -> Result<()> {
        let (member, spec) = (self.member(name)?, &self.ensemble.spec);
        let id = member.id;
        ensure!(member.state != "retired", "member {id} has left already");
        if cancel {
            self.place
                .mark_for_replacement(&self.name, id, false)
                .await?;
            ensure!(
                member.outgoing.as_deref() != Some("Storage"),
                "member {id} is replaced because spec.storage has changed; take that edit back"
            );
            output::note(format!(
                "member {id} has no request for its replacement any more"
            ));
            return Ok(());
        }
        self.check_awake()?;
        ensure!(
            spec.take_over.as_ref().is_none_or(|it| it.finish),
            "members cannot be replaced during a take-over; finish that of {} first",
            self.name
        );
        if matches!(self.place, Place::Folder(_)) {
            output::warn("the new member has another port, so clients need the new connect string");
        }
        self.confirm(&format!("will get a new member in place of member {id}, whose data is deleted unless storage.whenScaledDown is Retain"))?;
        self.place
            .mark_for_replacement(&self.name, id, true)
            .await?;
        output::note(format!("asked for the replacement of member {id}"));

        let mut has_left = false;
        self.wait_for("request", |seen| {
            change::replacement(seen, member, &mut has_left)
        })
        .await
    }

    fn member(&self, name: &str) -> Result<&MemberStatus> {
        let mut members = self.status.members.iter();
        let id = name.strip_prefix(&format!("{}-", self.name));
        let (id, pod) = (id.unwrap_or(name), Some(name));
        let found = members.find(|it| it.id.to_string() == id || it.pod.as_deref() == pod);
        let Some(member) = found else {
            bail!(Exit::NotFound.because(format!(
                "{} has no member {name}; the command `status` lists them",
                self.name
            )));
        };
        Ok(member)
    }

    /// The id of a member that could lead now.
    fn successor(&self, name: &str) -> Result<u32> {
        let member = self.member(name)?;
        let lag = member.lag.unwrap_or_default();
        let why = match member.state.as_str() {
            _ if member.role != "voter" => "it is not a voter".into(),
            "leader" | "follower" if lag <= LAG_MAX.cast_signed() => return Ok(member.id),
            "follower" => format!("it is {lag} transactions behind"),
            state => format!("its state is {state}"),
        };
        bail!(Exit::Conflict.because(format!("member {} cannot lead: {why}", member.id)))
    }

    pub(super) async fn suspend(&self) -> Result<()> {
        if !self.ensemble.spec.suspended {
            if let Some(backup) =
                condition(&self.status, "BackedUp").filter(|it| it.status == "False")
            {
                output::warn(format!(
                    "the last writes are probably not in the backup, so keep the volumes. {}: {}",
                    backup.reason, backup.message
                ));
            }
            self.confirm("will serve no client until you resume it")?;
        }
        self.give(Change::Suspended(true)).await?;
        if self.wait.no_wait || self.status.condition("BackedUp", "True").is_none() {
            return Ok(());
        }
        // The user has agreed to this while the backup looked well.
        let after = self.place.read(&self.name).await?;
        match condition(show::status_of(&after)?, "BackedUp")
            .filter(|it| it.reason == "SuspendedBehind")
        {
            Some(backup) => bail!("{} is suspended, but {}", self.name, backup.message),
            None => Ok(()),
        }
    }

    pub(super) async fn resume(&self) -> Result<()> {
        self.give(Change::Suspended(false)).await
    }

    pub(super) async fn recover(&self, choice: Choice) -> Result<()> {
        self.check_awake()?;
        let Self { name, status, .. } = self;
        let is_chosen = choice.from_backup || choice.from_member.is_some();
        let underway = status
            .recovery
            .as_ref()
            .filter(|it| it.phase != Phase::Done && !is_chosen);
        if let Some(from) = underway.and_then(|it| it.from.clone()) {
            output::note(format!("{name} is already recovering from {from}"));
            return self.follow(&Change::Recover(from)).await;
        }
        if status.copies.is_empty() {
            bail!(Exit::Conflict.because(format!(
                "{name} has not lost its quorum for good (its state is {}); see the command `why`",
                status.summary.reason
            )));
        }
        if !self.output.is_json() {
            show::copies(&status.copies)?;
        }
        let mut copies = status
            .copies
            .iter()
            .filter(|it| !is_chosen || it.member == choice.from_member);
        let from = copies.find_map(CopyStatus::approval);
        let from = from.context("found no such copy that is intact; bring its member or the bucket back, or choose another")?;
        ensure!(
            status.spent_consent.as_ref() != Some(&from),
            "the approval {from} is spent; remove spec.repair.recoverFrom, and try again"
        );
        output::note(format!(
            "{name} in {} will begin anew from {} at {}.",
            self.place.title(),
            show::holder(from.member),
            from.zxid
        ));
        output::note(
            "Writes that this copy lacks are lost. All sessions end. Make sure that the machines of lost members are off.",
        );
        for site in &status.sites {
            output::warn(format!(
                "site {} may have later writes than this copy, and would then not follow it. To keep those, promote the site instead",
                site.name
            ));
        }
        self.output
            .ask("Type the ensemble's name to go on:", &[name])?;
        self.give(Change::Recover(from)).await
    }

    pub(super) async fn promote(
        &self,
        kube: &Kube,
        mut proof: Proof,
        around: Around,
    ) -> Result<()> {
        self.check_awake()?;
        let Self {
            name,
            status,
            place,
            ..
        } = self;
        let refuse = |words: &str| Err(Exit::Conflict.because(format!("{name} {words}")).into());
        let record = match (&status.follow, &self.ensemble.spec.follow) {
            (None, _) => return refuse("is not a standby"),
            _ if !status.is_standby() => return refuse("is already promoted"),
            (_, None) => return refuse("has lost spec.follow; put it back first"),
            (_, Some(it)) if it.secret_name.is_some() && !it.allow_promotion && !around.dry_run => {
                return refuse(
                    "is a site without voters; a promotion needs spec.follow.allowPromotion, from a time when home still runs",
                );
            }
            (Some(it), _) if it.spent_consent.is_some() => {
                return refuse("has a refused spec.follow.promoteAt; remove that first");
            }
            (Some(record), Some(_)) => record,
        };
        let (output, max_wait) = (self.output, self.wait.max_wait.unsigned_abs());
        let mut config = BTreeMap::new();
        if record.home.is_some() {
            let checked = around.check(kube, place, &self.ensemble).await?;
            if around.dry_run {
                return checked.print(output);
            }
            checked.warn()?;
            config = checked.config;
            if let Some(home) = checked.home {
                let home = Self::new(output, home.0, home.1, self.wait)?;
                proof.drained = Some(home.drain_into((place, &self.ensemble)).await?);
            }
        } else if around.is_used() {
            return refuse("is no site, so --dry-run, --home and --other-site do not apply");
        }
        let guard = Guard {
            output,
            place,
            name,
            status,
            record,
            max_wait,
        };
        self.give(Change::Promote(guard.approval(proof).await?, config))
            .await
    }

    /// Ends the writes of this home, and suspends it once the site has them all. Returns a zxid
    /// that the site must have on disk.
    async fn drain_into(&self, site: (&Place, &ZooKeeperEnsemble)) -> Result<u64> {
        self.confirm("will refuse writes, and be suspended once the site has them all")?;
        // An interrupted switch has left it so. Only a home that runs can show what it has.
        if self.ensemble.spec.suspended && self.holds_writes() {
            self.give(Change::Suspended(false)).await?;
        } else {
            self.check_awake()?;
        }
        // A site that cannot be reached must not cost home a single write.
        last_write(site).await?;
        let drained = async {
            self.give(Change::HoldWrites(true)).await?;
            last_write(site).await
        };
        match drained.await {
            Ok(last) => {
                // The hold stays, so that a home that somebody resumes takes no write.
                self.give(Change::Suspended(true)).await?;
                Ok(last)
            }
            Err(error) => {
                self.set(&Change::HoldWrites(false)).await?;
                Err(error.context("home takes writes again, and nothing was promoted"))
            }
        }
    }

    fn holds_writes(&self) -> bool {
        let spec = &self.ensemble.spec;
        Change::HoldWrites(true).applied(spec) == *spec
    }

    fn check_awake(&self) -> Result<()> {
        ensure!(
            !self.ensemble.spec.suspended,
            "{} is suspended; resume it first",
            self.name
        );
        Ok(())
    }

    fn confirm(&self, effect: &str) -> Result<()> {
        self.output.confirm(&format!(
            "{} in {} {effect}. Go on?",
            self.name,
            self.place.title()
        ))
    }

    async fn set(&self, change: &Change) -> Result<()> {
        self.place.change(&self.ensemble, change).await
    }

    async fn give(&self, change: Change) -> Result<()> {
        self.set(&change).await?;
        self.follow(&change).await
    }

    async fn follow(&self, change: &Change) -> Result<()> {
        self.wait_for("field", |seen| change.state(seen)).await
    }

    /// Outlasts a restart of the operator or the API server. Errors call what was set `noun`.
    async fn wait_for(
        &self,
        noun: &str,
        mut state: impl FnMut(&ZooKeeperEnsemble) -> State,
    ) -> Result<()> {
        if self.wait.no_wait {
            return Ok(());
        }
        let (progress, began) = (Progress::start("waiting for the operator"), Instant::now());
        loop {
            let words = match self.place.read(&self.name).await {
                Err(error) => format!("{error:#}"),
                Ok(seen) => match state(&seen) {
                    State::Done => {
                        drop(progress);
                        return show::status(self.output, &self.place, &seen);
                    }
                    State::Stuck(words) => {
                        bail!("the {noun} is set, but the operator cannot go on. {words}")
                    }
                    State::Underway(words) => words,
                },
            };
            let limit = self.wait.max_wait;
            ensure!(
                began.elapsed() < limit.unsigned_abs(),
                "not done after {limit:#}: {words}. The {noun} stays set; see the command `why`"
            );
            progress.set(words);
            tokio::time::sleep(POLL).await;
        }
    }
}

const POLL: Duration = Duration::from_millis(500);
