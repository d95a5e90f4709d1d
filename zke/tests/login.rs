//! TLS and passwords.

use std::net::TcpListener;

use expect_test::expect;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use crate::running::Running;
use crate::stage::{Stage, free_port};

#[test]
fn each_kind_of_login_gives_its_identity() {
    let (mut stage, port) = (Stage::without_server(), free_port());
    let mut ca = CertificateParams::default();
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca = CertifiedIssuer::self_signed(ca, KeyPair::generate().unwrap()).unwrap();
    let (mut own, key) = (
        CertificateParams::new(["127.0.0.1".into()]).unwrap(),
        KeyPair::generate().unwrap(),
    );
    own.distinguished_name.push(DnType::CommonName, "carol");
    // As Windows saves it, and as `cat` joins files that lack their last line end.
    let trusted = ca.pem().replace("CERTIFICATE", "TRUSTED CERTIFICATE");
    stage.write("ca.pem", format!("\u{feff}{trusted}"));
    stage.write(
        "own.pem",
        own.signed_by(&key, &ca).unwrap().pem().trim().to_owned() + &key.serialize_pem(),
    );
    stage.write("jaas", "Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob=\"his own\"; };");
    stage.write("password", "his own\r\n \r\n");
    stage.write("secure", format!("127.0.0.1:{port}"));
    let dir = stage.path("").display().to_string();
    stage.start(&format!(
        "secureClientPort={port}\nsecureClientPortAddress=127.0.0.1\nssl.keyStore.location={dir}own.pem\n\
         ssl.trustStore.location={dir}ca.pem\njava.security.auth.login.config={dir}jaas\n"
    ));
    stage.replay(expect![[r#"
        $ zke --digest alice create /a --acl auth::r; zke --super acl /a
        /a
        digest:alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E=:r
        $ zke --sasl bob --password-file password create /b --acl auth::r; zke --super acl /b
        /b
        sasl:bob:r
        $ zke -s $(cat secure) --ca ca.pem --cert own.pem create /c --acl auth::r; zke --super acl /c
        /c
        x509:CN=carol:r
        $ iconv -t UTF-16 password > wide; zke --sasl bob --password-file wide get /b
        $ zke --digest bob --password-file own.pem ls
        error: own.pem must hold one line, with only the password
        [2]
        $ zke --sasl bob ls
        error: the login failed: the server answered AUTHFAILED(-115); check the credentials
        [4]
        $ unset ZKE_PASSWORD; zke --super ls
        error: the login needs a password: give --password-file, or set ZKE_PASSWORD
        [2]
        $ zke --digest alice:secret ls
        error: --digest takes only the user. Give the password by --password-file or ZKE_PASSWORD
        [2]
        $ zke --cert own.pem ls
        error: TLS needs --ca
        [2]
        $ zke --ca jaas ls
        error: jaas has no certificate in the format PEM
        [1]
    "#]]);
    stage.ok(
        "zke -s $(cat secure) --ca ca.pem --cert own.pem --key own.pem --super backup --to backup",
    );
    let (code, said) = stage.run(
        "zke -s $(cat secure) --ca ca.pem --cert own.pem --server-name other backup --to backup",
    );
    assert!(code == 1 && said.contains("not valid for name"), "{said}");
}

#[test]
fn a_silent_server_causes_progress_and_then_an_error() {
    let (stage, silent) = (
        Stage::without_server(),
        TcpListener::bind("127.0.0.1:0").unwrap(),
    );
    let ls = format!(
        "zke -s {} ls --connect-timeout",
        silent.local_addr().unwrap()
    );
    Running::start(&stage, &format!("{ls} 1m")).until("looking for a server (");
    let (code, said) = stage.run(&format!("{ls} 50ms"));
    assert!(code == 1 && said.contains("Check the address"), "{said}");
}
