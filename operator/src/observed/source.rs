//! Asks the source of a standby, on its client ports and without TLS.

use futures::future::join_all;

use crate::contact::Contact;
use crate::crd::standby::source;
use crate::observed::Observed;
use crate::observed::query::Report;
use crate::wanted::cluster::Cluster;

/// Adds the answers of the source's voters. After the promotion they are asked for as long as the manifest names them.
pub(crate) async fn ask_source(
    cluster: &Cluster,
    observed: &mut Observed,
    ask: impl AsyncFn(Contact) -> Option<Report>,
) {
    let follow = observed.follow.as_ref();
    let Some(follow) = follow.filter(|it| it.record.is_standby() || cluster.follow.is_some())
    else {
        return;
    };
    let voters = source(&follow.record.servers).servers.into_values();
    let reports = join_all(voters.map(|it| ask(Contact::plain(&it.address.client())))).await;
    observed.set_source(&Vec::from_iter(
        reports.into_iter().flatten().map(|it| it.answer),
    ));
}
