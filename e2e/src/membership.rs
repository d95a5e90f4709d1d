//! Changes the members of a running ensemble with `reconfig`, as an operator does: members gain or
//! lose a vote, leave and come back.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use node_core::proto::client::Request as CoreRequest;
use node_core::proto::code::ErrorCode;
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::ServerId;
use zoo::server_list::Role as MemberRole;

use crate::check::{CONFIG, SUPER, SUPER_DIGEST};
use crate::client::{Client, Request};
use crate::config::{self, Role};
use crate::servers::{Ensemble, MAX_WAIT, Server, Spec, wait_for};

const SESSION_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for a reply. A server that loses the lead in the meantime may never send one.
const REPLY: Duration = Duration::from_secs(2);

/// The wanted role of each listed member. `None` removes the member from the ensemble.
pub type Roles<'a> = &'a [(u32, Option<Role>)];

impl Spec {
    /// Allows [`Ensemble::reconfigure`] to change the members.
    #[must_use]
    pub fn reconfigurable(self) -> Self {
        self.setting("reconfigEnabled=true").setting(SUPER_DIGEST)
    }
}

impl Ensemble {
    /// Gives members these roles. Sends a `reconfig` to one running member after the other, until
    /// one accepts it or the committed configuration already has the roles.
    pub fn reconfigure(&self, roles: Roles<'_>) -> Result<()> {
        let running = self.servers.iter().filter(|server| server.pid().is_some());
        let mut running = running.cycle();
        let mut last = Ok(());
        let done = wait_for("a reconfiguration", MAX_WAIT, || {
            let server = running.next().context("no member is running")?;
            last = self.ask_for(server, roles);
            Ok(last.is_ok().then_some(()))
        });
        done.with_context(|| format!("{roles:?}: {last:?}"))
    }

    /// Sends one `reconfig` through one member and describes the outcome. The request may be
    /// refused, or its reply lost.
    #[must_use]
    pub fn try_reconfigure(&self, through: u32, roles: Roles<'_>) -> String {
        let server = &self.servers[through as usize - 1];
        match self.ask_for(server, roles) {
            Ok(()) => "accepted".to_owned(),
            Err(error) => format!("{error:#}"),
        }
    }

    /// Gives all members their original roles, one member at a time. Two voters cannot give votes
    /// to three more members at once, because those do not acknowledge anything yet.
    pub fn restore_roles(&self) -> Result<()> {
        let mut servers = self.servers.iter();
        servers.try_for_each(|server| self.reconfigure(&[(server.id, Some(server.role))]))
    }

    /// Sends a `reconfig` for these roles to one member, unless the committed configuration already
    /// has them.
    fn ask_for(&self, server: &Server, roles: Roles<'_>) -> Result<()> {
        let mut client = Client::open_within(REPLY, server.address(), SESSION_TIMEOUT, None)?;
        client.authenticate(SUPER)?;
        client.call(&Request::sync(CONFIG))?.read::<String>()?;
        let (data, _) = client.call(&Request::get(CONFIG))?.data()?;
        let config = QuorumConfig::parse(std::str::from_utf8(&data.unwrap_or_default())?)?;
        let is_so = |(id, role): &(u32, Option<Role>)| {
            let member = config.member(ServerId(i64::from(*id)));
            let role = role.map(|role| match role {
                Role::Voter => MemberRole::Participant,
                Role::Observer => MemberRole::Observer,
            });
            member.map(|member| member.role) == role
        };
        if !roles.iter().all(is_so) {
            let reply = client.call(&self.request(roles))?;
            ensure!(
                reply.err == 0,
                "server {} refused the reconfig: {:?}",
                server.id,
                ErrorCode(reply.err)
            );
        }
        client.close()?;
        Ok(())
    }

    fn request(&self, roles: Roles<'_>) -> Request {
        let list = |items: Vec<String>| (!items.is_empty()).then(|| items.join(","));
        let joining = roles.iter().filter_map(|(id, role)| {
            let Server { place, ports, .. } = &self.servers[*id as usize - 1];
            Some(config::joining(*id, (*role)?, place, ports))
        });
        let leaving = roles.iter().filter(|(_, role)| role.is_none());
        Request::of(&CoreRequest::Reconfig {
            joining: list(joining.collect()),
            leaving: list(leaving.map(|(id, _)| id.to_string()).collect()),
            new_members: None,
            from_config: -1,
        })
    }
}
