//! The members reject the superuser password, because its Secret was lost and created again.

use std::cell::Cell;

use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::Timestamp;
use operator::contact::Contact;
use operator::kubernetes::context::{Context, ReconcileCache};
use operator::kubernetes::members::Members;
use operator::kubernetes::pass::pass;
use operator::membership::{Membership, Role, ServerId};
use operator::observed::query::Report;
use operator::observed::{Answer, State};
use operator::plan::Step;
use operator::reconfigure::{Change, NO_AUTH, ReconfigError};
use serde_json::json;

use super::{Api, ENSEMBLE, begin, one_pass, step};

/// Three healthy voters that know another password. Their membership also has observer 4.
pub(super) struct Denying;

impl Members for Denying {
    async fn ask(&self, contact: &Contact) -> Option<Report> {
        let id = (1..=3).find(|id| contact.address == format!("10.0.0.{id}:2181"))?;
        let line = |id: u32| {
            let role = if id == 4 { "observer" } else { "participant" };
            let host = format!("demo-{id}.demo-headless.ns.svc.cluster.local");
            format!("server.{id}={host}:2888:3888:{role};2181\n")
        };
        let lines = (1..=4).map(line).collect::<String>() + "version=100000000";
        Some(Report {
            id: Some(ServerId(id)),
            certificates: Vec::new(),
            answer: Answer {
                state: if id == 3 {
                    State::Leader
                } else {
                    State::Follower
                },
                zxid: 1 << 32,
                config_version: Some(1 << 32),
                ..Answer::default()
            },
            membership: Some(Membership::parse(&lines).unwrap()),
        })
    }

    async fn reconfigure(&self, _: &[Contact], _: &str, _: &Change) -> Result<(), ReconfigError> {
        Err(ReconfigError::Refused(NO_AUTH))
    }
}

/// An ensemble that has just rejected a step, and that step.
async fn rejected() -> (Api, Context<Denying>, ReconcileCache, Option<Step>) {
    let (api, ctx) = begin();
    api.edit(ENSEMBLE, |it| {
        it["spec"] =
            json!({"voters": {"replicas": 3}, "observers": {"replicas": 1}, "tls": super::plain()});
    });
    let mut memory = ReconcileCache::default();
    step(&api, &ctx, &mut memory).await;
    step(&api, &ctx, &mut memory).await;
    for id in 1..=3 {
        api.edit(&format!("pods/demo-{id}"), |it| {
            let ready = json!([{"type": "Ready", "status": "True"}]);
            it["status"] = json!({"podIP": format!("10.0.0.{id}"), "conditions": ready});
        });
    }
    // The volume of observer 4 cannot be attached, so it is scaled away.
    api.edit(ENSEMBLE, |it| {
        it["spec"]["observers"]["replicas"] = json!(0)
    });
    let ctx = Context::new(api.client(), Denying, ctx.settings.clone());
    let mut next = one_pass(&api, &ctx, &mut memory).await.unwrap().plan.next;
    if matches!(next, Some(Step::Render { .. })) {
        next = one_pass(&api, &ctx, &mut memory).await.unwrap().plan.next;
    }
    assert!(matches!(next, Some(Step::Remove { .. })), "{next:?}");
    (api, ctx, memory, next)
}

#[tokio::test]
async fn a_new_pod_that_never_serves_does_not_keep_the_password_from_the_others() {
    let (api, ctx, mut memory, next) = rejected().await;
    // The pod of observer 4 is created again, with the new password. For a while it may still come
    // up.
    api.edit("pods/demo-4", |it| it["metadata"]["uid"] = json!("second"));
    assert_eq!(
        one_pass(&api, &ctx, &mut memory).await.unwrap().plan.next,
        next
    );
    let later = Timestamp::from_second(1_003_600).unwrap();
    let outcome = pass(&ctx, api.ensemble(), api.view(), &mut memory, later).await;
    let restart = Step::Restart { id: ServerId(1) };
    assert_eq!(outcome.unwrap().plan.next, Some(restart));
}

#[tokio::test]
async fn a_new_pod_that_got_the_old_password_is_restarted_again() {
    let (api, ctx, mut memory, mut next) = rejected().await;
    // Member 1 has restarted, but the kubelet's cache still had its previous file.
    api.edit("pods/demo-1", |it| it["metadata"]["uid"] = json!("second"));
    assert_eq!(
        one_pass(&api, &ctx, &mut memory).await.unwrap().plan.next,
        next
    );
    for second in [1_003_600, 1_007_200] {
        let later = Timestamp::from_second(second).unwrap();
        let outcome = pass(&ctx, api.ensemble(), api.view(), &mut memory, later).await;
        next = outcome.unwrap().plan.next;
    }
    assert_eq!(next, Some(Step::Restart { id: ServerId(1) }));
}

