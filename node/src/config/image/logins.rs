//! Bitnami's variables for users and passwords. They become a JAAS file, unless the options for
//! Java name one.

use sasl::Password;

use super::{JAAS_FILE, Setup, Variables, wrong};
use crate::config::ConfigError;

pub(super) fn translate(variables: &Variables, setup: &mut Setup) -> Result<(), ConfigError> {
    if variables.switch("ZOO_ENABLE_AUTH")? == Some(true) {
        clients(variables, setup)?;
    } else {
        check_may_be_open(variables)?;
    }
    if variables.switch("ZOO_ENABLE_QUORUM_AUTH")? == Some(true) {
        servers(variables, setup)?;
    }
    if !setup.jaas.is_empty() {
        let path = setup.jaas_file();
        setup.overrides.set(JAAS_FILE, &path.to_string_lossy());
    }
    Ok(())
}

fn check_may_be_open(variables: &Variables) -> Result<(), ConfigError> {
    for name in ["ALLOW_ANONYMOUS_LOGIN", "ALLOW_EMPTY_PASSWORD"] {
        if variables.switch(name)? == Some(false) {
            return Err(wrong(format!(
                "{name} asks for logins, but they are off; set ZOO_ENABLE_AUTH=yes, or {name}=yes"
            )));
        }
    }
    Ok(())
}

/// Offers logins, but demands none. Bitnami's image serves clients without SASL, whatever
/// `ALLOW_ANONYMOUS_LOGIN` says.
fn clients(variables: &Variables, setup: &mut Setup) -> Result<(), ConfigError> {
    if !setup.overrides.has(JAAS_FILE) {
        setup.owners = users(variables, "ZOO_SERVER")?;
        setup.jaas += &accepting("Server", &setup.owners);
        let [user, password] =
            ["ZOO_CLIENT_USER", "ZOO_CLIENT_PASSWORD"].map(|it| variables.get(it));
        if let Some((user, password)) = user.zip(password) {
            setup.jaas += &calling("Client", user, password);
        }
    }
    Ok(())
}

fn servers(variables: &Variables, setup: &mut Setup) -> Result<(), ConfigError> {
    for switch in ["enableSasl", "learnerRequireSasl", "serverRequireSasl"] {
        setup.protect(&format!("quorum.auth.{switch}"));
    }
    if !setup.overrides.has(JAAS_FILE) {
        setup.jaas += &accepting("QuorumServer", &users(variables, "ZOO_QUORUM_SERVER")?);
        let user = variables.required("ZOO_QUORUM_LEARNER_USER")?;
        let password = variables.required("ZOO_QUORUM_LEARNER_PASSWORD")?;
        setup.jaas += &calling("QuorumLearner", user, password);
    }
    Ok(())
}

fn users(variables: &Variables, start: &str) -> Result<Vec<(String, Password)>, ConfigError> {
    let users = variables.list(&format!("{start}_USERS"));
    let passwords = variables.list(&format!("{start}_PASSWORDS"));
    if users.is_empty() || users.len() != passwords.len() {
        return Err(wrong(format!(
            "{start}_USERS lists {} and {start}_PASSWORDS {}; give at least one user, and for each a password without commas, semicolons or blanks",
            users.len(),
            passwords.len()
        )));
    }
    let pairs = users.into_iter().zip(passwords);
    Ok(pairs
        .map(|(user, password)| (user.into(), Password(password.into())))
        .collect())
}

fn accepting(name: &str, users: &[(String, Password)]) -> String {
    let options = users
        .iter()
        .map(|(user, password)| option(&format!("user_{user}"), &password.0));
    section(name, &options.collect::<String>())
}

fn calling(name: &str, user: &str, password: &str) -> String {
    let options = option("username", user) + &option("password", password);
    section(name, &options)
}

fn section(name: &str, options: &str) -> String {
    format!(
        "{name} {{\n  org.apache.zookeeper.server.auth.DigestLoginModule required{options};\n}};\n"
    )
}

fn option(name: &str, value: &str) -> String {
    let escape = |text: &str| {
        text.replace('\\', "\\\\")
            .replace('"', "\\\"")
            .replace('\n', "\\n")
    };
    format!("\n  \"{}\"=\"{}\"", escape(name), escape(value))
}
