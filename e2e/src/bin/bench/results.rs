//! The figures of a run. The Markdown, the JSON and the plot are all made from them.

use serde::Serialize;

use e2e::report::median;

use crate::args::{Part, System};

#[derive(Debug, Default, Serialize)]
pub(crate) struct Results {
    pub(crate) conditions: String,
    pub(crate) figures: Vec<Figure>,
    pub(crate) failures: Vec<String>,
}

/// One metric of one system in one case.
#[derive(Debug, Serialize)]
pub(crate) struct Figure {
    part: Part,
    pub(crate) case: String,
    pub(crate) system: System,
    pub(crate) metric: &'static str,
    pub(crate) median: f64,
    rounds: Vec<f64>,
}

/// The metrics of one round and their values, the most important first.
pub(crate) type Sample = Vec<(&'static str, f64)>;

impl Results {
    pub(crate) fn add(&mut self, part: Part, case: &str, system: System, sample: Sample) {
        for (metric, value) in sample {
            match self.position(case, system, metric) {
                Some(index) => {
                    let figure = &mut self.figures[index];
                    figure.rounds.push(value);
                    figure.median = median(&figure.rounds).expect("there is a round");
                }
                None => self.figures.push(Figure {
                    part,
                    case: case.to_owned(),
                    system,
                    metric,
                    median: value,
                    rounds: vec![value],
                }),
            }
        }
    }

    /// A table with a column for each metric. A case has a row for each system, and then the
    /// ratios.
    pub(crate) fn markdown(&self, part: Part) -> String {
        let figures = || self.figures.iter().filter(|figure| figure.part == part);
        let metrics = distinct(figures().map(|figure| figure.metric));
        if metrics.is_empty() {
            return String::new();
        }
        let mut text = format!(
            "\n## {part:?}\n\n| case | system | {} |\n|---|---|{}\n",
            metrics.join(" | "),
            "---:|".repeat(metrics.len())
        );
        let systems = distinct(figures().map(|figure| figure.system));
        for case in distinct(figures().map(|figure| &figure.case)) {
            let value = |system, metric: &str| {
                Some(self.figures[self.position(case, system, metric)?].median)
            };
            let mut row = |name: &str, cell: &dyn Fn(&str) -> Option<String>| {
                let cells: Vec<String> = metrics
                    .iter()
                    .map(|metric| cell(metric).unwrap_or_default())
                    .collect();
                if cells.iter().any(|cell| !cell.is_empty()) {
                    text += &format!("| {case} | {name} | {} |\n", cells.join(" | "));
                }
            };
            for &system in &systems {
                row(system.name(), &|metric| value(system, metric).map(number));
            }
            let is_compared = |it: &&System| **it != System::Ours && !self.is_beaten(case, **it);
            for &other in systems.iter().filter(is_compared) {
                row(&format!("**ours / {}**", other.name()), &|metric| {
                    let ratio = value(System::Ours, metric)? / value(other, metric)?;
                    (ratio.is_finite() && ratio > 0.0).then(|| number(ratio) + "×")
                });
            }
        }
        text
    }

    /// True if Apache's other release is faster, by the case's first metric. That is a rate, or
    /// else a cost such as a time.
    fn is_beaten(&self, case: &str, system: System) -> bool {
        let first = |system| {
            let mut all = self.figures.iter();
            all.find(|it| it.case == case && it.system == system)
        };
        match (first(system), system.other_release().and_then(first)) {
            (Some(own), Some(other)) if own.metric.ends_with("/s") => other.median > own.median,
            (Some(own), Some(other)) => other.median < own.median,
            _ => false,
        }
    }

    fn position(&self, case: &str, system: System, metric: &str) -> Option<usize> {
        self.figures.iter().position(|figure| {
            figure.case == case && figure.system == system && figure.metric == metric
        })
    }
}

/// Formats a value with about three digits, or as a whole number.
pub(crate) fn number(value: f64) -> String {
    if value == NEVER {
        return "never".to_owned();
    }
    let limits = [100.0, 10.0, 1.0].into_iter();
    let decimals = limits
        .filter(|limit| value.abs() < *limit && value.fract() != 0.0)
        .count();
    format!("{value:.decimals$}")
}

/// The items in the order of their first appearance.
pub(crate) fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut seen = Vec::new();
    for item in items {
        if !seen.contains(&item) {
            seen.push(item);
        }
    }
    seen
}

/// The time of something that did not happen before the deadline. In JSON it is `null`.
pub(crate) const NEVER: f64 = f64::INFINITY;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_shows_medians_ratios_and_missed_deadlines() {
        let mut results = Results::default();
        for (ours, apache) in [(1.0, NEVER), (9.0, 5.0), (2.0, NEVER)] {
            results.add(
                Part::Failover,
                "x",
                System::Ours,
                vec![("a", ours), ("b", ours)],
            );
            results.add(
                Part::Failover,
                "x",
                System::Apache,
                vec![("a", 8.0), ("b", apache)],
            );
        }
        let table = results.markdown(Part::Failover);
        assert!(table.contains("| x | ours | 2 | 2 |\n| x | Apache | 8 | never |"));
        assert!(table.ends_with("| x | **ours / Apache** | 0.250× |  |\n"));
    }

    #[test]
    fn the_ratio_is_to_the_faster_release_of_apache() {
        for (metric, ratio) in [
            ("ops/s", "Apache 3.10** | 2× "),
            ("restart s", "Apache** | 4× "),
        ] {
            let mut results = Results::default();
            for (system, value) in [
                (System::Apache, 2.0),
                (System::Newest, 4.0),
                (System::Ours, 8.0),
            ] {
                results.add(Part::Loads, "x", system, vec![(metric, value)]);
            }
            let table = results.markdown(Part::Loads);
            assert!(
                table.contains(ratio) && table.matches("ours /").count() == 1,
                "{table}"
            );
        }
    }
}