/// With another `sessionSecret`, the member would tell all clients that their sessions have
/// expired.
#[tokio::test]
async fn the_passwords_of_sessions_outlast_that_of_the_superuser() {
    const DIGEST: &str = "DigestAuthenticationProvider.superDigest";
    let (api, ctx) = begin();
    let mut memory = ReconcileCache::default();
    step(&api, &ctx, &mut memory).await;
    step(&api, &ctx, &mut memory).await;
    let setting = |key: &str| {
        api.object("secrets/demo-servers")["data"][key]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let (digest, secret) = (setting(DIGEST), setting("sessionSecret"));
    api.lose("secrets/demo-super");
    api.lose("pods/demo-1");
    step(&api, &ctx, &mut memory).await;
    assert_ne!(setting(DIGEST), digest);
    assert_eq!(setting("sessionSecret"), secret);
}

/// Member 2 was written off with its node, and its pod was evicted. Now the node is back. Neither
/// other voter can be spared to learn the password, so member 2 can never be removed.
#[tokio::test]
async fn a_voter_that_was_written_off_is_started_if_the_password_keeps_it_from_leaving() {
    let (api, ctx, mut memory, mut next) = rejected().await;
    api.lose("pods/demo-4");
    api.lose("persistentvolumeclaims/data-demo-4");
    api.lose("pods/demo-2");
    api.edit("persistentvolumeclaims/data-demo-2", |it| {
        let why = json!("replaced: its node n2 is lost");
        it["metadata"]["annotations"]["zookeeper.ensemble.dev/retired"] = why;
    });
    for second in [1_000_001, 1_003_600, 1_007_200] {
        let later = Timestamp::from_second(second).unwrap();
        let outcome = pass(&ctx, api.ensemble(), api.view(), &mut memory, later).await;
        next = outcome.unwrap().plan.next;
    }
    let ids = vec![ServerId(2)];
    assert_eq!(next, Some(Step::Start { ids }));
}

/// Member 1 as the only voter, with the password that it was started with. Observer 2 never runs.
struct Single {
    password: Vec<u8>,
    has_observer: Cell<bool>,
}

impl Members for Single {
    async fn ask(&self, contact: &Contact) -> Option<Report> {
        let mut report = Denying.ask(contact).await?;
        report.answer.state = State::Leader;
        let servers = &mut report.membership.as_mut()?.servers;
        servers.get_mut(&ServerId(2))?.role = Role::Observer;
        servers.retain(|id, _| id.0 == 1 || (id.0 == 2 && self.has_observer.get()));
        Some(report)
    }

    async fn reconfigure(
        &self,
        _: &[Contact],
        password: &str,
        change: &Change,
    ) -> Result<(), ReconfigError> {
        if password.as_bytes() != self.password.as_slice() {
            return Err(ReconfigError::Refused(NO_AUTH));
        }
        self.has_observer.set(change.leaving.is_empty());
        Ok(())
    }
}

fn scale(api: &Api, observers: u32) {
    api.edit(ENSEMBLE, |it| {
        it["spec"]["observers"] = json!({"replicas": observers})
    });
}

async fn single_with_observer() -> (Api, Context<Single>, ReconcileCache) {
    let (api, ctx) = begin();
    scale(&api, 1);
    let mut memory = ReconcileCache::default();
    step(&api, &ctx, &mut memory).await;
    step(&api, &ctx, &mut memory).await;
    api.edit("pods/demo-1", |it| {
        let ready = json!([{"type": "Ready", "status": "True"}]);
        it["status"] = json!({"podIP": "10.0.0.1", "conditions": ready});
    });
    api.edit("pods/demo-2", |it| {
        let full = json!({"type": "PodScheduled", "status": "False", "reason": "Unschedulable"});
        it["status"] = json!({"conditions": [full]});
    });
    let secret: Secret = serde_json::from_value(api.object("secrets/demo-super")).unwrap();
    let single = Single {
        password: secret.data.unwrap().into_values().next().unwrap().0,
        has_observer: Cell::new(true),
    };
    let ctx = Context::new(api.client(), single, ctx.settings.clone());
    (api, ctx, memory)
}

#[tokio::test]
async fn the_only_voter_is_not_restarted_after_the_secret_was_restored() {
    let (api, ctx, mut memory) = single_with_observer().await;
    let backup = api.object("secrets/demo-super");
    // The observer finds no node and is scaled away. That is rejected until the Secret is restored.
    api.lose("secrets/demo-super");
    scale(&api, 0);
    for _ in 0..3 {
        one_pass(&api, &ctx, &mut memory).await.unwrap();
    }
    assert!(ctx.members.has_observer.get());
    api.put("secrets/demo-super", backup);
    one_pass(&api, &ctx, &mut memory).await.unwrap();
    assert!(!ctx.members.has_observer.get());
    api.lose("pods/demo-2");
    api.lose("persistentvolumeclaims/data-demo-2");
    // Later there is room for it.
    scale(&api, 1);
    one_pass(&api, &ctx, &mut memory).await.unwrap();
    let next = one_pass(&api, &ctx, &mut memory).await.unwrap().plan.next;
    assert!(matches!(next, Some(Step::Join { .. })), "{next:?}");
}

#[tokio::test]
async fn the_membership_changes_while_the_members_still_have_the_last_password() {
    let (api, ctx, mut memory) = single_with_observer().await;
    for second in [1_000_000, 1_000_046] {
        let later = Timestamp::from_second(second).unwrap();
        pass(&ctx, api.ensemble(), api.view(), &mut memory, later)
            .await
            .unwrap();
    }
    api.edit("secrets/demo-super", |it| {
        it["data"]["password"] = json!("bmV3")
    });
    scale(&api, 0);
    for _ in 0..3 {
        one_pass(&api, &ctx, &mut memory).await.unwrap();
    }
    assert!(!ctx.members.has_observer.get() && api.has("pods/demo-1"));
}
