//! `watch`: prints the events of a persistent watch.

use anyhow::{Result, bail, ensure};
use futures::StreamExt;
use jiff::Timestamp;
use node_client::{Event, EventType, Notice};
use serde_json::json;

use crate::context::Context;
use crate::view::{Detail, View, hidden};
use crate::{output, time};

#[derive(clap::Args)]
pub(crate) struct Watch {
    /// The node, which need not exist yet
    #[arg(default_value = ".")]
    path: String,
    /// Watch all nodes below it, too
    #[arg(short, long)]
    recursive: bool,
    /// Stop after this many changes
    #[arg(short, long)]
    count: Option<u64>,
}

impl Watch {
    pub(super) async fn run(self, cx: &mut Context) -> Result<()> {
        let (path, client) = (cx.path(&self.path)?, cx.client().await?);
        // The servers would take the watch, and hold its events back.
        let found = View::Live(client.clone())
            .read(vec![(path.clone(), false)], Detail::Data)
            .await?;
        ensure!(
            !found.iter().flatten().any(|it| it.is_hidden),
            hidden(&path)
        );
        let mut notices = if self.recursive {
            client.watch_tree(&path).await?
        } else {
            client.watch(&path).await?
        };
        output::note(format!("watching {path}; Ctrl-C stops"));
        let mut seen = 0;
        while Some(seen) != self.count
            && let Some(notice) = notices.next().await
        {
            match notice {
                Notice::Event(event) => {
                    show(cx, event)?;
                    seen += 1;
                }
                Notice::Reconnected => output::warn(
                    "the connection was lost for a while; `history` has the changes of that time",
                ),
                Notice::Ended(end) => bail!(end),
            }
        }
        Ok(())
    }
}

fn show(cx: &Context, Event { kind, path, zxid }: Event) -> Result<()> {
    let action = match kind {
        EventType::NodeCreated => "created",
        EventType::NodeDeleted => "deleted",
        EventType::NodeDataChanged => "set",
        EventType::NodeChildrenChanged => "children",
    };
    let (now, zxid) = (
        Timestamp::now().as_millisecond(),
        zxid.map(|it| it.to_string()),
    );
    let text = format!(
        "{}  {}  {action:8}  {path}",
        time::local(now),
        zxid.as_deref().unwrap_or("-")
    );
    cx.output.result(
        &json!({"time": time::utc(now), "zxid": zxid, "action": action, "path": path}),
        text,
    )
}
