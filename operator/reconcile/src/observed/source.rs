//! Asks the source of a standby, on its client ports and without TLS.

use futures_util::future::join_all;

use crate::contact::Contact;
use crate::observed::query::Report;
use crate::observed::{Answer, Observed};
use operator_model::crd::standby::source;
use operator_model::wanted::valid_spec::ValidSpec;

/// The answers of the source's voters. After the promotion they are asked for as long as the
/// manifest names them.
pub async fn ask_source(
    spec: &ValidSpec,
    observed: &Observed,
    ask: impl AsyncFn(Contact) -> Option<Report>,
) -> Option<Vec<Answer>> {
    let follow = observed.follow.as_ref();
    let follow = follow.filter(|it| it.record.is_standby() || spec.follow.is_some())?;
    let voters = source(&follow.record.servers).servers.into_values();
    let reports = join_all(voters.map(|it| ask(Contact::plain(&it.address.client())))).await;
    Some(reports.into_iter().flatten().map(|it| it.answer).collect())
}
