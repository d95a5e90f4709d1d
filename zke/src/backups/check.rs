//! `check`: reads everything, and repairs nothing.

use anyhow::{Result, ensure};
use jiff::Timestamp;
use node_backup::{Checked, History, Origin};
use node_client::Zxid;
use serde_json::{Value, json};

use crate::context::Context;
use crate::output::{self, Exit, Progress, count};
use crate::time;

pub(super) async fn run(cx: &mut Context) -> Result<()> {
    cx.refuse_point()?;
    let (source, progress) = (cx.source().await?, Progress::start("opening the source"));
    let (all, ranges) = (
        source.check(&progress.steps()).await?,
        source.histories().await?,
    );
    let abandoned = source.abandoned_histories().await?;
    drop(progress);
    let (mut is_whole, mut has_gap, mut last) = (true, false, None::<Zxid>);
    for (mut checked, range) in all.into_iter().zip(ranges) {
        let range = match range {
            Err(error) if error.is_damage() => {
                checked
                    .damage
                    .extend(checked.damage.is_empty().then_some(error));
                None
            }
            range => Some(range?),
        };
        let gap = range
            .as_ref()
            .filter(|it| matches!(it.origin, Some((_, Origin::Gap))));
        if let Some((gap, last)) = gap.zip(last) {
            has_gap = true;
            output::warn(format!(
                "the backup has a gap: no point between {last} and {} can be restored",
                gap.first
            ));
        }
        last = range.as_ref().map(|it| it.last);
        is_whole &= checked.damage.is_empty();
        let origin = range.as_ref().and_then(|it| it.origin);
        let is_abandoned = origin.is_some_and(|(number, _)| abandoned.contains(&number));
        if cx.output.is_json() {
            output::json(&as_json(&checked, range.as_ref(), is_abandoned))?;
        } else {
            as_text(&checked, range.as_ref(), is_abandoned)
                .iter()
                .try_for_each(output::line)?;
        }
    }
    ensure!(
        is_whole,
        Exit::Different.because("the source is damaged or incomplete")
    );
    let open = source.open_histories().await?;
    ensure!(
        open.len() < 2,
        Exit::Different.because(format!(
            "the histories {open:?} are of different ensembles, so a restore must name one"
        ))
    );
    ensure!(
        !has_gap,
        Exit::Different.because("the backup has a gap. To check only what came after it, add that history's folder to the URL")
    );
    Ok(())
}

fn as_json(checked: &Checked, range: Option<&History>, is_abandoned: bool) -> Value {
    let (history, origin) = range.and_then(|it| it.origin).unzip();
    json!({
        "place": checked.place,
        "history": history,
        "origin": origin,
        "abandoned": is_abandoned,
        "ensemble": range.and_then(|it| it.ensemble).map(|id| format!("{id:#x}")),
        "first": range.map(|it| it.first.to_string()),
        "since": range.and_then(|it| it.since),
        "last": range.map(|it| it.last.to_string()),
        "until": range.and_then(|it| it.until),
        "bytes": range.and_then(|it| it.bytes),
        "snapshots": checked.snapshots,
        "transactions": checked.transactions,
        "goodUntil": checked.good_until.map(|zxid| zxid.to_string()),
        "damage": Vec::from_iter(checked.damage.iter().map(ToString::to_string)),
    })
}

fn as_text(checked: &Checked, range: Option<&History>, is_abandoned: bool) -> Vec<String> {
    let verdict = if checked.damage.is_empty() {
        "intact"
    } else {
        "DAMAGED"
    };
    let (snapshots, transactions) = (
        count(checked.snapshots, "snapshot"),
        count(checked.transactions as usize, "transaction"),
    );
    let mut lines = vec![
        format!("{}: {verdict}", checked.place),
        format!("  read    {snapshots}, {transactions}"),
    ];
    if let Some(range) = range {
        let at = |time: Option<Timestamp>| {
            time.map_or("-".into(), |it| time::local_exact(it.as_millisecond()))
        };
        lines.push(format!("  from    {}  {}", at(range.since), range.first));
        lines.push(format!("  until   {}  {}", at(range.until), range.last));
        lines.extend(
            range
                .bytes
                .map(|bytes| format!("  size    {}", output::size(bytes))),
        );
        lines.extend(
            range
                .origin
                .map(|(_, origin)| format!("  origin  {origin:?}").to_lowercase()),
        );
        lines.extend(
            range
                .ensemble
                .map(|id| format!("  of      ensemble {id:#x}")),
        );
    }
    if is_abandoned {
        lines.push("  state   abandoned; to read it, name this folder".into());
    }
    lines.extend(
        checked
            .damage
            .iter()
            .map(|error| format!("  damage  {error}")),
    );
    if let Some(zxid) = checked.good_until.filter(|_| !checked.damage.is_empty()) {
        lines.push(format!(
            "  `seed --at {zxid}` writes a data directory from the good part"
        ));
    }
    lines
}
