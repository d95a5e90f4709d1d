//! Turns the Secret of `spec.sasl` into the files that members read. No error quotes a password.

use std::collections::BTreeMap;

use super::validate::{decode, password_of};
use crate::crd::sasl::SaslSpec;

type Files = BTreeMap<String, Vec<u8>>;

/// The files for [`FOLDER`], or what is wrong with the `given` ones.
pub fn files(spec: &SaslSpec, given: &Files) -> Result<Files, String> {
    let Some(principal) = &spec.kerberos_principal else {
        return Ok([jaas(DIGEST_MODULE, &users(given)?)].into());
    };
    let file = |name: &str| {
        let found = given.get(name).filter(|it| !it.is_empty());
        found.ok_or(format!("Kerberos needs the key {name:?}; add it"))
    };
    let keytab = file(KEYTAB)?;
    if keytab[0] != KEYTAB_MARK {
        return Err(format!(
            "{KEYTAB:?} is not a keytab; add it with --from-file, and do not encode it yourself"
        ));
    }
    let options = [
        option("useKeyTab", "true"),
        option("storeKey", "true"),
        option("keyTab", &format!("{FOLDER}/{KEYTAB}")),
        option("principal", principal),
    ];
    Ok(Files::from([
        jaas(KERBEROS_MODULE, &options.concat()),
        (KEYTAB.into(), keytab.clone()),
        (KRB5_CONF.into(), decode(file(KRB5_CONF)?).into_bytes()),
    ]))
}

/// The image with Kerberos that belongs to `image`; `None` if that has a digest, which fits no
/// other.
pub fn kerberos_image(image: &str) -> Option<String> {
    let name = image.rsplit('/').next().filter(|it| !it.contains('@'))?;
    Some(match name.split_once(':') {
        Some((_, tag)) if tag.ends_with("-kerberos") => image.to_owned(),
        Some(_) => format!("{image}-kerberos"),
        None => format!("{image}:latest-kerberos"),
    })
}

/// The line of `zoo.cfg` that turns SASL on.
pub(super) fn setting() -> (String, String) {
    (
        "java.security.auth.login.config".into(),
        format!("{FOLDER}/{JAAS}"),
    )
}

fn users(given: &Files) -> Result<String, String> {
    if given.contains_key(KEYTAB) {
        return Err("it has a keytab; set spec.sasl.kerberosPrincipal".into());
    }
    if given.is_empty() {
        return Err("it has no users; add a key for each, with the password as its value".into());
    }
    // Kubernetes allows only such characters in a key as JAAS allows in a word.
    let user = |(name, value): (&String, &Vec<u8>)| {
        let password = password_of(value);
        let is_odd = |c: char| c.is_control() || c == char::REPLACEMENT_CHARACTER;
        if password.is_empty() || password.contains(is_odd) || password.contains("${") {
            return Err(format!(
                "the password of {name:?} must be one line of text without \"${{\"; choose another"
            ));
        }
        Ok(option(&format!("user_{name}"), &password))
    };
    given.iter().map(user).collect()
}

fn option(name: &str, value: &str) -> String {
    let value = value.replace('\\', "\\\\").replace('"', "\\\"");
    format!("\n    {name}=\"{value}\"")
}

fn jaas(module: &str, options: &str) -> (String, Vec<u8>) {
    let text = format!("Server {{\n    {module} required{options};\n}};\n");
    (JAAS.into(), text.into_bytes())
}

/// The folder of these files in a member's pod.
pub const FOLDER: &str = "/etc/zookeeper-sasl";
/// The file with the settings of Kerberos.
pub const KRB5_CONF: &str = "krb5.conf";
const JAAS: &str = "jaas.conf";
const KEYTAB: &str = "keytab";
/// The first byte of every keytab.
const KEYTAB_MARK: u8 = 5;
const DIGEST_MODULE: &str = "org.apache.zookeeper.server.auth.DigestLoginModule";
const KERBEROS_MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule";
