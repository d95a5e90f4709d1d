//! Leader election between operators: only the holder of the lease is active.
//!
//! A lease alone does not fence off its former holder: a process that was suspended still believes
//! in a lease that it has lost. So every write first asks [`Fence`], which knows until when the
//! lease is certainly ours, and the writes themselves carry preconditions. Renewals have their own
//! client and task, so that nothing else can delay them.
//!
//! Other machines' clocks are not trusted. A lease counts as expired when its record has not
//! changed for its duration, measured here from when we first saw the record.

use std::time::Duration;

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::backend::Class;
use crate::kubernetes::api::{ApiError, call_within};

/// Names the lease and this process.
#[derive(Clone, Debug)]
pub struct LeaseName {
    /// `metadata.name`.
    pub name: String,
    /// `metadata.namespace`.
    pub namespace: String,
    /// The name of this process as holder. No two running processes may share it.
    pub identity: String,
}

/// Tells whether this process may act.
#[derive(Clone, Debug)]
pub struct Fence(Option<watch::Receiver<Option<Instant>>>);

impl Fence {
    /// A fence that is always open, for a process that is alone.
    pub fn open() -> Self {
        Self(None)
    }

    /// True if the lease is certainly ours.
    pub fn holds(&self) -> bool {
        self.0
            .as_ref()
            .is_none_or(|until| until.borrow().is_some_and(|until| Instant::now() < until))
    }

    /// Fails if the lease is not certainly ours.
    pub fn check(&self, what: &str) -> Result<(), ApiError> {
        if self.holds() {
            return Ok(());
        }
        Err(ApiError {
            what: what.to_owned(),
            why: "this operator no longer holds the lease".into(),
            class: Class::Deposed,
        })
    }

    /// Waits until this process gets the lease for the first time.
    pub async fn acquired(&mut self) {
        if let Some(until) = &mut self.0 {
            // An error means that the keeper has ended, and the process with it.
            let _ = until.wait_for(Option::is_some).await;
        }
    }
}

/// Acquires and renews the lease.
pub struct Keeper {
    api: Api<Lease>,
    name: LeaseName,
    until: watch::Sender<Option<Instant>>,
    seen: Option<View>,
}

/// A record of the lease, and since when it has not changed.
#[derive(Clone, Debug)]
struct View {
    lease: Lease,
    since: Instant,
}

/// The next action on the lease.
#[derive(Debug, PartialEq)]
enum Move {
    /// There is no lease: create it.
    Create,
    /// The lease is ours, free or expired: write this record.
    Write(LeaseSpec),
    /// Another operator holds it.
    Wait,
}

impl Keeper {
    /// Creates a keeper and the fence that it controls. Nothing else may use `client`.
    pub fn new(client: Client, name: LeaseName) -> (Self, Fence) {
        let (until, fence) = watch::channel(None);
        let keeper = Self {
            api: Api::namespaced(client, &name.namespace),
            name,
            until,
            seen: None,
        };
        (keeper, Fence(Some(fence)))
    }

    /// Keeps the lease until `stop` completes, and then releases it. Returns early if the lease is
    /// lost.
    pub async fn keep_until(mut self, stop: impl Future<Output = ()>) -> Option<LeaseLost> {
        let lost = tokio::select! {
            lost = self.keep() => Some(lost),
            () = stop => None,
        };
        if lost.is_none() {
            self.release().await;
        }
        lost
    }

    /// Acquires the lease as soon as possible and renews it. Returns if it could not be renewed in
    /// time; then this process must no longer act, and should end.
    async fn keep(&mut self) -> LeaseLost {
        loop {
            let held = *self.until.borrow();
            let outcome = match held {
                None => self.try_once().await,
                // An answer after that time would be useless.
                Some(until) => tokio::time::timeout_at(until, self.try_once())
                    .await
                    .unwrap_or_else(|_| {
                        Err(ApiError::unanswered("renewing the lease", REQUEST_TIMEOUT))
                    }),
            };
            match (outcome, held) {
                (Ok(true), _) => tokio::time::sleep(RENEW_EVERY).await,
                (Ok(false), Some(_)) => {
                    self.until.send_replace(None);
                    return LeaseLost("another operator has taken it".into());
                }
                (Ok(false), None) => tokio::time::sleep(RETRY_EVERY).await,
                (Err(error), None) => {
                    tracing::warn!(lease = self.name.name, %error, "cannot read or acquire the lease; retrying");
                    tokio::time::sleep(RETRY_EVERY).await;
                }
                (Err(error), Some(until)) if Instant::now() + RETRY_EVERY >= until => {
                    self.until.send_replace(None);
                    return LeaseLost(format!("it could not be renewed in time: {error}"));
                }
                (Err(error), Some(_)) => {
                    tracing::warn!(lease = self.name.name, %error, "cannot renew the lease; retrying");
                    // Our write may have arrived nevertheless.
                    self.seen = None;
                    tokio::time::sleep(RETRY_EVERY).await;
                }
            }
        }
    }

