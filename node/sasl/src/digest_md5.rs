//! DIGEST-MD5 (RFC 2831), for authentication only: ZooKeeper never uses its signing or encryption.
//!
//! ```text
//! client                                        server
//!    ──── (empty) ────────────────────────────────►
//!    ◄─── realm, nonce ────────────────────────────
//!    ──── user, both nonces, proof of the password ►
//!    ◄─── rspauth: the server's own proof ─────────
//! ```

use std::collections::BTreeMap;

use md5::{Digest, Md5};
use subtle::ConstantTimeEq;

use crate::{Exchange, Failure, OVER, Password, Service, Step};

pub(crate) struct Server<F> {
    service: Service,
    nonce: String,
    password_of: F,
    state: ServerState,
}

enum ServerState {
    New,
    Challenged,
    Over,
}

impl<F: Fn(&str) -> Option<Password>> Server<F> {
    pub(crate) fn new(service: Service, nonce: String, password_of: F) -> Self {
        Self {
            service,
            nonce,
            password_of,
            state: ServerState::New,
        }
    }

    fn check(&self, token: &[u8]) -> Result<Step, Failure> {
        let fields = Fields::parse(token)?;
        let user = fields.required("username")?;
        if fields.required("nonce")? != self.nonce || fields.required("nc")? != FIRST_USE {
            return Err("the response is for another challenge".into());
        }
        let uri = fields.required("digest-uri")?;
        if !uri.eq_ignore_ascii_case(&self.service.uri()) {
            return Err(Failure(format!(
                "the response is not for the service {}",
                self.service.uri()
            )));
        }
        let realm = fields.get("realm").unwrap_or_default();
        if fields.get("qop").is_some_and(|qop| qop != "auth")
            || !["", self.service.realm()].contains(&realm)
        {
            return Err("the response has another realm or qop than the challenge".into());
        }
        let password = (self.password_of)(user);
        // An unknown user takes as long as a wrong password.
        let proofs = Proofs {
            credentials: [user, realm, password.as_ref().map_or("", |it| &it.0)],
            nonces: [&self.nonce, fields.required("cnonce")?],
            authzid: fields.get("authzid"),
            uri,
        };
        let is_right = is_same(&proofs.of_client(), fields.required("response")?);
        match password {
            // The name is not shown, because it may be a password that was typed into the wrong
            // field.
            None => Err("the user is unknown".into()),
            Some(_) if !is_right => Err(Failure(format!("the password of {user:?} is wrong"))),
            // `authzid` asks to act as another user. Nobody may.
            Some(_) => Ok(Step::Done {
                peer: user.to_owned(),
                token: Some(format!("rspauth={}", proofs.of_server()).into()),
            }),
        }
    }
}

impl<F: Fn(&str) -> Option<Password> + Send> Exchange for Server<F> {
    fn step(&mut self, token: &[u8]) -> Result<Step, Failure> {
        match std::mem::replace(&mut self.state, ServerState::Over) {
            // A first token that is not empty would try to reuse an earlier challenge. It gets a
            // new one.
            ServerState::New => {
                self.state = ServerState::Challenged;
                let (realm, nonce) = (self.service.realm(), &self.nonce);
                Ok(Step::Continue(
                    format!(r#"realm="{realm}",nonce="{nonce}",charset=utf-8,algorithm=md5-sess"#)
                        .into(),
                ))
            }
            ServerState::Challenged => self.check(token),
            ServerState::Over => Err(OVER.into()),
        }
    }
}

pub(crate) struct Client {
    service: Service,
    nonce: String,
    user: String,
    password: Password,
    state: ClientState,
}

enum ClientState {
    New,
    Asked,
    /// With the proof that the server must give.
    Responded(String),
    Over,
}

impl Client {
    pub(crate) fn new(service: Service, nonce: String, user: &str, password: &Password) -> Self {
        Self {
            service,
            nonce,
            user: user.to_owned(),
            password: password.clone(),
            state: ClientState::New,
        }
    }

