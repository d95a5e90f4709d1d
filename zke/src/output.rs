//! All that the program prints or asks. Results go to stdout; notes, questions and progress go to
//! stderr.
//!
//! Every function but [`raw`] escapes control characters, so callers may pass whatever a server or
//! a file has said.

use std::borrow::Cow;
use std::fmt::{self, Display, Write as _};
use std::io::{self, IsTerminal, Write};
use std::sync::LazyLock;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use bytesize::ByteSize;
use indicatif::{MultiProgress, ProgressBar, ProgressStyle};
use node_backup::Step;
use rustyline::error::ReadlineError;
use rustyline::{Behavior, Config, DefaultEditor};
use serde::Serialize;

/// The flags for results and questions.
#[derive(Clone, Copy, Debug, clap::Args)]
#[command(next_help_heading = "Output")]
pub(crate) struct Output {
    /// Print text for people, or one JSON object a line for programs
    #[arg(short = 'o', long = "output", global = true)]
    pub(crate) format: Option<Format>,
    /// Answer every question with yes
    #[arg(short, long, global = true)]
    pub(crate) yes: bool,
}

/// The form of results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    Text,
    Json,
}

impl Output {
    pub(crate) fn is_json(self) -> bool {
        self.format == Some(Format::Json)
    }

    /// Prints a result as JSON or as a line of text.
    pub(crate) fn result(self, value: &impl Serialize, text: impl Display) -> Result<()> {
        if self.is_json() {
            json(value)
        } else {
            line(text)
        }
    }

    /// Fails unless the user agrees.
    pub(crate) fn confirm(self, question: &str) -> Result<()> {
        self.ask(&format!("{question} [y/N]"), &["y", "yes"])
    }

    /// Fails unless the user types one of `answers`.
    pub(crate) fn ask(self, question: &str, answers: &[&str]) -> Result<()> {
        if self.yes {
            return Ok(());
        }
        if !io::stdin().is_terminal() {
            note(question);
            bail!(
                Exit::Declined.because(
                    "nothing was changed: there is no terminal to ask. Add --yes to agree"
                )
            );
        }
        // The line editor asks on the terminal even if the output is redirected, and sees Ctrl-C
        // while the shell catches the signal.
        let config = Config::builder().behavior(Behavior::PreferTerm).build();
        let mut editor = DefaultEditor::with_config(config)?;
        let answer = match SCREEN.suspend(|| editor.readline(&format!("{} ", safe(question)))) {
            Err(ReadlineError::Interrupted | ReadlineError::Eof) => String::new(),
            answer => answer.context("cannot read the answer")?,
        };
        if !answers
            .iter()
            .any(|it| it.eq_ignore_ascii_case(answer.trim()))
        {
            bail!(Exit::Declined.because("nothing was changed"));
        }
        Ok(())
    }
}

/// The exit codes of failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    Failed = 1,
    Usage = 2,
    NotFound = 3,
    Denied = 4,
    Conflict = 5,
    Declined = 6,
    Different = 7,
    Interrupted = 130,
    ClosedPipe = 141,
}

impl Exit {
    /// An error with this code. Nothing is printed for an empty text.
    pub(crate) fn because(self, text: impl Display) -> Failure {
        Failure {
            exit: self,
            text: text.to_string(),
        }
    }
}

/// An error that chooses its exit code.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) exit: Exit,
    text: String,
}

impl Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for Failure {}

/// Prints one line.
pub(crate) fn line(text: impl Display) -> Result<()> {
    raw(format!("{}\n", safe(&text.to_string())).as_bytes())
}

/// Prints a value as one line of JSON.
pub(crate) fn json(value: &impl Serialize) -> Result<()> {
    let mut lines = Lines::default();
    lines.json(value)?;
    lines.flush()
}

/// Prints aligned columns. The header may be empty.
pub(crate) fn table(header: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> Result<()> {
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::presets::NOTHING);
    if !header.is_empty() {
        table.set_header(header);
    }
    for row in rows {
        table.add_row(row.iter().map(|cell| safe(cell)));
    }
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    raw((table.trim_fmt() + "\n").as_bytes())
}

/// Writes bytes to stdout as they are.
pub(crate) fn raw(bytes: &[u8]) -> Result<()> {
    let mut out = io::stdout();
    match SCREEN.suspend(|| out.write_all(bytes).and_then(|()| out.flush())) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
            bail!(Exit::ClosedPipe.because(""))
        }
        written => written.context("cannot write the output"),
    }
}

