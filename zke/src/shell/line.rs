//! One line of the shell.

use anyhow::Result;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use tokio::runtime::Runtime;

use super::words;
use crate::context::Context;
use crate::output::{self, Output};
use crate::time::When;
use crate::{data, zk_cli};

/// Paths may be relative. Flags count for their line only
#[derive(Parser)]
#[command(name = "", no_binary_name = true)]
pub(super) struct Line {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    when: When,
    #[command(flatten)]
    output: Output,
}

#[derive(Subcommand)]
enum Command {
    #[command(flatten)]
    Data(Box<data::Command>),
    /// Go to another node
    Cd {
        /// The node
        #[arg(default_value = "/")]
        path: String,
    },
    /// Print the current node
    Pwd,
    /// Leave the shell
    #[command(alias = "quit")]
    Exit,
}

impl Line {
    /// Returns `None` for an empty line, a comment, and a request for help, which it answers.
    pub(super) fn parse(text: &str) -> Result<Option<Self>> {
        let text = text
            .trim_start_matches('\u{feff}')
            .trim_end_matches(['\r', '\n']);
        let words = Vec::from_iter(words::split(text)?.into_iter().map(Into::into));
        if words.is_empty() {
            return Ok(None);
        }
        let matches = zk_cli::parse(Self::command(), &words)?;
        Ok(matches.map(|it| Self::from_arg_matches(&it)).transpose()?)
    }

    pub(super) fn is_exit(&self) -> bool {
        matches!(self.command, Command::Exit)
    }

    pub(super) fn may_hold_secrets(&self) -> bool {
        matches!(&self.command, Command::Data(command) if command.may_hold_secrets())
    }

    /// Runs the command until it ends, or `stop` does.
    pub(super) fn run(
        self,
        runtime: &Runtime,
        cx: &mut Context,
        stop: impl Future<Output = Result<()>>,
    ) -> Result<()> {
        let (point, output) = (cx.point, cx.output);
        cx.point = self.when.point()?.or(point);
        cx.output = Output {
            format: self.output.format.or(output.format),
            yes: self.output.yes || output.yes,
        };
        let result = runtime.block_on(async {
            tokio::select! {
                biased;
                stopped = stop => stopped,
                result = self.command.run(cx) => result,
            }
        });
        (cx.point, cx.output) = (point, output);
        result
    }
}

impl Command {
    async fn run(self, cx: &mut Context) -> Result<()> {
        match self {
            Self::Data(command) => command.run(cx).await?,
            Self::Cd { path } => {
                let path = cx.path(&path)?;
                let entry = cx.view().await?.find(&path).await?;
                cx.current = Some(entry.path);
            }
            Self::Pwd => output::line(cx.path(".")?)?,
            Self::Exit => {}
        }
        Ok(())
    }
}