    fn respond(&mut self, challenge: &[u8]) -> Result<Step, Failure> {
        let fields = Fields::parse(challenge)?;
        let (nonce, realm, uri) = (
            fields.required("nonce")?,
            self.service.realm(),
            self.service.uri(),
        );
        let proofs = Proofs {
            credentials: [&self.user, realm, &self.password.0],
            nonces: [nonce, &self.nonce],
            authzid: None,
            uri: &uri,
        };
        let [user, nonce] =
            [&self.user, nonce].map(|text| text.replace('\\', r"\\").replace('"', r#"\""#));
        let (own_nonce, proof) = (&self.nonce, proofs.of_client());
        let response = format!(
            "charset=utf-8,username=\"{user}\",realm=\"{realm}\",nonce=\"{nonce}\",nc={FIRST_USE},cnonce=\"{own_nonce}\",\
             digest-uri=\"{uri}\",response={proof},qop=auth"
        );
        self.state = ClientState::Responded(proofs.of_server());
        Ok(Step::Continue(response.into()))
    }
}

impl Exchange for Client {
    fn step(&mut self, token: &[u8]) -> Result<Step, Failure> {
        match std::mem::replace(&mut self.state, ClientState::Over) {
            ClientState::New => {
                self.state = ClientState::Asked;
                Ok(Step::Continue(Vec::new()))
            }
            ClientState::Asked => self.respond(token),
            ClientState::Responded(proof)
                if is_same(&proof, Fields::parse(token)?.required("rspauth")?) =>
            {
                Ok(Step::Done {
                    peer: self.service.uri(),
                    token: None,
                })
            }
            ClientState::Responded(_) => Err("the other server does not know the password".into()),
            ClientState::Over => Err(OVER.into()),
        }
    }
}

impl Service {
    fn realm(self) -> &'static str {
        match self {
            Self::Clients => "zk-sasl-md5",
            Self::Servers => "zk-quorum-sasl-md5",
        }
    }

    fn uri(self) -> String {
        match self {
            Self::Clients => format!("zookeeper/{}", self.realm()),
            Self::Servers => format!("zookeeper-quorum/{}", self.realm()),
        }
    }
}

/// All that goes into the proofs of both sides.
struct Proofs<'a> {
    /// User, realm and password.
    credentials: [&'a str; 3],
    /// The server's and the client's.
    nonces: [&'a str; 2],
    authzid: Option<&'a str>,
    uri: &'a str,
}

impl Proofs<'_> {
    fn of_client(&self) -> String {
        self.with_method("AUTHENTICATE")
    }

    fn of_server(&self) -> String {
        self.with_method("")
    }

    fn with_method(&self, method: &str) -> String {
        let secret = Md5::digest(self.credentials.map(latin1_if_possible).join(&b':'));
        let [nonce, cnonce] = self.nonces;
        let authzid = self.authzid.map(|id| format!(":{id}")).unwrap_or_default();
        let a1 = hex::encode(
            Md5::new()
                .chain_update(secret)
                .chain_update(format!(":{nonce}:{cnonce}{authzid}"))
                .finalize(),
        );
        let a2 = hex::encode(Md5::digest(format!("{method}:{}", self.uri)));
        hex::encode(Md5::digest(format!(
            "{a1}:{nonce}:{FIRST_USE}:{cnonce}:auth:{a2}"
        )))
    }
}

fn latin1_if_possible(text: &str) -> Vec<u8> {
    let latin1: Result<_, _> = text.chars().map(u8::try_from).collect();
    latin1.unwrap_or_else(|_| text.into())
}

fn is_same(a: &str, b: &str) -> bool {
    a.as_bytes().ct_eq(b.as_bytes()).into()
}

/// A list like `name=value, name="quoted \" value"`.
struct Fields(BTreeMap<String, String>);

impl Fields {
    fn parse(token: &[u8]) -> Result<Self, Failure> {
        let malformed = || Failure::from("the token is not one of DIGEST-MD5");
        let text = Some(token)
            .filter(|it| it.len() <= TOKEN_BYTES)
            .and_then(|it| str::from_utf8(it).ok());
        let (mut rest, mut fields) = (text.ok_or_else(malformed)?, BTreeMap::new());
        loop {
            rest = rest.trim_start_matches(|c: char| c == ',' || c.is_ascii_whitespace());
            if rest.is_empty() {
                return Ok(Self(fields));
            }
            let (name, after) = rest.split_once('=').ok_or_else(malformed)?;
            let (value, after) = value(after.trim_start()).ok_or_else(malformed)?;
            if fields
                .insert(name.trim().to_ascii_lowercase(), value)
                .is_some()
            {
                return Err(malformed());
            }
            rest = after;
        }
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    fn required(&self, name: &str) -> Result<&str, Failure> {
        self.get(name)
            .ok_or_else(|| Failure(format!("the token has no {name}")))
    }
}

/// Splits a value off the front.
fn value(text: &str) -> Option<(String, &str)> {
    let Some(quoted) = text.strip_prefix('"') else {
        let (value, rest) = text.split_once(',').unwrap_or((text, ""));
        return Some((value.trim_end().to_owned(), rest));
    };
    let (mut value, mut chars) = (String::new(), quoted.chars());
    loop {
        match chars.next()? {
            '"' => return Some((value, chars.as_str())),
            '\\' => value.push(chars.next()?),
            c => value.push(c),
        }
    }
}

/// The count of a nonce's uses. Each is used once.
const FIRST_USE: &str = "00000001";
const TOKEN_BYTES: usize = 4096;

#[cfg(test)]
mod tests {
    use super::*;

