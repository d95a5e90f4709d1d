//! The pure parts of the commands for ensembles: edits of a manifest, the end of a change, and the
//! cleaning of a report.

use operator_model::crd::ZooKeeperEnsemble;
use operator_model::crd::recovery::RecoverFrom;
use operator_model::wanted::validate::parse;
use serde_json::json;
use zke::ensemble::change::{Change, State, replacement};
use zke::ensemble::manifest::edit;
use zke::ensemble::redact::Redactor;

use crate::stage::Stage;

const HEAD: &str = "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata: {name: demo}\n";
const SUSPEND: Change = Change::Suspended(true);

fn demo() -> ZooKeeperEnsemble {
    parse(&format!("{HEAD}spec: {{voters: {{replicas: 3}}}}")).unwrap()
}

fn recover(member: Option<u32>) -> Change {
    let zxid = "0x1a".into();
    Change::Recover(RecoverFrom { member, zxid })
}

#[test]
fn an_edit_touches_nothing_but_its_field() {
    // Each text has «before|after».
    let cases = [
        (
            SUSPEND,
            " # größe\n«|    suspended: true\n»    # three\n    voters: {replicas: 3}",
        ),
        (
            SUSPEND,
            " {«|suspended: true, »voters: {replicas: 3}} # all",
        ),
        (
            SUSPEND,
            "\n  suspended:   «no|true» # at night\n  voters: {}",
        ),
        (SUSPEND, "\n  suspended:«| true» # at night\n  voters: {}"),
        (SUSPEND, "\n  suspended: «~|true»\n  voters: {}"),
        (
            Change::Restart("now".into()),
            "\n  restartedAt: «'a # b'|\"now\"»  # c\n  voters: {}",
        ),
        (
            Change::MoveLeader(4, Some(2)),
            " {«|moveLeaderTo: 2, moveLeaderOfEpoch: 4»}",
        ),
        (
            Change::MoveLeader(4, Some(2)),
            "\n«|  moveLeaderTo: 2\n  moveLeaderOfEpoch: 4\n»  voters: {}",
        ),
        (
            recover(None),
            "\n  voters: {}\n  repair: {«|recoverFrom: {zxid: \"0x1a\"}»}",
        ),
        (
            recover(Some(2)),
            "\n  repair:«| {recoverFrom: {member: 2, zxid: \"0x1a\"}}»\n    # afterNodeLost: 1m\n  voters: {}",
        ),
        (
            recover(None),
            "\n  voters: {}\n  repair:\n    recoverFrom:\n      member: «1|null» # best\n      zxid: \"«0x5|0x1a»\" # then",
        ),
    ];
    let other = "kind: Service # grün\nspec:\n  suspended: false\n";
    for (change, spec) in cases {
        for (mark, end) in [("", "\n"), ("\u{feff}", "\r\n")] {
            let both = format!("{mark}# ours\n{other}---\n{HEAD}spec:{spec}\n---\n{other}")
                .replace('\n', end);
            let without = |side| {
                let parts = both.split(['«', '|', '»']).enumerate();
                parts
                    .filter(|(at, _)| at % 3 != side)
                    .map(|(_, it)| it)
                    .collect::<String>()
            };
            assert_eq!(edit(&without(2), &demo(), &change).expect(spec), without(1));
        }
    }
}

#[test]
fn a_list_in_json_stays_json() {
    let mut list = json!({"kind": "List", "items": [{"kind": "Service", "spec": {}}, demo()]});
    let edited = edit(&format!("{list:#}"), &demo(), &recover(Some(1))).unwrap();
    list["items"][1]["spec"]["repair"]["recoverFrom"] = json!({"member": 1, "zxid": "0x1a"});
    assert_eq!(edited.parse::<serde_json::Value>().unwrap(), list);
}

#[test]
fn an_edit_that_would_change_more_or_have_no_effect_is_refused() {
    for (head, spec, words) in [
        (HEAD, "&shared {voters: {}}", "anchor"),
        (
            HEAD,
            "{voters: {}, <<: {repair: {afterNodeLost: 5m}}}",
            "merge key",
        ),
        (HEAD, "{voters: {replicas: 2}}", "spec.voters.replicas"),
        (HEAD, "{voters: ", "not valid YAML"),
        (
            &HEAD.replace("demo", "other"),
            "{voters: {}}",
            "another ensemble",
        ),
    ] {
        let error = edit(&format!("{head}spec: {spec}"), &demo(), &recover(None)).unwrap_err();
        assert!(error.to_string().contains(words), "{spec}: {error}");
    }
}

