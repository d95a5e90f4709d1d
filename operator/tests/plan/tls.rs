//! The way between plain connections and TLS.

use expect_test::expect;
use operator::membership::ServerId;
use operator::observed::certificates::CertStep;
use operator::observed::{Instance, Observed};
use operator::plan::{Step, carry_out, next};
use operator::stage::{Clients, Servers, TlsStage};
use operator::wanted::desired::desired;
use operator::wanted::valid_spec::ValidSpec;

use super::{at_rest, check, member, valid};

fn at(servers: Servers, spec: &str) -> ValidSpec {
    let mut valid_spec = valid(spec);
    valid_spec.tls.stage.servers = servers;
    valid_spec
}

fn said(spec: &ValidSpec, world: &Observed) -> String {
    next(spec, &desired(spec), world).to_string()
}

const SERVERS: &str = "tls: {clients: Disabled}";

#[test]
fn tls_comes_in_three_rolling_restarts() {
    check(
        "",
        "tls: {}",
        expect![[r#"
        switch to: between servers accept both and dial plain, with clients accept both
        restart member 1
        start member 1
        restart member 2
        start member 2
        restart member 3
        start member 3
        switch to: between servers accept both and dial TLS, with clients TLS only
        restart member 1
        start member 1
        restart member 3
        start member 3
        restart member 2
        start member 2
        switch to: between servers TLS only, with clients TLS only
        restart member 1
        start member 1
        restart member 2
        start member 2
        restart member 3
        start member 3
    "#]],
    );
}

#[test]
fn tls_goes_the_same_way_back() {
    let (mut world, to) = (
        at_rest(&at(Servers::TlsOnly, SERVERS)),
        at(Servers::TlsOnly, ""),
    );
    let mut steps = carry_out(&to, &desired(&to), &mut world);
    steps.retain(|step| matches!(step, Step::Shift(_)));
    let clients = Clients::Plain;
    let expected = [Servers::DialTls, Servers::AcceptBoth, Servers::Plain];
    assert_eq!(
        steps,
        expected.map(|servers| Step::Shift(TlsStage { servers, clients }))
    );
}

#[test]
fn a_single_voter_restarts_only_once() {
    check(
        "voters: {replicas: 1}",
        "voters: {replicas: 1}, tls: {}",
        expect![[r#"
            switch to: between servers accept both and dial plain, with clients accept both
            restart member 1
            switch to: between servers TLS only, with clients TLS only
            start member 1
        "#]],
    );
}

#[test]
fn a_member_that_is_down_stops_the_way_to_more_tls_but_not_the_way_back() {
    let mut world = at_rest(&at(Servers::TlsOnly, SERVERS));
    let down = member(&mut world, 1);
    (down.instance, down.answer) = (Instance::Failed, None);
    expect!["member 1 is down; retrying"]
        .assert_eq(&said(&at(Servers::TlsOnly, "tls: {}"), &world));
    expect!["switch to: between servers accept both and dial TLS, with clients no TLS"]
        .assert_eq(&said(&at(Servers::TlsOnly, ""), &world));
}

#[test]
fn a_member_without_a_certificate_is_not_restarted() {
    let mut world = at_rest(&at(Servers::TlsOnly, SERVERS));
    world.certificates.lacking.insert(ServerId(1));
    let to = at(Servers::TlsOnly, &format!("{SERVERS}, restartedAt: now"));
    expect!["cannot restart member 1 yet: it has no valid certificate"]
        .assert_eq(&said(&to, &world));
}

#[test]
fn a_certificate_step_that_fails_takes_turns_with_the_other_steps() {
    let spec = at(Servers::TlsOnly, SERVERS);
    let mut world = at_rest(&spec);
    world.certificates.chore = Some(CertStep::MakeCa);
    world.certificates.has_failed = true;
    assert_eq!(said(&spec, &world), "make a CA and trust it");
    member(&mut world, 1).instance = Instance::Stopped;
    assert_eq!(said(&spec, &world), "start member 1");
    world.certificates.has_failed = false;
    assert_eq!(said(&spec, &world), "make a CA and trust it");
}
