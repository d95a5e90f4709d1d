//! Prints a summary as text. All text of clients passes through `output`, which escapes it.

use anyhow::Result;
use node_core::proto::client::Activity;
use rustyline::DefaultEditor;

use super::summary::{Busy, Client, Held, Summary};
use crate::output;

/// Replaces what the terminal shows. Long lines are cut off, so that the top stays in view.
pub(super) fn repaint(summary: &Summary) -> Result<()> {
    output::raw(b"\x1b[H\x1b[J\x1b[?7l")?;
    print(summary).and(output::raw(b"\x1b[?7h"))
}

/// The rows that each of the four tables may have, if the terminal tells its size.
pub(super) fn rows_that_fit(answers: &[Result<Activity>]) -> Option<usize> {
    let (_, height) = DefaultEditor::new().ok()?.dimensions()?;
    let others = 3 + answers.iter().filter(|it| it.is_err()).count();
    Some((usize::from(height).saturating_sub(others) / 4).max(3) - 2)
}

pub(super) fn print(summary: &Summary) -> Result<()> {
    let (members, total) = (&summary.members, summary.per_second);
    let share = |rate: f64| format!("{:.0}%", 100.0 * rate / total.max(0.1));
    let answered = members.iter().filter(|it| it.error.is_none()).count();
    let of = output::count(members.len(), "member");
    output::line(format!("{total:.0} requests/s on {answered} of {of}"))?;
    for member in members {
        if let Some(error) = &member.error {
            output::line(format!("without {}: {error}", member.name))?;
        }
    }
    let operation = |it: &Busy<()>| format!("{} {}", it.operation, share(it.per_second));
    output::line(Vec::from_iter(summary.operations.iter().map(operation)).join(", "))?;
    let load = |rate: f64| vec![format!("{rate:.1}"), share(rate)];
    let clients = summary.clients.iter().map(|it| {
        let mostly = vec![it.operation.clone(), cell(&it.path)];
        [load(it.per_second), client(&it.subject), mostly].concat()
    });
    table(&[&LOAD[..], &CLIENT, &MOSTLY].concat(), clients)?;
    let paths = summary.paths.iter().map(|it| {
        let mostly = vec![it.operation.clone(), cell(&it.path)];
        [load(it.per_second), mostly].concat()
    });
    table(&[LOAD, MOSTLY].concat(), paths)?;
    let held = |it: &Held| {
        let (count, session) = (it.count.to_string(), cell(&it.client.session));
        [vec![count], client(&it.client), vec![session]].concat()
    };
    for (title, all) in [
        ("WATCHES", &summary.watches),
        ("EPHEMERALS", &summary.ephemerals),
    ] {
        table(
            &[&[title][..], &CLIENT, &["SESSION"]].concat(),
            all.iter().map(held),
        )?;
    }
    Ok(())
}

fn table(header: &[&str], rows: impl ExactSizeIterator<Item = Vec<String>>) -> Result<()> {
    if rows.len() == 0 {
        return Ok(());
    }
    output::line("")?;
    output::table(header, rows)
}

fn client(it: &Client) -> Vec<String> {
    let name = it.pod.as_ref().or(it.address.as_ref()).unwrap_or(&it.host);
    let name = match it.session {
        Some(_) => name.clone(),
        None => format!("{name} ({})", output::count(it.sessions, "session")),
    };
    vec![name, cell(&it.user), cell(&it.member)]
}

fn cell(text: &Option<String>) -> String {
    text.clone().unwrap_or_else(|| "-".into())
}

const LOAD: [&str; 2] = ["REQ/S", "SHARE"];
const CLIENT: [&str; 3] = ["CLIENT", "USER", "MEMBER"];
const MOSTLY: [&str; 2] = ["MOSTLY", "PATH"];