#[test]
fn a_change_ends_only_with_a_status_that_answers_it() {
    let restart = || Change::Restart("now".into());
    let move_leader = Change::MoveLeader;
    for (change, observed, condition, wanted) in [
        (restart(), 1, "Ready True AtRest", "Underway"),
        (restart(), 2, "Ready True AtRest", "Done"),
        (restart(), 1, "Stalled True BadTemplate", "Underway"),
        (restart(), 2, "Stalled True BadTemplate", "Stuck"),
        (restart(), 2, "Stalled True DeadlineExceeded", "Underway"),
        (move_leader(5, None), 2, "Ready True AtRest", "Underway"),
        (move_leader(4, None), 2, "Ready True AtRest", "Done"),
        (move_leader(4, Some(1)), 2, "Ready True AtRest", "Done"),
        (move_leader(4, Some(2)), 2, "Ready True AtRest", "Stuck"),
        (
            move_leader(5, Some(2)),
            2,
            "LeaderNotMoved True MoveRefused",
            "Stuck",
        ),
        (
            move_leader(5, None),
            2,
            "LeaderNotMoved True OutsideZone",
            "Underway",
        ),
        (SUSPEND, 2, "Ready False Suspending", "Underway"),
        (SUSPEND, 2, "Ready False Suspended", "Done"),
        (recover(None), 2, "Stalled True QuorumLost", "Underway"),
        (recover(None), 2, "Stalled True SeedFailed", "Stuck"),
        (recover(None), 2, "RecoveryRefused True NoSuchCopy", "Stuck"),
        (recover(None), 2, "Ready True AtRest", "Stuck"),
    ] {
        let (mut ensemble, it) = (demo(), Vec::from_iter(condition.split(' ')));
        let it = json!({"type": it[0], "status": it[1], "reason": it[2], "message": "", "lastTransitionTime": "2020-01-01T00:00:00Z"});
        let status =
            json!({"observedGeneration": observed, "epoch": 5, "leader": 1, "conditions": [it]});
        ensemble.status = serde_json::from_value(status).unwrap();
        ensemble.metadata.generation = Some(2);
        assert!(matches!(change.state(&ensemble), State::Underway(_)));
        ensemble.spec = change.applied(&ensemble.spec);
        let state = format!("{:?}", change.state(&ensemble));
        assert!(
            state.starts_with(wanted),
            "{change:?} with {condition}: {state}"
        );
    }
}

#[test]
fn the_free_text_of_a_manifest_is_hidden_wherever_it_shows() {
    let mut redactor = Redactor::default();
    let container = json!({"name": "sidecar", "env": [{"name": "A", "value": "LEAK-env"}], "args": ["LEAK-arg"], "workingDir": "LEAK"});
    let clean = redactor.object(json!({
        "metadata": {"annotations": {"note": "LEAK-note", "team": "zookeeper"}},
        "spec": {
            "config": {"tickTime": 500, "initLimit": "LEAK-\"typo", "unknown": "LEAK-key"},
            "voters": {"config": {"sessionSecret": 4711}, "pod": {"overrides": {"spec": {"containers": [container]}}}},
            "backup": {"url": "s3://LEAK:LEAK/LEAK@bucket/path?sig=LEAK"},
        },
        "status": {
            "acceptedSpec": r#"{"voters":{"config":{"a":"LEAK-old"}}}"#, "message": r#"it is "LEAK-\"typo""#,
            "workingTemplate": r#"{"voters":{"config":{"a":"LEAK-older"}}}"#,
        },
    }));
    let log =
        redactor.text("sidecar zookeeper_up LEAK-env,LEAK-arg 'LEAK-note' LEAK-key LEAK-old 4711");
    let all = format!("{clean} {log}");
    assert!(!all.contains("LEAK") && !all.contains("4711"), "{all}");
    for kept in [r#""tickTime":500"#, "bucket/path", "sidecar zookeeper_up"] {
        assert!(all.contains(kept), "{all}");
    }
}

#[test]
fn a_log_loses_what_looks_like_a_secret_and_keeps_the_rest() {
    let redactor = Redactor::default();
    for line in [
        "ssl.keyStore.password = two LEAK",
        r#"{"fields":"{\"session_token\":\"LEAK\"}"}"#,
        "<AWSAccessKeyId>LEAK</AWSAccessKeyId>",
        "GET https://store.test/a?sv=1&sig=LEAK@LEAK failed",
        "acl=digest:solr:LEAKaaaaaaaaaaaaaaaaaaaaaa+=:cdrwa",
        "-----BEGIN KEY-----\nLEAK\n-----END KEY-----",
    ] {
        let clean = redactor.text(&format!("first\n{line}\nlast\n"));
        assert!(
            !clean.contains("LEAK") && clean.starts_with("first\n") && clean.ends_with("\nlast\n"),
            "{clean}"
        );
    }
    let usual = "12:00:01 WARN wrong password from=10.0.0.1:5 zxid=0x1a at s3://a/b\n";
    assert_eq!(redactor.text(usual), usual);
}

#[test]
fn suspending_warns_of_a_backup_that_fails() {
    let (stage, mut ensemble) = (Stage::without_server(), demo());
    let failing = json!({"type": "BackedUp", "status": "False", "reason": "ShippingFails", "message": "no bucket", "lastTransitionTime": "2020-01-01T00:00:00Z"});
    ensemble.status = serde_json::from_value(json!({"conditions": [failing]})).unwrap();
    stage.write("status.yaml", serde_yaml::to_string(&ensemble).unwrap());
    let (code, said) = stage.run("flock lock zke suspend .");
    let warning = said.lines().next().unwrap();
    assert!(
        code == 6 && warning.contains("not in the backup") && warning.ends_with("no bucket"),
        "{said}"
    );
}

#[test]
fn a_replacement_is_done_when_the_successor_votes_even_if_other_volumes_cannot_grow() {
    let voter = |id: u32, state: &str| json!({"id": id, "role": "voter", "state": state, "clientAddress": ""});
    let old = serde_json::from_value(voter(1, "follower")).unwrap();
    for (successor, is_done) in [("observer", false), ("follower", true)] {
        let members = [
            voter(2, "leader"),
            voter(3, "follower"),
            voter(4, successor),
        ];
        let status = json!({"members": members, "plan": {"lastError": "the class cannot resize"}});
        let mut ensemble = demo();
        ensemble.status = Some(serde_json::from_value(status).unwrap());
        let state = replacement(&ensemble, &old, &mut false);
        assert_eq!(state == State::Done, is_done, "{state:?}");
    }
}
