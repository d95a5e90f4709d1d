//! Shows progress: on a terminal a live table below the messages, elsewhere only messages.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{IsTerminal, Write as _, stdout};

use operator_model::crd::ZooKeeperEnsembleStatus;
use operator_model::crd::status::MemberStatus;
use operator_model::plan::{Plan, Step};
use operator_model::wanted::valid_spec::ValidSpec;

/// Writes to standard output.
#[derive(Debug)]
pub(crate) struct Console {
    name: String,
    /// The address of the page.
    page: String,
    terminal: bool,
    /// The table as shown on the terminal.
    table: String,
    /// The last messages about the plan and each member, so that nothing is repeated.
    said: String,
    members: BTreeMap<u32, String>,
}

impl Console {
    pub(crate) fn new(name: &str, page: &str) -> Self {
        Self {
            name: name.to_owned(),
            page: page.to_owned(),
            terminal: stdout().is_terminal(),
            table: String::new(),
            said: String::new(),
            members: BTreeMap::new(),
        }
    }

    /// Prints a message above the table.
    pub(crate) fn line(&mut self, line: &str) {
        let time = jiff::Zoned::now().strftime("%H:%M:%S");
        let text = format!("{time} {line}\n");
        self.redraw(&text, self.table.clone());
    }

    /// Prints the plan, unless it has not changed.
    pub(crate) fn plan(&mut self, plan: &Plan) {
        let words = plan.explained();
        let quiet = matches!(plan.next, Some(Step::Render { .. }));
        if quiet || plan.at_rest() || words == self.said {
            return;
        }
        self.said.clone_from(&words);
        self.line(&words);
    }

    /// Updates the table. Without a terminal it prints what has changed.
    pub(crate) fn show(&mut self, spec: &ValidSpec, status: &ZooKeeperEnsembleStatus) {
        if self.terminal {
            let table = self.draw(spec, status);
            if table != self.table {
                self.redraw("", table);
            }
        } else {
            self.say_changes(status);
        }
        let at_rest = status.plan.next.is_none() && status.plan.waiting.is_none();
        let ready = format!("ready {:?} {:?}", status.observed_generation, status.leader);
        if at_rest && self.said != ready {
            self.said = ready;
            self.line(&ready_line(status));
        }
    }

    /// Leaves the table on the screen.
    pub(crate) fn close(&mut self) {
        self.table.clear();
    }

    fn say_changes(&mut self, status: &ZooKeeperEnsembleStatus) {
        let now: BTreeMap<u32, String> = status
            .members
            .iter()
            .map(|member| (member.id, format!("{} ({})", member.state, member.role)))
            .collect();
        let before = std::mem::replace(&mut self.members, now.clone());
        for member in &status.members {
            let words = now.get(&member.id);
            if words != before.get(&member.id) && words.is_some() {
                let MemberStatus {
                    id,
                    role,
                    state,
                    client_address,
                    ..
                } = member;
                self.line(&format!("member {id} ({role}, {client_address}): {state}"));
            }
        }
        for id in before.keys().filter(|id| !now.contains_key(id)) {
            self.line(&format!("member {id} is gone"));
        }
    }

    fn draw(&self, spec: &ValidSpec, status: &ZooKeeperEnsembleStatus) -> String {
        let mut table = String::new();
        let leader = status.leader.map_or(
            if status.is_standby() {
                "standby"
            } else {
                "no leader"
            }
            .into(),
            |leader| format!("leader {leader}"),
        );
        let epoch = status
            .epoch
            .map_or(String::new(), |epoch| format!(", epoch {epoch}"));
        let counts = format!(
            "{}/{} voters, {}/{} observers",
            status.ready_voters,
            spec.voters.replicas,
            status.ready_observers,
            spec.observers.replicas
        );
        let mut row = |text: String| writeln!(table, "{text}").expect("a String takes all");
        row(format!(
            "\n{}: {counts}, {leader}{epoch}. {}",
            self.name, status.plan.summary
        ));
        row(format!(
            "{:>4}  {:<9} {:<10} {:<14} CLIENTS",
            "ID", "ROLE", "STATE", "ZXID"
        ));
        for member in status.listed_members() {
            let MemberStatus {
                id,
                role,
                state,
                zxid,
                client_address,
                ..
            } = member;
            let zxid = zxid.as_deref().unwrap_or("-");
            row(format!(
                "{id:>4}  {role:<9} {state:<10} {zxid:<14} {client_address}"
            ));
        }
        if let Some(overview) = &status.summary.observers_overview {
            row(format!("observers: {}", overview.summary));
        }
        if let Some(connect) = &status.connect_string {
            row(format!("connect: {connect}"));
        }
        row(format!("page:    {}", self.page));
        table
    }

    /// Erases the old table, prints `text`, and draws the new table below it.
    fn redraw(&mut self, text: &str, table: String) {
        let mut all = String::new();
        let lines = self.table.lines().count();
        if self.terminal && lines > 0 {
            write!(all, "\x1b[{lines}A\x1b[J").expect("a String takes all");
        }
        all.push_str(text);
        if self.terminal {
            // Lines that wrap would be counted wrongly, so the terminal must cut them off.
            write!(all, "\x1b[?7l{table}\x1b[?7h").expect("a String takes all");
        }
        let mut out = stdout().lock();
        // If standard output is closed, nobody is listening.
        let _ = out.write_all(all.as_bytes()).and_then(|()| out.flush());
        self.table = table;
    }
}

/// One line with everything that a user needs next.
fn ready_line(status: &ZooKeeperEnsembleStatus) -> String {
    let with = |state: &str| -> Vec<String> {
        let members = status.members.iter().filter(|member| member.state == state);
        members.map(|member| member.id.to_string()).collect()
    };
    let part = |name: &str, ids: Vec<String>| match ids.as_slice() {
        [] => String::new(),
        ids => format!(", {name} {}", ids.join(" ")),
    };
    let leader = match status.is_standby() {
        true => "standby".into(),
        false => format!("leader {}", with("leader").join(" ")),
    };
    let followers = part("followers", with("follower"));
    let observers = match status.summary.observers_overview {
        Some(_) => format!(", {} observers", status.ready_observers),
        None => part("observers", with("observer")),
    };
    let connect = status.connect_string.as_deref().unwrap_or_default();
    format!("ready: {leader}{followers}{observers}; connect to {connect}")
}
