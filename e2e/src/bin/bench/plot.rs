//! Draws the first metric of each case as bars. Each case has its own linear scale, which begins at
//! zero.

use crate::args::System;
use crate::results::{Figure, Results, distinct, number};

pub(crate) fn svg(results: &Results) -> String {
    let mut panels = String::new();
    let mut top = 0;
    for row in distinct(results.figures.iter().map(|figure| &figure.case)).chunks(2) {
        let mut lines = 0;
        for (column, case) in row.iter().enumerate() {
            let mut bars: Vec<&Figure> = results
                .figures
                .iter()
                .filter(|figure| figure.case == **case)
                .collect();
            let metric = bars[0].metric;
            bars.retain(|figure| figure.metric == metric);
            lines = lines.max(bars.len() + 2);
            panels += &format!(
                "<g transform='translate({} {top})'>\n\
                 <text y='{LINE}' font-weight='bold'>{case}: {metric}</text>\n{}</g>\n",
                10 + column * PANEL,
                draw(&bars)
            );
        }
        top += lines * LINE;
    }
    format!(
        "<svg xmlns='http://www.w3.org/2000/svg' width='{}' height='{top}' font-family='sans-serif' font-size='12'>\n\
         <title>{}</title>\n<rect width='100%' height='100%' fill='white'/>\n{panels}</svg>\n",
        2 * PANEL,
        results.conditions
    )
}

fn draw(bars: &[&Figure]) -> String {
    let finite = bars
        .iter()
        .map(|bar| bar.median)
        .filter(|value| value.is_finite());
    let longest = finite.fold(f64::MIN_POSITIVE, f64::max);
    let mut text = String::new();
    for (index, bar) in bars.iter().enumerate() {
        let y = (index + 2) * LINE;
        // A missed deadline has a label but no bar.
        let width = if bar.median.is_finite() {
            bar.median.max(0.0) / longest * 235.0
        } else {
            0.0
        };
        let color = if bar.system == System::Ours {
            "#0969da"
        } else {
            "#afb8c1"
        };
        text += &format!(
            "<text y='{y}'>{}</text><rect x='125' y='{}' width='{width:.1}' height='13' fill='{color}'/>\
             <text x='{:.1}' y='{y}'>{}</text>\n",
            bar.system.name(),
            y - 11,
            width + 130.0,
            number(bar.median)
        );
    }
    text
}

/// Width of a case in pixels.
const PANEL: usize = 450;
/// Height of a line in pixels.
const LINE: usize = 18;
