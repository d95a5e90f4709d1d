//! The operator under 25 minutes of edits, scaling and deleted pods, while clients write.
//!
//! Each round makes the same changes in a random order, and ends with the first spec. So a round
//! must cost no more than those before it, and must leave nothing behind. `ZK_E2E_SECONDS` sets the
//! length, and `ZK_E2E_SEED` the order.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::kube::ensemble::{Ensemble, KIND, Wanted};
use e2e::kube::load::{Load, Plan};
use e2e::level::{Resource, ensure_level};
use e2e::needs;
use e2e::report::say;
use fastrand::Rng;
use serde_json::json;

use crate::cost::Cost;
use crate::many::CALLS_A_MINUTE_MAX;
use crate::{AT_REST, Stage};

const RESOURCES: [Resource; 4] = [
    Resource {
        name: "KiB of memory",
        percent: 5,
        amount: 1024,
    },
    // Changes overlap differently in each round.
    Resource {
        name: "API requests in a round",
        percent: 25,
        amount: 0,
    },
    // A rare step or answer gets its series late. Those of one ensemble are many more.
    Resource {
        name: "time series",
        percent: 0,
        amount: 15,
    },
    Resource {
        name: "objects",
        percent: 0,
        amount: 2,
    },
];

/// All kinds that the operator creates for these ensembles.
const KINDS: &str = "pods,pvc,services,endpointslices,configmaps,secrets,pdb";

#[derive(Clone, Copy, Debug)]
enum Change {
    Config,
    Labels,
    Observers(u32),
    Voters(u32),
    DeletePod(&'static str),
    /// Another ensemble comes and goes, with a name that none has had.
    Neighbour,
}

const ROUND: [Change; 8] = [
    Change::Config,
    Change::Labels,
    Change::Observers(4),
    Change::Voters(5),
    Change::DeletePod("leader"),
    Change::DeletePod("follower"),
    Change::DeletePod("observer"),
    Change::Neighbour,
];

#[test]
fn memory_and_api_requests_stay_level() -> Result<()> {
    needs::long_on_cluster()?;
    let time = Duration::from_secs(number("ZK_E2E_SECONDS")?.unwrap_or(1500));
    let seed = number("ZK_E2E_SEED")?.unwrap_or_else(|| fastrand::u64(..));
    let stage = Stage::set(&format!("a soak of {time:?} with seed {seed}"), "soak")?;
    let ensemble = stage.ensemble_as(&Wanted {
        more: "  updatePolicy: {minReadySeconds: 1}\n  storage: {size: 1Gi}\n".into(),
        ..Wanted::new(3, 1)
    })?;
    let plan = Plan {
        pace: Duration::from_millis(500),
        ..Plan::steady(&ensemble.headless_service())
    };
    let load = Load::start(stage.namespace(), "load", &plan)?;
    // Counters begin again in another process, so this one must last.
    let acting = stage.operator.wait_acting()?;
    let cost = || Cost::now(stage.operator, &acting);

    let (mut random, mut samples) = (Rng::with_seed(seed), Vec::new());
    let (begin, mut before) = (Instant::now(), cost()?);
    while begin.elapsed() < time {
        round(&ensemble, samples.len(), &mut random)?;
        let objects = stage.namespace().list(KINDS, "")?.len();
        let after = cost()?;
        ensure!(after.calls > before.calls, "the operator has restarted");
        let sample = [
            after.memory as u64 / 1024,
            (after.calls - before.calls) as u64,
            after.series as u64,
            objects as u64,
        ];
        say(format!("after {:.0?}: {sample:?}", begin.elapsed()));
        samples.push(sample);
        before = after;
    }
    ensure_level(&RESOURCES, &[("the operator", samples)].into())?;

    std::thread::sleep(Duration::from_secs(60));
    let calls = cost()?.calls - before.calls;
    say(format!("{calls} API requests in the minute afterwards"));
    ensure!(calls <= CALLS_A_MINUTE_MAX, "it does not come to rest");
    ensure!(
        stage.operator.lease_holder()? == Some(acting),
        "the operator has lost its lease"
    );
    let expired = load.finish(&ensemble.addresses()?)?.expired;
    ensure!(expired == 0, "{expired} sessions have expired");
    stage.passed()
}

fn round(ensemble: &Ensemble<'_>, number: usize, random: &mut Rng) -> Result<()> {
    let mut changes = ROUND;
    random.shuffle(&mut changes);
    for change in changes {
        make(ensemble, change, number).with_context(|| format!("{change:?} of {changes:?}"))?;
        // Edits also come while the operator is at work.
        if random.bool() {
            ensemble.wait_at_rest(AT_REST)?;
        }
    }
    ensemble.wait_at_rest(AT_REST)?;
    make(ensemble, Change::Observers(1), number)?;
    make(ensemble, Change::Voters(3), number)?;
    ensemble.wait_at_rest(AT_REST).map(drop)
}

fn make(ensemble: &Ensemble<'_>, change: Change, round: usize) -> Result<()> {
    let namespace = ensemble.namespace;
    match change {
        Change::Config => {
            ensemble.patch(&json!({"config": {"snapCount": (10_000 + round).to_string()}}))
        }
        Change::Labels => ensemble.patch(&json!({"pod": {"labels": {"round": round.to_string()}}})),
        Change::Observers(count) => ensemble.scale(count),
        Change::Voters(count) => ensemble.patch(&json!({"voters": {"replicas": count}})),
        Change::DeletePod(state) => {
            // Beside a restart, this would cost the quorum, and the clients their sessions.
            let members = ensemble.wait_at_rest(AT_REST)?.members();
            let member = members.iter().find(|it| it.state == state);
            let pod = ensemble.pod(member.with_context(|| format!("no {state}"))?.id);
            namespace.kubectl(&["delete", "pod", &pod])?;
            let what = format!("pod {pod} to return");
            let returned = || namespace.get("pod", &pod);
            namespace.cluster.wait(&what, AT_REST, returned)?;
            namespace.wait_pod_ready(&pod)
        }
        Change::Neighbour => {
            let wanted = Wanted {
                more: "  storage: {size: 1Gi, whenDeleted: Delete}\n".into(),
                ..Wanted::new(1, 0)
            };
            let neighbour = Ensemble::create(namespace, &format!("next{round}"), &wanted)?;
            neighbour.wait_at_rest(AT_REST)?;
            let delete = ["delete", KIND, &neighbour.name, "--cascade=foreground"];
            namespace.kubectl(&delete).map(drop)
        }
    }
}

fn number(variable: &str) -> Result<Option<u64>> {
    let number = std::env::var(variable).ok().map(|text| text.parse());
    number
        .transpose()
        .with_context(|| format!("{variable} must be a number"))
}
