//! A judge for `zke sessions`: it decides each client's fate, and breaks a member meanwhile. No
//! record may contradict what it knows.

use std::net::SocketAddr;
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::check::SUPER_DIGEST;
use e2e::client::{Client, Request, flags};
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, wait_for};
use e2e::zke::Zke;
use fastrand::Rng;
use node_client::Acl;
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(3);
const MEMBERS: u32 = 4;

#[derive(Clone, Copy, Debug)]
enum Fate {
    Closes,
    Pauses,
    Dies,
    /// It pings until its connection fails, and tries no other member.
    Stays,
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill,
    Stop,
    Hang,
}

struct Subject {
    client: Client,
    member: u32,
    is_local: bool,
    fate: Fate,
    /// When it meets its fate.
    after: Duration,
}

#[test]
fn no_record_contradicts_the_true_cause_of_an_end() -> Result<()> {
    let _alone = crate::alone("the causes of sessions' ends");
    let spec = Spec::new(Kind::Ours, 3, 1).setting(SUPER_DIGEST);
    let local = "localSessionsEnabled=true\nlocalSessionsUpgradingEnabled=true";
    let mut ensemble = Ensemble::start(&spec.setting("minSessionTimeout=3000").setting(local))?;
    for seed in 0..depth::pick(4, 30) {
        round(&mut ensemble, &mut Rng::with_seed(seed)).with_context(|| format!("seed {seed}"))?;
    }
    ensemble.passed()
}

fn round(ensemble: &mut Ensemble, random: &mut Rng) -> Result<()> {
    let (addresses, leader) = (ensemble.addresses(), ensemble.wait_leader()?);
    let subjects = (0..24).map(|_| Subject::new(&addresses, random));
    let subjects = subjects.collect::<Result<Vec<_>>>()?;
    let victim = random.u32(1..=MEMBERS);
    let fault = [Fault::Kill, Fault::Stop, Fault::Hang][random.usize(..3)];
    let is_hit = |member| victim == member || victim == leader;
    let ends = scope(|scope| {
        let live = |it: Subject| {
            let facts = (it.client.session().id, it.member, it.is_local, it.fate);
            (facts, scope.spawn(|| it.live()))
        };
        let lives = Vec::from_iter(subjects.into_iter().map(live));
        sleep(Duration::from_millis(random.u64(200..1500)));
        break_member(ensemble, victim, fault)?;
        let ends = lives.into_iter().map(|(facts, it)| (facts, it.join()));
        anyhow::Ok(Vec::from_iter(ends))
    })?;
    let zke = Zke::superuser(&addresses);
    for ((id, member, is_local, fate), end) in ends {
        let (has_closed, _still_open) = end.expect("it does not panic");
        let record = wait_for("the end of a session", MAX_WAIT, || {
            let record = zke.run(&["-o", "json", "sessions", &format!("{id:#x}")])?;
            Ok(Some(record.parse::<Value>()?).filter(|it| it["cause"].is_string()))
        })?;
        let is_true = match (record["cause"].as_str().unwrap_or_default(), fate) {
            ("closed", Fate::Closes | Fate::Stays) => true,
            ("silent", Fate::Pauses) | ("disconnected", Fate::Dies) => true,
            ("server-away", _) => is_hit(member) && !has_closed,
            ("unknown", _) => is_local && member == victim && matches!(fault, Fault::Kill),
            _ => false,
        };
        ensure!(
            is_true && record["address"] != "",
            "{fate:?} on {member}; {fault:?} of {victim}; {leader} led: {record:#}"
        );
    }
    Ok(())
}

/// The member is away for longer than a session lasts.
fn break_member(ensemble: &mut Ensemble, id: u32, fault: Fault) -> Result<()> {
    let server = ensemble.server(id);
    match fault {
        Fault::Kill => server.kill()?,
        Fault::Stop => drop(server.terminate(MAX_WAIT)?),
        Fault::Hang => server.pause()?,
    }
    sleep(2 * TIMEOUT);
    if let Fault::Hang = fault {
        server.resume()?;
    }
    ensemble.start_all()
}

impl Subject {
    /// Half of the sessions stay local. Of the others, half have moved.
    fn new(addresses: &[SocketAddr], random: &mut Rng) -> Result<Self> {
        let mut member = random.u32(1..=MEMBERS);
        let mut client = Client::connect(addresses[member as usize - 1], TIMEOUT)?;
        let is_local = !random.bool();
        if !is_local {
            let path = format!("/{:x}", client.session().id);
            let lock = Request::create(&path, b"", &[Acl::open()], flags::EPHEMERAL);
            client.call(&lock)?.created()?;
            if random.bool() {
                let (session, next) = (client.session().clone(), member % MEMBERS + 1);
                client = wait_for("the move", MAX_WAIT, || {
                    Ok(Client::open(addresses[next as usize - 1], TIMEOUT, Some(&session)).ok())
                })?;
                member = next;
            }
        }
        let fate = [Fate::Closes, Fate::Pauses, Fate::Dies, Fate::Stays][random.usize(..4)];
        let after = match fate {
            Fate::Stays => 3 * TIMEOUT,
            _ => Duration::from_millis(random.u64(..2000)),
        };
        Ok(Self {
            client,
            member,
            is_local,
            fate,
            after,
        })
    }

    /// Returns whether its close was answered, and a connection that must stay open.
    fn live(mut self) -> (bool, Option<Client>) {
        let began = Instant::now();
        let mut is_connected = true;
        while is_connected && began.elapsed() < self.after {
            is_connected = self.client.ping().is_ok();
            sleep(Duration::from_millis(200));
        }
        match self.fate {
            Fate::Closes | Fate::Stays if is_connected => (self.client.close().is_ok(), None),
            Fate::Dies => (false, None),
            _ => (false, Some(self.client)),
        }
    }
}
