//! The members' pods, and the Services that lead to them. Processes have neither.

use std::collections::BTreeMap;

use crate::membership::{Role, ServerId};

/// Facts about a member's pod, as the cluster reports them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PodFacts {
    /// Name of the pod; `None` if there is no pod.
    pub name: Option<String>,
    /// UID of the pod, which tells it from earlier and later pods of the same name.
    pub uid: Option<String>,
    /// Node that it runs on.
    pub node: Option<String>,
    /// Zone of that node.
    pub zone: Option<String>,
    /// How often its container has been restarted in place.
    pub restarts: i32,
    /// True if the kubelet's readiness probe succeeds; `None` if there is no probe.
    pub ready: Option<bool>,
    /// True if the kubelet last reported the server's container as ready. The pod may still be
    /// marked not ready, because its node is unreachable or because of another container.
    pub server_ready: bool,
    /// True if its server has started so recently that it may still be looking for the others, or
    /// waiting for its vote. Or its node has come back, or its last answer came, so recently that
    /// it may serve though nobody says so.
    pub is_joining: bool,
    /// True if the API server has refused it, or its server has not run for minutes.
    pub is_overdue: bool,
    /// True if it was deleted so recently that it may still shut down normally. Later it may be
    /// stuck, for example on its volume.
    pub is_just_deleted: bool,
    /// True if the operator has taken it out of the Services, because it cannot leave by itself.
    pub is_withdrawn: bool,
    /// The state of a change of its CPU and memory.
    pub resize: Resize,
    /// True if a possible resize would neither lower nor add a limit, so it cannot hurt the server.
    pub keeps_limits: bool,
    /// True if the scheduler finds too little CPU or memory for it.
    pub lacks_room: bool,
    /// The names of all its containers.
    pub containers: Vec<String>,
    /// What it shows about its template.
    pub canary: Canary,
}

/// What a pod shows about its template.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Canary {
    /// It has been ready for `minReadySeconds`.
    #[default]
    Passed,
    /// It has not.
    Open,
    /// This container has been restarted lately.
    Failed(String),
}

/// The state of a change of a pod's CPU and memory in place.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Resize {
    /// Only a new pod gets another template.
    #[default]
    Impossible,
    /// The pod differs from the current template in nothing else.
    Possible,
    /// The pod has the current template, but its kubelet has yet to apply it.
    Pending,
}

/// The Services whose addresses clients have been given. They stay, because clients keep an address
/// for as long as they run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Services {
    /// The host name of each member's own Service, also of former members.
    pub hosts: BTreeMap<ServerId, String>,
    /// The role for which clients were first given each of those.
    pub roles: BTreeMap<ServerId, Role>,
    /// True if the observers' Service exists.
    pub has_observers: bool,
    /// Its `host:port`. `None` for processes.
    pub observers_address: Option<String>,
    /// An object that clients need and that is not there, by kind and name.
    pub missing: Option<String>,
    /// True while they are to select only the pods that are marked as staying.
    pub are_selective: bool,
    /// True if all pods have the labels that make the selectors unique.
    pub may_be_distinct: bool,
    /// Who may connect to the client port. `None` for processes.
    pub clients: Option<crate::crd::access::ClientsStatus>,
}
