//! Finds the users and passwords of a StatefulSet: in the variables of Bitnami's image, or in a
//! mounted JAAS file. Pure.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, EnvVar, Secret};
use kube::ResourceExt;
use operator_model::plan::take_over::check::items;
use operator_model::wanted::validate::decode;

/// The names of the Secrets that may have them.
pub fn secrets(set: &StatefulSet) -> BTreeSet<String> {
    let pods = set.spec.template.spec.iter();
    let volumes = Vec::from_iter(pods.flat_map(|it| &it.volumes).flatten());
    let mounted = volumes
        .iter()
        .filter_map(|it| it.secret.as_ref()?.secret_name.clone());
    let sources = volumes
        .iter()
        .filter_map(|it| it.projected.as_ref()?.sources.as_ref());
    let projected = sources
        .flatten()
        .filter_map(|it| Some(it.secret.as_ref()?.name.clone()));
    let named =
        variable(set, PASSWORDS).and_then(|it| it.value_from.as_ref()?.secret_key_ref.as_ref());
    mounted
        .chain(projected)
        .chain(named.map(|it| it.name.clone()))
        .collect()
}

/// The passwords by user. Only a login shows which of them are meant for clients.
#[must_use]
pub fn passwords(
    set: &StatefulSet,
    users: &[&str],
    maps: &[ConfigMap],
    secrets: &[Secret],
) -> BTreeMap<String, String> {
    let secret = secrets.iter().flat_map(|it| &it.data).flatten();
    let open = maps.iter().flat_map(|it| &it.data).flatten();
    let files = secret
        .map(|(_, it)| decode(&it.0))
        .chain(open.map(|(_, it)| it.clone()));
    let mut found = BTreeMap::new();
    for file in files {
        found.extend(file.split("user_").skip(1).filter_map(jaas_user));
    }
    let list = password_list(set, secrets).unwrap_or_default();
    let pairs = users.iter().zip(items(&list));
    found.extend(pairs.map(|(user, password)| ((*user).to_owned(), password.to_owned())));
    found
}

/// Reads `NAME="PASSWORD"`.
fn jaas_user(text: &str) -> Option<(String, String)> {
    let (user, rest) = text.split_once('=')?;
    let (password, _) = rest.trim_start().strip_prefix('"')?.split_once('"')?;
    Some((user.trim().to_owned(), password.to_owned()))
}

fn password_list(set: &StatefulSet, secrets: &[Secret]) -> Option<String> {
    let read = |secret: &Secret, key: &str| Some(decode(&secret.data.as_ref()?.get(key)?.0));
    if let Some(file) = variable(set, &format!("{PASSWORDS}_FILE")) {
        let key = file.value.as_ref()?.rsplit('/').next()?;
        return secrets.iter().find_map(|it| read(it, key));
    }
    let list = variable(set, PASSWORDS)?;
    list.value.clone().or_else(|| {
        let source = list.value_from.as_ref()?.secret_key_ref.as_ref()?;
        read(
            secrets.iter().find(|it| it.name_any() == source.name)?,
            &source.key,
        )
    })
}

fn variable<'a>(set: &'a StatefulSet, name: &str) -> Option<&'a EnvVar> {
    let containers = set.spec.template.spec.iter().flat_map(|it| &it.containers);
    containers
        .flat_map(|it| &it.env)
        .flatten()
        .find(|it| it.name == name)
}

const PASSWORDS: &str = "ZOO_SERVER_PASSWORDS";
