//! The runbooks that the page links to. They are built in, because the page loads nothing from
//! elsewhere, and must help in any cluster.

use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::Html;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd, html};

macro_rules! runbook {
    ($alert:literal) => {
        include_str!(concat!(
            "../../../../docs/runbooks/ZooKeeper",
            $alert,
            ".md"
        ))
    };
}

/// The runbook for a condition and its reason, as a page.
pub(super) async fn runbook(
    Path((condition, reason)): Path<(String, String)>,
) -> Result<Html<String>, StatusCode> {
    let text = text_of(&condition, &reason).ok_or(StatusCode::NOT_FOUND)?;
    // The rest of the manual is not built in, so links become their words.
    let is_link = |it: &Event<'_>| {
        matches!(
            it,
            Event::Start(Tag::Link { .. }) | Event::End(TagEnd::Link)
        )
    };
    let events = Parser::new_ext(text, Options::ENABLE_TABLES).filter(|it| !is_link(it));
    let mut page = HEAD.to_owned();
    html::push_html(&mut page, events);
    Ok(Html(page))
}

const HEAD: &str = r#"<!doctype html><html lang="en"><meta charset="utf-8">
<meta name="viewport" content="width=device-width"><meta name="color-scheme" content="light dark">
<title>Runbook</title>
<style>
body { font: 1rem/1.5 system-ui; max-width: 60rem; margin: auto; padding: 1rem; overflow-wrap: anywhere }
pre { white-space: pre-wrap }
table { border-collapse: collapse }
td, th { border: 1px solid gray; padding: .3rem; vertical-align: top }
</style>
"#;

/// `None` for a condition that says the cure itself.
pub(super) fn text_of(condition: &str, reason: &str) -> Option<&'static str> {
    Some(match (condition, reason) {
        (_, "QuorumLost" | "AllDataLost") => runbook!("QuorumLost"),
        (_, "InvalidSpec" | "BadTemplate") => runbook!("EnsembleInvalidSpec"),
        (_, "NoLeader" | "NoQuorum") => runbook!("EnsembleWithoutLeader"),
        (_, "MemoryFull") => runbook!("MemoryFull"),
        (_, "Gap") => runbook!("BackupGap"),
        (_, "NoReadyPod" | "AddressMissing") => runbook!("ClientsLockedOut"),
        (_, "ProofFailed") => runbook!("BackupNotProved"),
        (_, reason) if reason.starts_with("Site") => runbook!("SiteBehind"),
        ("WritesLost" | "HistoryShort", _) => runbook!("WritesLost"),
        ("MemoryPressure", _) => runbook!("MemoryFillingUp"),
        ("BackedUp", _) => runbook!("BackupBehind"),
        ("Degraded", _) => runbook!("MemberDown"),
        ("QuorumInOneZone", _) => runbook!("QuorumInOneZone"),
        ("Stalled" | "Available", _) => runbook!("EnsembleStalled"),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_runbook_is_a_page_without_dead_links() {
        let path = Path(("Stalled".into(), "QuorumLost".into()));
        let Html(page) = runbook(path).now_or_never().unwrap().unwrap();
        assert!(page.contains("<h1>") && !page.contains("href") && !page.contains("]("));
    }
}