    fn server(service: Service, nonce: &str) -> impl Exchange {
        Server::new(service, nonce.into(), |user| {
            (user == "b\"ob").then(|| Password("sécret".into()))
        })
    }

    fn token(step: Result<Step, Failure>) -> Vec<u8> {
        match step.unwrap() {
            Step::Continue(token) => token,
            Step::Done { token, .. } => token.unwrap(),
        }
    }

    /// A client that has answered the challenge with the nonce `n`, and its response.
    fn responded(user: &str, password: &str) -> (Client, Vec<u8>) {
        let mut client = Client::new(
            Service::Servers,
            "c".into(),
            user,
            &Password(password.into()),
        );
        let challenge = token(server(Service::Servers, "n").step(&token(client.step(b""))));
        let response = token(client.step(&challenge));
        (client, response)
    }

    fn judge(service: Service, nonce: &str, response: &[u8]) -> Result<Step, Failure> {
        let mut server = server(service, nonce);
        server.step(b"")?;
        let verdict = server.step(response);
        assert_eq!(
            server.step(response),
            Err(OVER.into()),
            "there is no second try"
        );
        verdict
    }

    #[test]
    fn the_proofs_are_those_of_the_example_in_the_rfc() {
        let proofs = Proofs {
            credentials: ["chris", "elwood.innosoft.com", "secret"],
            nonces: ["OA6MG9tEQGm2hh", "OA6MHXh6VqTrRk"],
            authzid: None,
            uri: "imap/elwood.innosoft.com",
        };
        assert_eq!(proofs.of_client(), "d388dad90d4bbd760a152321f2143af7");
        assert_eq!(proofs.of_server(), "ea40f60335c427b5527b84dbabcdfffd");
    }

    #[test]
    fn both_sides_prove_the_password() {
        let (mut client, response) = responded("b\"ob", "sécret");
        let proof = token(judge(Service::Servers, "n", &response));
        assert!(matches!(client.step(&proof), Ok(Step::Done { .. })));
        assert!(responded("b\"ob", "other").0.step(&proof).is_err());
    }

    #[test]
    fn a_user_who_asks_to_act_as_another_stays_the_same() {
        let (service, user) = (Service::Clients, "b\"ob");
        let (realm, uri) = (service.realm(), service.uri());
        let proofs = Proofs {
            credentials: [user, realm, "sécret"],
            nonces: ["n", "c"],
            authzid: Some("super"),
            uri: &uri,
        };
        let response = format!(
            r#"username={user:?},realm="{realm}",nonce="n",cnonce="c",nc={FIRST_USE},digest-uri="{uri}",authzid="super",response={}"#,
            proofs.of_client()
        );
        let verdict = judge(service, "n", response.as_bytes());
        assert!(matches!(verdict, Ok(Step::Done { peer, .. }) if peer == user));
    }

    #[test]
    fn a_response_counts_for_one_user_one_challenge_and_one_service() {
        let why = |service, nonce, (_, response): (Client, Vec<u8>)| {
            judge(service, nonce, &response).unwrap_err().0
        };
        assert!(why(Service::Servers, "n", responded("b\"ob", "wrong")).contains("is wrong"));
        assert!(why(Service::Servers, "n", responded("eve", "")).contains("unknown"));
        assert!(
            why(Service::Servers, "later", responded("b\"ob", "sécret"))
                .contains("another challenge")
        );
        assert!(
            why(Service::Clients, "n", responded("b\"ob", "sécret"))
                .contains("not for the service")
        );
    }
}
