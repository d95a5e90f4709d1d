//! Publishes events on the ensembles, which `kubectl describe` shows.

use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use kube::{Client, Resource};

use crate::crd::ZooKeeperEnsemble;
use crate::membership::ServerId;

use crate::kubernetes::objects::names;

/// Publishes events. One that cannot be published is logged and dropped.
#[derive(Clone)]
pub struct Events {
    client: Client,
    reporter: Reporter,
}

/// The content of an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Notice<'a> {
    /// True for a warning.
    pub(crate) warns: bool,
    /// The reason in one word.
    pub(crate) reason: &'a str,
    /// The action that was taken or attempted.
    pub(crate) action: &'a str,
    /// The message.
    pub(crate) note: String,
    /// The member that the event is about.
    pub(crate) member: Option<ServerId>,
}

impl<'a> Notice<'a> {
    /// A warning about the whole ensemble.
    pub(crate) fn warning(reason: &'a str, action: &'a str, note: String) -> Self {
        Self {
            warns: true,
            reason,
            action,
            note,
            member: None,
        }
    }
}

impl Events {
    /// `instance` is the name of this process.
    pub fn new(client: Client, instance: &str) -> Self {
        let reporter = Reporter {
            controller: names::FIELD_MANAGER.into(),
            instance: Some(instance.to_owned()),
        };
        Self { client, reporter }
    }

    /// Publishes an event on an ensemble.
    pub(crate) async fn tell(&self, ensemble: &ZooKeeperEnsemble, notice: Notice<'_>) {
        self.tell_of(&ensemble.object_ref(&()), notice).await;
    }

    /// Publishes an event on an object, even if it cannot be parsed as an ensemble.
    pub(crate) async fn tell_of(&self, regarding: &ObjectReference, notice: Notice<'_>) {
        let event = Event {
            type_: if notice.warns {
                EventType::Warning
            } else {
                EventType::Normal
            },
            reason: notice.reason.to_owned(),
            note: Some(cut(notice.note)),
            action: notice.action.to_owned(),
            secondary: notice.member.map(|id| pod(regarding, id)),
        };
        // A recorder that is reused would only count later events of the same reason, and drop
        // their messages.
        let recorder = Recorder::new(self.client.clone(), self.reporter.clone());
        let publish = recorder.publish(&event, regarding);
        match tokio::time::timeout(PUBLISH_TIMEOUT, publish).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                tracing::warn!(reason = event.reason, %error, "cannot publish an event")
            }
            Err(_) => tracing::warn!(reason = event.reason, "cannot publish an event in time"),
        }
    }
}

fn pod(ensemble: &ObjectReference, id: ServerId) -> ObjectReference {
    let name = ensemble.name.as_deref().unwrap_or_default();
    ObjectReference {
        api_version: Some("v1".into()),
        kind: Some("Pod".into()),
        namespace: ensemble.namespace.clone(),
        name: Some(names::member(name, id)),
        ..ObjectReference::default()
    }
}

/// The API server accepts notes of up to 1 kB.
fn cut(mut note: String) -> String {
    if note.len() > NOTE_MAX {
        let end = (0..=NOTE_MAX).rev().find(|at| note.is_char_boundary(*at));
        note.truncate(end.unwrap_or_default());
        note.push('…');
    }
    note
}

const NOTE_MAX: usize = 1000;
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_note_is_cut_between_letters() {
        let note = cut("é".repeat(600));
        assert_eq!(note.len(), NOTE_MAX + '…'.len_utf8());
        assert_eq!(cut("short".into()), "short");
    }
}
