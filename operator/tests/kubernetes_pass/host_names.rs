//! Members that were started under a host name that does not resolve.

use std::sync::Mutex;

use operator::contact::Contact;
use operator::kubernetes::context::{Context, ReconcileCache};
use operator::kubernetes::members::Members;
use operator::membership::{Membership, ServerId};
use operator::observed::query::Report;
use operator::observed::{Answer, State};
use operator::reconfigure::{Change, ReconfigError};
use serde_json::json;

use super::{ENSEMBLE, begin, one_pass};

#[tokio::test]
async fn a_restart_that_fails_is_tried_again() {
    let (api, mut ctx) = begin();
    ctx.settings.cluster_domain = "wrong.domain".into();
    for _ in 0..3 {
        one_pass(&api, &ctx, &mut ReconcileCache::default())
            .await
            .unwrap();
    }
    // The member looks for itself under a name that does not resolve.
    ctx.settings.cluster_domain = "cluster.local".into();
    api.refuse("delete pods/demo-1", 403);
    for _ in 0..2 {
        let outcome = one_pass(&api, &ctx, &mut ReconcileCache::default())
            .await
            .unwrap();
        assert_eq!(outcome.plan.to_string(), "restart member 1");
        assert!(outcome.done.unwrap().is_err());
    }
}

/// A member that leads alone under a name that does not resolve, and records the requested change
/// of the membership.
#[derive(Default)]
pub(super) struct Alone(Mutex<Vec<Change>>);

impl Members for Alone {
    async fn ask(&self, _: &Contact) -> Option<Report> {
        let host = "demo-1.demo-headless.ns.svc.wrong.domain";
        let text = format!("server.1={host}:2888:3888:participant\nversion=100000000");
        let answer = Answer {
            state: State::Leader,
            zxid: 1 << 32,
            config_version: Some(1 << 32),
            ..Answer::default()
        };
        Some(Report {
            id: Some(ServerId(1)),
            certificates: Vec::new(),
            answer,
            membership: Membership::parse(&text).ok(),
        })
    }

    async fn reconfigure(&self, _: &[Contact], _: &str, it: &Change) -> Result<(), ReconfigError> {
        self.0.lock().unwrap().push(it.clone());
        Ok(())
    }
}

#[tokio::test]
async fn a_lone_voter_gets_its_right_name_before_another_one_starts() {
    let (api, ctx) = begin();
    for _ in 0..2 {
        one_pass(&api, &ctx, &mut ReconcileCache::default())
            .await
            .unwrap();
    }
    api.edit("pods/demo-1", |pod| {
        pod["status"] = json!({"podIP": "10.0.0.1"})
    });
    api.edit(ENSEMBLE, |more| {
        more["spec"]["voters"]["replicas"] = json!(3)
    });
    let ctx = Context::new(api.client(), Alone(Mutex::default()), ctx.settings);
    while ctx.members.0.lock().unwrap().is_empty() {
        let outcome = one_pass(&api, &ctx, &mut ReconcileCache::default())
            .await
            .unwrap();
        assert!(outcome.done.is_some(), "{:?}", outcome.plan);
    }
    let host = "demo-1.demo-headless.ns.svc.cluster.local";
    let right = format!("server.1={host}:2888:3888:participant");
    assert_eq!(ctx.members.0.lock().unwrap()[0].joining, [right]);
    assert!(!api.was_sent("patch configmaps/demo-2.zoo.cfg"));
}
