//! Completes commands, flags and paths.

use std::cell::RefCell;
use std::time::Duration;

use anyhow::Result;
use clap::CommandFactory;
use rustyline::completion::{Completer, Pair};
use tokio::runtime::Runtime;

use super::line::Line;
use crate::context::Context;
use crate::output::safe;

pub(super) struct Completion<'a, 'b> {
    pub(super) runtime: &'a Runtime,
    pub(super) cx: &'a RefCell<&'b mut Context>,
}

impl Completer for Completion<'_, '_> {
    type Candidate = Pair;

    fn complete(
        &self,
        line: &str,
        cursor: usize,
        _: &rustyline::Context<'_>,
    ) -> rustyline::Result<(usize, Vec<Pair>)> {
        let (start, word) = last_word(&line[..cursor]);
        let mut commands = Line::command();
        commands.build();
        let command = line[..start]
            .split_whitespace()
            .find_map(|name| commands.find_subcommand(name));
        let names: Vec<String> = match command.filter(|it| it.get_name() != "help") {
            None => commands
                .get_subcommands()
                .map(|it| it.get_name().into())
                .collect(),
            Some(command) if word.starts_with('-') => command
                .get_arguments()
                .filter_map(|it| Some(format!("--{}", it.get_long()?)))
                .collect(),
            Some(_) => {
                let cx = &mut **self.cx.borrow_mut();
                let found = self
                    .runtime
                    .block_on(async { tokio::time::timeout(TIME_LIMIT, paths(cx, &word)).await? });
                // Tab only beeps. The command will tell the reason.
                return Ok((start, found.unwrap_or_default()));
            }
        };
        let fitting = names.into_iter().filter(|name| name.starts_with(&word));
        Ok((
            start,
            fitting
                .map(|name| Pair {
                    replacement: format!("{name} "),
                    display: name,
                })
                .collect(),
        ))
    }
}

impl rustyline::hint::Hinter for Completion<'_, '_> {
    type Hint = String;
}
impl rustyline::highlight::Highlighter for Completion<'_, '_> {}
impl rustyline::validate::Validator for Completion<'_, '_> {}
impl rustyline::Helper for Completion<'_, '_> {}

async fn paths(cx: &mut Context, word: &str) -> Result<Vec<Pair>> {
    let (parent, begun) = word.split_at(word.rfind('/').map_or(0, |slash| slash + 1));
    let view = cx.view().await?;
    let mut names = view.children(&cx.path(&format!("{parent}."))?).await?;
    names.retain(|name| name.starts_with(begun) && safe(name) == *name);
    let end = match &names[..] {
        [only]
            if view
                .find(&cx.path(&format!("{parent}{only}"))?)
                .await?
                .stat
                .num_children
                > 0 =>
        {
            "/"
        }
        [_] => " ",
        _ => "",
    };
    Ok(names
        .into_iter()
        .map(|name| Pair {
            replacement: quote(parent) + &quote(&name) + end,
            display: name,
        })
        .collect())
}

/// The start of the last word, and its text without quotes. It may end inside a quote.
fn last_word(line: &str) -> (usize, String) {
    let (mut start, mut word, mut open) = (0, String::new(), None);
    let mut chars = line.char_indices();
    while let Some((at, c)) = chars.next() {
        match (c, open) {
            (' ', None) => (start, word) = (at + 1, String::new()),
            ('\\', None | Some('"')) => word.extend(chars.next().map(|(_, next)| next)),
            ('\'' | '"', None) => open = Some(c),
            _ if open == Some(c) => open = None,
            _ => word.push(c),
        }
    }
    (start, word)
}

/// Backslashes, unlike quotes, leave the common beginning of several names intact.
fn quote(text: &str) -> String {
    text.chars()
        .flat_map(|c| " \\'\"#".contains(c).then_some('\\').into_iter().chain([c]))
        .collect()
}

const TIME_LIMIT: Duration = Duration::from_millis(1500);
