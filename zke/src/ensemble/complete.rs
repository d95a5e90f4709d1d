//! Answers kubectl, which asks a program `kubectl_complete-zke` for the completions of its plugin.

use anyhow::Result;

use crate::output;

/// Prints the commands or flags that begin with the last word. Without any, the shell offers files.
pub(crate) fn complete(mut command: clap::Command, words: &[String]) -> Result<()> {
    command.build();
    let (last, before) = words
        .split_last()
        .map_or(("", words), |(last, before)| (last, before));
    let command = before
        .iter()
        .fold(&command, |at, word| at.find_subcommand(word).unwrap_or(at));
    let flags = command
        .get_arguments()
        .filter_map(|it| Some((format!("--{}", it.get_long()?), it.get_help())));
    let commands = command
        .get_subcommands()
        .map(|it| (it.get_name().to_owned(), it.get_about()));
    let all = commands.chain(flags.filter(|_| last.starts_with('-')));
    for (word, help) in all.filter(|(word, _)| word.starts_with(last)) {
        output::raw(format!("{word}\t{}\n", help.cloned().unwrap_or_default()).as_bytes())?;
    }
    output::line(":0")
}
