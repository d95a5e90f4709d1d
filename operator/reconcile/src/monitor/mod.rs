//! Shows the ensembles to Prometheus and to people, the same for every backend.
//!
//! Passes write to the [`board`]. `series` makes metrics of it, and [`web`] sends it to the page.
//! Neither asks a member or the API server, so watching costs the ensembles nothing. [`metrics`]
//! has the metrics of the process itself.

pub mod board;
pub mod metrics;
mod runbooks;
mod series;
mod trend;
pub mod web;

use prometheus::TextEncoder;

use operator_model::status::Now;

use self::board::Board;
use self::metrics::Metrics;

pub use series::ensemble_metrics;

/// Everything that this process shows. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Monitor {
    /// The metrics of the process.
    pub metrics: Metrics,
    /// The ensembles.
    pub board: Board,
}

impl Monitor {
    /// All metrics in Prometheus's text format.
    pub fn text(&self, now: Now) -> Result<String, prometheus::Error> {
        let mut families = self.metrics.gather();
        families.extend(series::gather(&self.board, now));
        TextEncoder::new().encode_to_string(&families)
    }
}
