//! Numbers that tests read from a server's metrics and from `mntr`.

use crate::ensemble::{Ensemble, wait};

/// The value of a series, which must be there.
pub(crate) fn metric(ensemble: &Ensemble, id: usize, series: &str) -> f64 {
    let text = ensemble.metrics(id);
    let value = text
        .lines()
        .find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
    value
        .unwrap_or_else(|| panic!("no {series} in {text}"))
        .parse()
        .unwrap()
}

pub(crate) fn number_after(text: &str, name: &str) -> Option<usize> {
    text.lines()
        .find_map(|line| line.split_once(name)?.1.trim().parse().ok())
}

/// The number of writes that wait for their commits on server 1.
pub(crate) fn outstanding(ensemble: &Ensemble) -> usize {
    number_after(&ensemble.ask(1, "mntr"), "zk_outstanding_requests").unwrap()
}

pub(crate) fn wait_until_counted(ensemble: &Ensemble, limit: &str, times: usize) {
    let line = format!("{{limit=\"{limit}\"}} {times}\n");
    wait(&line, || ensemble.metrics(1).contains(&line));
}