    /// Releases the lease, so that another operator does not have to wait until it expires.
    async fn release(mut self) {
        self.until.send_replace(None);
        let freed = tokio::time::timeout(REQUEST_TIMEOUT, self.free()).await;
        let late = |_| Err(ApiError::unanswered("releasing the lease", REQUEST_TIMEOUT));
        if let Err(error) = freed.unwrap_or_else(late) {
            tracing::warn!(lease = self.name.name, %error, "cannot release the lease; if it is ours, it will expire");
        }
    }

    /// Takes our name off the lease. The last view may be outdated: a stop can cut a write short,
    /// and that write still arrives, perhaps even after the look.
    async fn free(&mut self) -> Result<(), ApiError> {
        loop {
            self.look().await?;
            let Some(ours) = self.own_record() else {
                return Ok(());
            };
            let free = LeaseSpec {
                holder_identity: None,
                renew_time: Some(MicroTime(Timestamp::now())),
                ..ours.clone()
            };
            if self.write(free).await?.is_some() {
                return Ok(());
            }
        }
    }

    /// Tries once to acquire or renew the lease. Returns true if it is ours afterwards.
    async fn try_once(&mut self) -> Result<bool, ApiError> {
        let holds = self.until.borrow().is_some();
        if !holds || self.seen.is_none() {
            self.look().await?;
        }
        // The lease counts from before the request, because the answer may be slow.
        let begun = Instant::now();
        let lease = match next_move(
            self.seen.as_ref(),
            &self.name.identity,
            begun,
            Timestamp::now(),
        ) {
            Move::Wait => return Ok(false),
            Move::Create => self.create().await?,
            Move::Write(spec) => self.write(spec).await?,
        };
        let Some(lease) = lease else {
            // Someone else has written first, so look again. It need not be a rival; any edit of
            // the lease is enough.
            self.seen = None;
            self.look().await?;
            return Ok(holds && self.own_record().is_some());
        };
        self.seen = Some(View {
            lease,
            since: begun,
        });
        self.until
            .send_replace(Some(begun + LEASE_DURATION - MARGIN));
        if !holds {
            tracing::info!(
                lease = self.name.name,
                holder = self.name.identity,
                "acquired the lease"
            );
        }
        Ok(true)
    }

    /// The record that was seen last, if it names this process.
    fn own_record(&self) -> Option<&LeaseSpec> {
        let spec = self.seen.as_ref()?.lease.spec.as_ref()?;
        (spec.holder_identity.as_ref() == Some(&self.name.identity)).then_some(spec)
    }

    async fn look(&mut self) -> Result<(), ApiError> {
        let found = call_within(
            REQUEST_TIMEOUT,
            "reading the lease",
            self.api.get_opt(&self.name.name),
        )
        .await?;
        let before = self.seen.take();
        self.seen = found.map(|lease| match before {
            Some(same)
                if same.lease.metadata.resource_version == lease.metadata.resource_version =>
            {
                same
            }
            _ => View {
                lease,
                since: Instant::now(),
            },
        });
        Ok(())
    }

    async fn create(&self) -> Result<Option<Lease>, ApiError> {
        let lease = Lease {
            metadata: ObjectMeta {
                name: Some(self.name.name.clone()),
                namespace: Some(self.name.namespace.clone()),
                ..ObjectMeta::default()
            },
            spec: Some(taken(
                &LeaseSpec::default(),
                &self.name.identity,
                Timestamp::now(),
            )),
        };
        let post = PostParams::default();
        unless_outdated(
            call_within(
                REQUEST_TIMEOUT,
                "creating the lease",
                self.api.create(&post, &lease),
            )
            .await,
        )
    }

