//! The rules for tenants, for the files of SASL, and for clients outside the cluster.

use operator::certificates::Files;
use operator::crd::sharing::IdentityKind::{Certificate, Password};
use operator::plan::{Step, carry_out};
use operator::tenant::{Tenant, identity_kind};
use operator::wanted::desired::desired;
use operator::wanted::sasl::{files, kerberos_image};
use operator::wanted::validate::validate_all;

use crate::demo::{at_rest, valid};

#[test]
fn no_name_leads_to_the_servers_nodes_or_into_another_subtree() {
    let path = |namespace, name| Tenant::new(namespace, name).map(|it| it.path());
    assert_eq!(path("search", "solr.9").unwrap(), "/search/solr.9");
    assert_eq!(path("zookeeper", "grants").unwrap(), "/_zookeeper/grants");
    for odd in [
        "",
        ".",
        "..",
        "a/b",
        "a\nb",
        "a,O=b",
        "a:b",
        "_zookeeper",
        "zookeeper_limits",
    ] {
        assert_eq!((path("a", odd), path(odd, "a")), (None, None), "{odd:?}");
    }
    assert_eq!(path("a.b", "c"), None, "its user would be that of a/b.c");
}

#[test]
fn the_ensemble_says_who_may_ask_and_keeps_its_own_subjects() {
    for (spec, user, is_allowed) in [
        ("", "default.a", false),
        ("access: {}", "default.a", true),
        ("access: {}", "shop.a", false),
        ("access: {namespaces: [shop]}", "shop2.a", false),
        ("access: {namespaces: ['*']}", "shop.demo-client", true),
        ("access: {namespaces: ['*']}", "default.demo-client", false),
        ("access: {}", "default.demo-1", false),
    ] {
        let verdict = Tenant::of_user(user).unwrap().check_allowed(&valid(spec));
        assert_eq!(verdict.is_ok(), is_allowed, "{spec} {user}");
    }
}

#[test]
fn an_identity_that_could_not_connect_is_refused() {
    let kinds = |spec| {
        [None, Some(Certificate), Some(Password)].map(|it| identity_kind(&valid(spec), it).ok())
    };
    assert_eq!(kinds(""), [Some(Password), None, Some(Password)]);
    assert_eq!(
        kinds("tls: {}"),
        [Some(Certificate), Some(Certificate), None]
    );
}

#[test]
fn only_what_servers_read_restarts_them() {
    let hash = |spec| desired(&valid(spec)).voter.hash;
    assert_eq!(
        hash(""),
        hash("services: {externalNames: [zk.example.com]}")
    );
    assert_eq!(
        hash("access: {}"),
        hash("access: {namespaces: [a], maxQuota: {nodes: 5}}")
    );
    assert_ne!(hash("access: {}"), hash("access: {otherClients: Deny}"));
    assert_ne!(hash("sasl: {secretName: a}"), hash("sasl: {secretName: b}"));
}

#[test]
fn mistakes_are_named() {
    for (spec, words) in [
        ("access: {namespaces: ['team-*']}", "is not a namespace"),
        (
            "access: {}, config: {enforceQuota: false}",
            "remove that key",
        ),
        ("access: {}, observers: {external: [9]}", "others run"),
        (
            "observers: {viaFollowers: true, config: {observerMasterPort: 1}}",
            "remove that key",
        ),
        (
            "sasl: {secretName: a, kerberosPrincipal: zk/_HOST@A}",
            "one principal",
        ),
        (
            "sasl: {secretName: a, kerberosPrincipal: zk/a}",
            "one principal",
        ),
        ("services: {externalNames: ['zk:2181']}", "without a port"),
        (
            "services: {externalNames: ['*.example.com']}",
            "without a port",
        ),
        (
            "services: {externalNames: [demo-1.demo-headless.a.svc.cluster.local]}",
            "name of a pod",
        ),
    ] {
        let head = "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata: {name: demo}";
        let problems = validate_all(&format!("{head}\nspec: {{{spec}}}")).unwrap_err();
        assert!(problems[0].message.contains(words), "{spec}: {problems:?}");
    }
}

#[test]
fn an_exposed_ensemble_hides_its_members_in_one_step_and_can_list_them_again() {
    let mut world = at_rest(&valid("services: {advertiseMembers: true}"));
    for (spec, renames) in [
        ("services: {client: {type: NodePort}}", 1),
        (
            "services: {externalNames: [zk.example.com]}, voters: {replicas: 5}",
            0,
        ),
        (
            "services: {client: {type: NodePort}, advertiseMembers: true}",
            1,
        ),
    ] {
        let valid_spec = valid(spec);
        let mut steps = carry_out(&valid_spec, &desired(&valid_spec), &mut world);
        steps.retain(|it| matches!(it, Step::Rename { .. }));
        assert_eq!(steps.len(), renames, "{spec}");
    }
}

#[test]
fn a_password_that_jaas_cannot_hold_is_refused_without_being_shown() {
    let spec = valid("sasl: {secretName: a}").sasl.unwrap();
    for password in [&b"\n"[..], b"hidden\nline", b"hidden${a}", b"hidden\xff"] {
        let words = files(&spec, &[("bob".into(), password.into())].into()).unwrap_err();
        assert!(
            words.contains("bob") && !words.contains("hidden"),
            "{words}"
        );
    }
    assert!(files(&spec, &Files::new()).is_err());
}

#[test]
fn the_image_with_kerberos_follows_from_a_tag_but_not_from_a_digest() {
    assert_eq!(
        kerberos_image("r:5000/n").unwrap(),
        "r:5000/n:latest-kerberos"
    );
    assert_eq!(kerberos_image("n:1-kerberos").unwrap(), "n:1-kerberos");
    assert_eq!(kerberos_image("n:1@sha256:00"), None);
}
