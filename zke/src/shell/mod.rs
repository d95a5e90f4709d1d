//! `shell`: the commands for nodes, line by line, with one session or one tree in memory.

mod complete;
mod line;
mod words;

use std::cell::RefCell;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::{Context as _, Result};
use rustyline::error::ReadlineError;
use rustyline::history::{FileHistory, History};
use rustyline::{CompletionType, Config, Editor};
use tokio::runtime::Runtime;

use crate::context::Context;
use crate::exit;
use crate::output::{self, Exit};
use complete::Completion;
use line::Line;

pub(crate) fn run(runtime: &Runtime, cx: &mut Context) -> Result<()> {
    cx.current = Some("/".into());
    runtime.block_on(cx.view())?;
    if io::stdin().is_terminal() {
        converse(runtime, &RefCell::new(cx))
    } else {
        follow_script(runtime, cx)
    }
}

/// Stops at the first error: after a failed `cd`, an `rm` would hit other nodes.
fn follow_script(runtime: &Runtime, cx: &mut Context) -> Result<()> {
    cx.syncs = Some(Vec::new());
    for number in 1_u64.. {
        let (mut text, place) = (String::new(), || format!("stopped at line {number}"));
        if io::stdin().read_line(&mut text).with_context(place)? == 0 {
            break;
        }
        match Line::parse(&text).with_context(place)? {
            Some(line) if line.is_exit() => break,
            Some(line) => line
                .run(runtime, cx, std::future::pending())
                .and_then(|()| runtime.block_on(cx.check_syncs()))
                .with_context(place)?,
            None => {}
        }
    }
    Ok(())
}

fn converse(runtime: &Runtime, cx: &RefCell<&mut Context>) -> Result<()> {
    let config = Config::builder()
        .completion_type(CompletionType::List)
        .max_history_size(1000)?
        .build();
    let (mut saved, mut file) = (FileHistory::with_config(&config), history_file());
    let mut editor = Editor::<_, FileHistory>::with_config(config)?;
    editor.set_helper(Some(Completion { runtime, cx }));
    if let Some(file) = file.as_ref().filter(|file| file.exists())
        && let Err(error) = editor.load_history(file)
    {
        output::warn(format!("cannot read {}: {error}", file.display()));
    }
    output::note("`help` lists the commands, Tab completes, Ctrl-D leaves");
    loop {
        let prompt = prompt(&cx.borrow());
        let typed = match editor.readline(prompt.as_str()) {
            Err(ReadlineError::Interrupted) => continue,
            Err(ReadlineError::Eof) => return Ok(()),
            typed => typed.context("cannot read from the terminal")?,
        };
        editor.add_history_entry(&typed)?;
        // Pasted lines arrive together.
        for text in typed.lines() {
            let result = match Line::parse(text) {
                Ok(Some(line)) if line.is_exit() => return Ok(()),
                Ok(Some(line)) => {
                    if let Some(path) = file.as_ref().filter(|_| !line.may_hold_secrets())
                        && let Err(error) = save(&mut saved, path, text)
                    {
                        output::warn(format!(
                            "cannot save the history in {}: {error}",
                            path.display()
                        ));
                        file = None;
                    }
                    line.run(runtime, &mut cx.borrow_mut(), interruption())
                }
                other => other.map(drop),
            };
            if let Err(error) = result {
                exit::report(&error);
                break;
            }
        }
    }
}

async fn interruption() -> Result<()> {
    tokio::signal::ctrl_c().await?;
    Err(Exit::Interrupted.because("interrupted").into())
}

fn prompt(cx: &Context) -> String {
    let point = cx
        .point
        .map(|point| format!(" {point}"))
        .unwrap_or_default();
    let sign = if cx.login.is_super { '#' } else { '>' };
    output::safe(&format!(
        "zke{point} {}{sign} ",
        cx.current.as_deref().unwrap_or_default()
    ))
    .into_owned()
}

fn history_file() -> Option<PathBuf> {
    let folder = |name| {
        env::var_os(name)
            .map(PathBuf::from)
            .filter(|it| it.is_absolute())
    };
    let state = folder("XDG_STATE_HOME").or_else(|| Some(folder("HOME")?.join(".local/state")))?;
    Some(state.join("zke/history"))
}

fn save(saved: &mut FileHistory, file: &Path, text: &str) -> Result<()> {
    file.parent().map(fs::create_dir_all).transpose()?;
    saved.add(text)?;
    Ok(saved.append(file)?)
}