    /// Writes the record, provided that nobody has changed it since it was read.
    async fn write(&self, spec: LeaseSpec) -> Result<Option<Lease>, ApiError> {
        let Some(View { lease, .. }) = &self.seen else {
            return Ok(None);
        };
        let lease = Lease {
            metadata: lease.metadata.clone(),
            spec: Some(spec),
        };
        let post = PostParams::default();
        let write = self.api.replace(&self.name.name, &post, &lease);
        unless_outdated(call_within(REQUEST_TIMEOUT, "writing the lease", write).await)
    }
}

/// Why this process has lost the lease.
#[derive(Debug, thiserror::Error)]
#[error("the lease is lost: {0}")]
pub struct LeaseLost(String);

fn unless_outdated(outcome: Result<Lease, ApiError>) -> Result<Option<Lease>, ApiError> {
    match outcome {
        Ok(lease) => Ok(Some(lease)),
        Err(error) if error.class == Class::Outdated => Ok(None),
        Err(error) => Err(error),
    }
}

/// Decides what to do about the record that was seen. Pure.
fn next_move(seen: Option<&View>, identity: &str, now: Instant, clock: Timestamp) -> Move {
    let Some(View { lease, since }) = seen else {
        return Move::Create;
    };
    let spec = lease.spec.clone().unwrap_or_default();
    let holder = spec
        .holder_identity
        .as_deref()
        .filter(|holder| !holder.is_empty());
    match holder {
        Some(own) if own == identity => Move::Write(LeaseSpec {
            renew_time: Some(MicroTime(clock)),
            lease_duration_seconds: Some(LEASE_DURATION.as_secs() as i32),
            ..spec
        }),
        Some(_) if now < *since + duration(&spec) => Move::Wait,
        _ => Move::Write(taken(&spec, identity, clock)),
    }
}

/// The record with a new holder.
fn taken(before: &LeaseSpec, identity: &str, clock: Timestamp) -> LeaseSpec {
    LeaseSpec {
        holder_identity: Some(identity.to_owned()),
        acquire_time: Some(MicroTime(clock)),
        renew_time: Some(MicroTime(clock)),
        lease_duration_seconds: Some(LEASE_DURATION.as_secs() as i32),
        lease_transitions: Some(before.lease_transitions.map_or(0, |count| count + 1)),
        ..before.clone()
    }
}

/// How long the holder may rely on a record. The record itself says so, since its holder may be of
/// another release.
fn duration(spec: &LeaseSpec) -> Duration {
    let seconds = spec
        .lease_duration_seconds
        .and_then(|seconds| u64::try_from(seconds).ok());
    seconds.map_or(LEASE_DURATION, Duration::from_secs)
}