/// Prints one line to stderr.
pub(crate) fn note(text: impl Display) {
    let line = format!("{}\n", safe(&text.to_string()));
    // If stderr is closed, there is no place to say so.
    let _ = SCREEN.suspend(|| io::stderr().write_all(line.as_bytes()));
}

pub(crate) fn warn(text: impl Display) {
    note(format!("warning: {text}"));
}

/// Prints the help; or a complaint about the arguments, which may quote data, and fails.
pub(crate) fn usage(answer: &clap::Error) -> Result<()> {
    if !answer.use_stderr() {
        return raw(answer.to_string().as_bytes());
    }
    answer.to_string().lines().for_each(note);
    bail!(Exit::Usage.because(""))
}

/// A buffer for many lines of results. The caller flushes it at the end.
#[derive(Default)]
pub(crate) struct Lines(String);

impl Lines {
    pub(crate) fn line(&mut self, text: &str) -> Result<()> {
        self.push(&safe(text))
    }

    pub(crate) fn json(&mut self, value: &impl Serialize) -> Result<()> {
        let text = serde_json::to_string(value)?;
        self.push(&escape(&text, |c| format!("\\u{:04x}", u32::from(c))))
    }

    pub(crate) fn flush(&mut self) -> Result<()> {
        raw(std::mem::take(&mut self.0).as_bytes())
    }

    fn push(&mut self, line: &str) -> Result<()> {
        self.0.push_str(line);
        self.0.push('\n');
        if self.0.len() < BUFFER_BYTES {
            Ok(())
        } else {
            self.flush()
        }
    }
}

/// Escapes all that could steer a terminal, also line breaks.
pub(crate) fn safe(text: &str) -> Cow<'_, str> {
    escape(text, |c| match c {
        '\n' | '\r' | '\t' | '\u{80}'.. => c.escape_default().to_string(),
        _ => format!("\\x{:02x}", u32::from(c)),
    })
}

/// Like [`safe`] for any bytes, but keeps line feeds and tabs.
pub(crate) fn safe_lines(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        for part in chunk.valid().split_inclusive(['\n', '\t']) {
            let words = part.trim_end_matches(['\n', '\t']);
            text.extend([&safe(words), &part[words.len()..]]);
        }
        write!(text, "{}", chunk.invalid().escape_ascii()).expect("a string takes any text");
    }
    text
}

/// A number with its noun: "1 node", "2 nodes".
pub(crate) fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// A size for people.
pub(crate) fn size(bytes: u64) -> String {
    ByteSize(bytes).display().iec().to_string()
}

/// Shows the current step of work that takes more than two seconds, until it is dropped.
pub(crate) struct Progress {
    bar: ProgressBar,
    _stop: mpsc::Sender<()>,
}

impl Progress {
    pub(crate) fn start(text: impl Display) -> Self {
        let style = ProgressStyle::with_template("{elapsed} {wide_msg}").expect("a valid template");
        let (bar, (_stop, stopped)) = (ProgressBar::hidden().with_style(style), mpsc::channel());
        let progress = Self {
            bar: bar.clone(),
            _stop,
        };
        progress.set(text);
        thread::spawn(move || {
            let mut pause = Duration::from_secs(2);
            while stopped.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
                if !SCREEN.is_hidden() {
                    return SCREEN
                        .add(bar)
                        .enable_steady_tick(Duration::from_millis(200));
                }
                // A log file gets whole lines, and few.
                note(format!("{} ({} s)", bar.message(), bar.elapsed().as_secs()));
                pause = Duration::from_secs(10);
            }
        });
        progress
    }

    pub(crate) fn set(&self, text: impl Display) {
        self.bar.set_message(safe(&text.to_string()).into_owned());
    }

    /// A receiver for the steps of reading and writing snapshots and logs.
    pub(crate) fn steps(&self) -> node_backup::Progress {
        let bar = self.bar.clone();
        node_backup::Progress::new(move |step, done| {
            bar.set_message(match step {
                Step::ReadSnapshot => format!("reading a snapshot: {}", size(done)),
                Step::ReadLog => format!("reading the log: {done} transactions"),
                Step::WriteSnapshot => format!("writing a snapshot: {}", size(done)),
            });
        })
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

/// Replaces control characters, and those that turn the direction of writing.
fn escape(text: &str, spell: fn(char) -> String) -> Cow<'_, str> {
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return text.into();
    }
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}') {
            escaped.push_str(&spell(c));
        } else {
            escaped.push(c);
        }
    }
    escaped.into()
}

/// The lines of progress on a terminal. Whoever else writes there suspends them.
static SCREEN: LazyLock<MultiProgress> = LazyLock::new(MultiProgress::new);

const BUFFER_BYTES: usize = 32 << 10;
