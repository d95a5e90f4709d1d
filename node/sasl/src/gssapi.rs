//! The mechanism GSSAPI (RFC 4752), through the system's library. Once Kerberos has identified both
//! sides, they agree to use no security layer.
//!
//! The library finds the keytabs by the variables `KRB5_KTNAME` and `KRB5_CLIENT_KTNAME`.

use libgssapi::context::{ClientCtx, CtxFlags, SecurityContext, ServerCtx};
use libgssapi::credential::{Cred, CredUsage};
use libgssapi::name::Name;
use libgssapi::oid::{GSS_MECH_KRB5, GSS_NT_KRB5_PRINCIPAL, OidSet};

use crate::{Exchange, Failure, Keytab, OVER, Step};

impl Keytab {
    pub(crate) fn accept(&self) -> Result<Box<dyn Exchange>, Failure> {
        let context = ServerCtx::new(Some(self.credential(CredUsage::Accept)?));
        Ok(Box::new(Server {
            context,
            state: State::Identifying,
        }))
    }

    pub(crate) fn initiate(&self, principal: &str) -> Result<Box<dyn Exchange>, Failure> {
        let flags = CtxFlags::GSS_C_MUTUAL_FLAG | CtxFlags::GSS_C_INTEG_FLAG;
        let context = ClientCtx::new(
            Some(self.credential(CredUsage::Initiate)?),
            name(principal)?,
            flags,
            Some(GSS_MECH_KRB5),
        );
        Ok(Box::new(Client {
            context,
            state: State::Identifying,
        }))
    }

    fn credential(&self, usage: CredUsage) -> Result<Cred, Failure> {
        // By default it would accept SPNEGO, too, whose tokens cost a tenth of a second without any
        // ticket.
        let (own, mechanisms) = (name(&self.principal)?, OidSet::singleton(GSS_MECH_KRB5)?);
        Ok(Cred::acquire(Some(&own), None, usage, Some(&mechanisms))?)
    }
}

enum State {
    Identifying,
    /// Kerberos is done, and the offer of layers comes next.
    Identified,
    /// The server has made its offer.
    Offered,
    Over,
}

struct Server {
    context: ServerCtx,
    state: State,
}

impl Exchange for Server {
    fn step(&mut self, token: &[u8]) -> Result<Step, Failure> {
        match std::mem::replace(&mut self.state, State::Over) {
            State::Identifying => match self.context.step(token, None)?.filter(|it| !it.is_empty())
            {
                Some(answer) => {
                    self.state = state_of(&self.context);
                    Ok(Step::Continue(answer.to_vec()))
                }
                None => self.offer(),
            },
            State::Identified => self.offer(),
            State::Offered => {
                // What follows the layer asks to act as another user. Nobody may.
                check_layer(&self.context.unwrap(token)?)?;
                Ok(Step::Done {
                    peer: self.context.source_name()?.to_string(),
                    token: None,
                })
            }
            State::Over => Err(OVER.into()),
        }
    }
}

impl Server {
    fn offer(&mut self) -> Result<Step, Failure> {
        let offer = self.context.wrap(false, &NO_LAYER)?.to_vec();
        self.state = State::Offered;
        Ok(Step::Continue(offer))
    }
}

struct Client {
    context: ClientCtx,
    state: State,
}

impl Exchange for Client {
    fn step(&mut self, token: &[u8]) -> Result<Step, Failure> {
        match std::mem::replace(&mut self.state, State::Over) {
            State::Identifying => {
                let answer = self
                    .context
                    .step(Some(token).filter(|it| !it.is_empty()), None)?;
                self.state = state_of(&self.context);
                Ok(Step::Continue(
                    answer.map(|it| it.to_vec()).unwrap_or_default(),
                ))
            }
            State::Identified => {
                check_layer(&self.context.unwrap(token)?)?;
                let token = Some(self.context.wrap(false, &NO_LAYER)?.to_vec());
                Ok(Step::Done {
                    peer: self.context.target_name()?.to_string(),
                    token,
                })
            }
            State::Offered | State::Over => Err(OVER.into()),
        }
    }
}

fn state_of(context: &impl SecurityContext) -> State {
    if context.is_complete() {
        State::Identified
    } else {
        State::Identifying
    }
}

fn check_layer(message: &[u8]) -> Result<(), Failure> {
    match message {
        [layers, _, _, _, ..] if layers & NO_LAYER[0] != 0 => Ok(()),
        _ => Err("the other side demands a security layer, which ZooKeeper does not use".into()),
    }
}

fn name(principal: &str) -> Result<Name, Failure> {
    Ok(Name::new(
        principal.as_bytes(),
        Some(GSS_NT_KRB5_PRINCIPAL),
    )?)
}

impl From<libgssapi::error::Error> for Failure {
    fn from(error: libgssapi::error::Error) -> Self {
        // The text may quote names from the caller's ticket.
        Self(error.to_string().replace(char::is_control, " "))
    }
}

/// The bit for "no security layer", and a buffer size of 0.
const NO_LAYER: [u8; 4] = [1, 0, 0, 0];