/// How long others wait after the last renewal before they take over.
const LEASE_DURATION: Duration = Duration::from_secs(15);
/// This process stops acting this much earlier, so that a write in flight is over before anyone
/// else may act.
const MARGIN: Duration = Duration::from_secs(5);
const RENEW_EVERY: Duration = Duration::from_secs(3);
const RETRY_EVERY: Duration = Duration::from_secs(1);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use http::{Method, Request, Response};
    use kube::client::Body;

    use super::*;

    /// The lease in an API server.
    #[derive(Default)]
    struct Stored {
        spec: Option<LeaseSpec>,
        version: u32,
        /// So many writes find that another one has arrived just before them.
        overtaken: u32,
    }

    impl Stored {
        fn answer(&mut self, written: Option<Lease>) -> (u16, Vec<u8>) {
            if let Some(written) = written {
                self.version += self.overtaken.min(1);
                self.overtaken = self.overtaken.saturating_sub(1);
                if written.metadata.resource_version != Some(self.version.to_string()) {
                    let conflict = r#"{"status": "Failure", "reason": "Conflict", "code": 409}"#;
                    return (409, conflict.into());
                }
                self.spec = written.spec;
                self.version += 1;
            }
            let mut lease = Lease::default();
            lease.metadata.resource_version = Some(self.version.to_string());
            lease.spec = self.spec.clone();
            (200, serde_json::to_vec(&lease).unwrap())
        }
    }

    fn keeper(identity: &str, stored: &Arc<Mutex<Stored>>) -> Keeper {
        let stored = Arc::clone(stored);
        let service = tower::service_fn(move |request: Request<Body>| {
            let stored = Arc::clone(&stored);
            async move {
                let is_write = request.method() == Method::PUT;
                let body = request.into_body().collect_bytes().await.unwrap();
                let written = is_write.then(|| serde_json::from_slice(&body).unwrap());
                let (code, answer) = stored.lock().unwrap().answer(written);
                Response::builder().status(code).body(Body::from(answer))
            }
        });
        let name = LeaseName {
            name: "operator".into(),
            namespace: "ns".into(),
            identity: identity.into(),
        };
        Keeper::new(Client::new(service, "ns"), name).0
    }

    #[tokio::test]
    async fn a_stop_during_a_renewal_still_hands_the_lease_over() {
        // The renewal arrives before the release begins, or while it is under way.
        for (arrived, overtaken) in [(1, 0), (0, 1)] {
            let stored = Arc::default();
            let (mut a, mut b) = (keeper("a", &stored), keeper("b", &stored));
            assert!(a.try_once().await.unwrap());
            assert!(!b.try_once().await.unwrap());
            stored.lock().unwrap().version += arrived;
            stored.lock().unwrap().overtaken = overtaken;
            a.release().await;
            assert!(b.try_once().await.unwrap(), "{arrived} {overtaken}");
        }
    }

    #[tokio::test]
    async fn an_operator_that_stands_by_does_not_release_the_lease_of_another() {
        let stored = Arc::default();
        let (mut a, mut b) = (keeper("a", &stored), keeper("b", &stored));
        assert!(a.try_once().await.unwrap());
        assert!(!b.try_once().await.unwrap());
        b.release().await;
        assert!(!keeper("c", &stored).try_once().await.unwrap());
    }

    fn record(holder: Option<&str>, seconds: i32, transitions: i32) -> Lease {
        Lease {
            spec: Some(LeaseSpec {
                holder_identity: holder.map(str::to_owned),
                lease_duration_seconds: Some(seconds),
                lease_transitions: Some(transitions),
                ..LeaseSpec::default()
            }),
            ..Lease::default()
        }
    }

    fn clock() -> Timestamp {
        Timestamp::from_second(1_000_000).unwrap()
    }

    /// The holder and the transition count of the record that would be written.
    fn written(step: &Move) -> Option<(&str, i32)> {
        let Move::Write(spec) = step else { return None };
        Some((spec.holder_identity.as_deref()?, spec.lease_transitions?))
    }

    #[test]
    fn a_lease_of_another_is_left_alone_until_it_has_stood_still_for_its_duration() {
        let since = Instant::now();
        let seen = View {
            lease: record(Some("b"), 7, 3),
            since,
        };
        let at = |seconds| {
            next_move(
                Some(&seen),
                "a",
                since + Duration::from_secs(seconds),
                clock(),
            )
        };
        assert_eq!(at(6), Move::Wait);
        assert_eq!(written(&at(7)), Some(("a", 4)));
    }

    #[test]
    fn a_free_lease_is_taken_at_once_and_an_own_one_is_renewed() {
        let since = Instant::now();
        let next = |lease| next_move(Some(&View { lease, since }), "a", since, clock());
        assert_eq!(written(&next(record(None, 15, 3))), Some(("a", 4)));
        assert_eq!(written(&next(record(Some(""), 15, 3))), Some(("a", 4)));
        assert_eq!(written(&next(record(Some("a"), 15, 3))), Some(("a", 3)));
        assert_eq!(next_move(None, "a", since, clock()), Move::Create);
    }

    #[test]
    fn the_fence_closes_before_anybody_else_may_act() {
        let (until, fence) = watch::channel(None);
        let fence = Fence(Some(fence));
        assert!(!fence.holds(), "not before the lease was taken");
        until.send_replace(Some(Instant::now() + Duration::from_secs(60)));
        assert!(fence.check("deleting pod demo-1").is_ok());
        until.send_replace(Some(Instant::now()));
        let error = fence.check("deleting pod demo-1").unwrap_err();
        assert_eq!(error.class, Class::Deposed);
        assert!(Fence::open().holds());
    }
}
