//! The thread that runs the [`Keeper`] of the notes. It may wait for either disk, so no other work
//! shares it.

use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use crate::storage::StorageError;
use crate::storage::dirs::DataDirs;
use crate::storage::keeper::Keeper;
use crate::storage::marks::Marks;

/// Handle to the thread. Dropping it ends the thread, and does not wait.
pub(super) struct Notes {
    stop: Sender<()>,
    thread: JoinHandle<Keeper>,
}

impl Notes {
    /// `ask_log` has the log's thread restore its own notes.
    pub(super) fn start(
        dirs: &DataDirs,
        marks: Marks,
        ask_log: impl Fn() + Send + 'static,
    ) -> Result<Self, StorageError> {
        let ((stop, stopped), keeper) = (channel(), Keeper::new(dirs, marks.clone()));
        let thread = std::thread::Builder::new().name("notes".into());
        let thread = thread.spawn(move || keep(keeper, &marks, &stopped, ask_log));
        let failed = StorageError::io("start the thread for the notes in", dirs.data_dir());
        let thread = thread.map_err(failed)?;
        Ok(Self { stop, thread })
    }

    /// Ends the thread, and leaves the notes complete and newer than the data.
    pub(super) fn stop(self) {
        drop(self.stop);
        // A panic is logged.
        if let Ok(keeper) = self.thread.join()
            && let Err(error) = keeper.restore().and_then(|()| keeper.touch())
        {
            warn(&error);
        }
    }
}

fn keep(mut keeper: Keeper, marks: &Marks, stopped: &Receiver<()>, ask_log: impl Fn()) -> Keeper {
    let goes_on_after = |pause| stopped.recv_timeout(pause) == Err(RecvTimeoutError::Timeout);
    let (mut touched, mut has_failed) = (None, false);
    loop {
        let mut round = || {
            if keeper.look()? && goes_on_after(TIME_TO_EMPTY) {
                ask_log();
                keeper.restore()?;
            }
            // The last commit is known only after the last flush.
            marks.write()?;
            // An idle server leaves its disks alone.
            let known = Some(marks.known());
            match std::mem::replace(&mut touched, known) == known {
                true => Ok(()),
                false => keeper.touch(),
            }
        };
        if let Err(error) = round()
            && !std::mem::replace(&mut has_failed, true)
        {
            warn(&error);
        }
        if !goes_on_after(LOOK_EVERY) {
            return keeper;
        }
    }
}

fn warn(error: &StorageError) {
    tracing::warn!(%error, "cannot protect the files zookeeper-node.* from cleaning jobs; see that no job removes them");
}

const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Somebody who is emptying a directory gets this long to finish, so that no note comes back
/// meanwhile.
const TIME_TO_EMPTY: Duration = Duration::from_millis(200);
