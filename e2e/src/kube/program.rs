//! Runs programs until they end. Errors contain the output.

use std::io::Write;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};

/// Runs `command` with `input` as its standard input, and returns its standard output.
pub fn run(command: &mut Command, input: &str) -> Result<String> {
    let name = format!("{command:?}");
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .with_context(|| format!("cannot run {name}"))?;
    let mut stdin = child.stdin.take().expect("stdin is piped");
    let text = input.to_owned();
    // Errors are ignored: if a program ends without reading all input, it reports the reason
    // itself.
    let feed = std::thread::spawn(move || drop(stdin.write_all(text.as_bytes())));
    let output = child.wait_with_output()?;
    feed.join().expect("the writer does not panic");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        bail!("{name} failed ({}):\n{text}{errors}", output.status);
    }
    Ok(text)
}

/// Runs `command` until it ends. Its output goes to standard error, like the test's own messages.
pub fn show(command: &mut Command) -> Result<()> {
    let name = format!("{command:?}");
    let status = command
        .stdin(Stdio::null())
        .stdout(std::io::stderr())
        .status()
        .with_context(|| format!("cannot run {name}"))?;
    if !status.success() {
        bail!("{name} failed ({status}); its output is above");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_has_what_the_program_said_and_input_reaches_it() {
        let text = run(&mut Command::new("cat"), &"word ".repeat(100_000)).unwrap();
        assert_eq!(text.len(), 500_000);
        let mut fails = Command::new("sh");
        fails.args(["-c", "echo why >&2; exit 3"]);
        let error = format!("{:#}", run(&mut fails, "").unwrap_err());
        assert!(error.contains("why") && error.contains('3'), "{error}");
    }
}
