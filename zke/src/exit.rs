//! Turns an error into its message and its exit code.

use node_backup::in_place;
use node_client::{End, ErrorCode, OpCode};

use crate::output::{self, Exit, Failure};

/// Prints an error, with the flag that fixes it.
pub(crate) fn report(error: &anyhow::Error) -> Exit {
    let (exit, fix) = classify(error);
    let mut text = String::new();
    for cause in error.chain().map(ToString::to_string) {
        // Some errors quote their cause.
        if !text.contains(&cause) {
            text.extend([": ", &cause]);
        }
    }
    if !text.is_empty() && exit != Exit::ClosedPipe {
        output::note(format!("error{text}{fix}"));
    }
    exit
}

fn classify(error: &anyhow::Error) -> (Exit, &'static str) {
    if let Some(Failure { exit, .. }) = error.downcast_ref() {
        return (*exit, "");
    }
    if let Some(error) = error.downcast_ref() {
        return of_client(error);
    }
    if let Some(error) = error.downcast_ref() {
        return of_backup(error);
    }
    match error.downcast_ref() {
        Some(in_place::Error::Missing(_)) => (Exit::NotFound, ""),
        Some(in_place::Error::Forbidden) => (Exit::Denied, " (--super)"),
        Some(in_place::Error::Busy | in_place::Error::Changed(_)) => (Exit::Conflict, ""),
        _ => (Exit::Failed, ""),
    }
}

fn of_client(error: &node_client::Error) -> (Exit, &'static str) {
    use node_client::Error;
    match (error, error.code()) {
        (Error::Invalid(_), _) => (Exit::Usage, ""),
        (Error::Connect { .. }, _) => (
            Exit::Failed,
            ". Check the address, and that the ensemble has a leader. A port with TLS needs --ca, and mostly --cert",
        ),
        (Error::Ended(End::Denied(_)), _) => (Exit::Denied, ""),
        (_, Some(ErrorCode::NO_NODE)) => (Exit::NotFound, ""),
        (_, Some(ErrorCode::NO_AUTH | ErrorCode::SESSION_CLOSED_REQUIRE_SASL_AUTH)) => {
            (Exit::Denied, LOG_IN)
        }
        (_, Some(ErrorCode::NODE_EXISTS | ErrorCode::BAD_VERSION | ErrorCode::NOT_EMPTY)) => {
            (Exit::Conflict, "")
        }
        (_, Some(ErrorCode::NOT_READ_ONLY)) => (
            Exit::Failed,
            ". It has no quorum, and only serves reads of the present. Start the other servers",
        ),
        (_, Some(ErrorCode::QUOTA_EXCEEDED)) => (Exit::Failed, ". `quota` shows the limits"),
        (_, Some(ErrorCode::SYSTEM_ERROR)) => (
            Exit::Failed,
            ". The servers' memory is probably full: `du` shows what fills it, and `rm -r` makes room",
        ),
        (_, Some(ErrorCode::INVALID_ACL)) => (
            Exit::Failed,
            ". Check each scheme and id; `auth` needs a login",
        ),
        (
            Error::Refused {
                op: OpCode::CreateTtl,
                ..
            },
            Some(ErrorCode::UNIMPLEMENTED),
        ) => (Exit::Failed, ". A TTL needs extendedTypesEnabled=true"),
        _ => (Exit::Failed, ""),
    }
}

fn of_backup(error: &node_backup::Error) -> (Exit, &'static str) {
    use node_backup::Error;
    match error {
        Error::Invalid { .. } => (Exit::Usage, ""),
        Error::NoBackup { .. } | Error::OutOfRange { .. } | Error::Abandoned { .. } => {
            (Exit::NotFound, "")
        }
        _ if error.is_forbidden() => (Exit::Denied, " (--super), and check the password"),
        _ if error.is_damage() => (Exit::Failed, ". `check` names the last good zxid"),
        Error::Occupied { .. } => (Exit::Conflict, " (--set-aside)"),
        Error::Undecided { .. } | Error::Outdated { .. } => (Exit::Conflict, ""),
        _ => (Exit::Failed, ""),
    }
}

/// The fix for a refusal by an ACL.
pub(crate) const LOG_IN: &str =
    ". Log in with --digest, --sasl, --cert or --super, and check the password";

pub(crate) const HELP: &str = "Exit codes:
  0    success
  1    any other failure
  2    wrong arguments
  3    no such node, point or backup
  4    no permission, also for a part of the result
  5    a conflict: the node exists, has children, or has another version
  6    a question was not answered with yes
  7    diff, compare or drill has found a difference, check has found damage or a gap, backup has left one, a failover would be incomplete, or checklist has found a risk
  130  interrupted
  141  the reader has closed the pipe";
