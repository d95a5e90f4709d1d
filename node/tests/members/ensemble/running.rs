//! Starts a server on threads of its own.

use std::sync::Arc;
use std::thread;

use node::addresses::Resolver;
use node::serve::{self, Call};
use node::threads;
use tokio::sync::oneshot;

use super::{Ensemble, Running};

impl Ensemble {
    /// Starts a server.
    pub(crate) fn run(&mut self, id: usize) {
        self.run_with(id, None);
    }

    /// Starts a server with this resolver, or with the system's.
    pub(crate) fn run_with(&mut self, id: usize, resolver: Option<Resolver>) {
        let call = Call {
            zoo_cfg: self.dir.path().join(format!("{id}/zoo.cfg")),
            home: None,
            id: None,
        };
        let ((stop, stopped), (kill, killed)) = (oneshot::channel(), oneshot::channel());
        let files = Arc::new(self.disk(id).clone());
        let stopped = async {
            // A dropped sender is a reason to stop, too.
            let _ = stopped.await;
        };
        let serve = move |workers| async move {
            match resolver {
                Some(resolver) => serve::serve_with(call, files, resolver, workers, stopped).await,
                None => serve::serve_on(call, files, workers, stopped).await,
            }
        };
        let processors = self.processors;
        // Each server has the threads that a process of its own would have.
        let thread = thread::spawn(move || {
            threads::run(processors, |workers| async move {
                tokio::select! {
                    ended = Box::pin(serve(workers)) => ended,
                    Ok(()) = killed => Ok(()),
                }
            })
            // A test that waits for this server would otherwise time out without the reason.
            .inspect_err(|error| eprintln!("server {id} has ended: {error:#}"))
        });
        self.servers[id - 1].running = Some(Running { stop, kill, thread });
    }

    /// Starts a server that must refuse to run, and returns its words.
    pub(crate) fn refusal(&mut self, id: usize) -> String {
        self.run(id);
        let running = self.servers[id - 1].running.take().unwrap();
        format!("{:#}", running.thread.join().unwrap().unwrap_err())
    }

    /// Tells a server to stop, and keeps the means to kill it.
    pub(crate) fn announce(&mut self, id: usize) {
        let running = self.servers[id - 1].running.as_mut().unwrap();
        running.stop = oneshot::channel().0;
    }

    /// Ends a server without a word to the others.
    pub(crate) fn kill(&mut self, id: usize) {
        let running = self.servers[id - 1].running.take().unwrap();
        running.kill.send(()).unwrap();
        running.thread.join().unwrap().unwrap();
    }
}
