//! Java's login configuration:
//!
//! ```text
//! Server {
//!     org.apache.zookeeper.server.auth.DigestLoginModule required
//!     user_bob="secret";
//! };
//! ```
//!
//! No error quotes the file, because it holds passwords.

use std::collections::BTreeMap;
use std::str::Chars;

use crate::{Acceptor, Initiator, Keytab, Password};

/// The sections of a file, by name.
#[derive(Default)]
pub struct Jaas(BTreeMap<String, Vec<Module>>);

struct Module {
    class: String,
    options: BTreeMap<String, String>,
}

/// A mistake in the syntax.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected {expected}")]
pub struct SyntaxError {
    /// Its line, counted from 1.
    pub line: usize,
    expected: &'static str,
}

impl Jaas {
    /// Parses a file.
    pub fn parse(text: &str) -> Result<Self, SyntaxError> {
        let (mut input, mut sections) = (Input { text, rest: text }, BTreeMap::new());
        while !input.is_at_end() {
            let name = input.word("the name of a section")?;
            input.expect('{', "`{`")?;
            let mut modules = Vec::new();
            while !input.takes('}') {
                modules.push(input.module()?);
            }
            input.expect(';', "`;` after `}`")?;
            if sections.insert(name, modules).is_some() {
                return Err(input.error("each section only once"));
            }
        }
        Ok(Self(sections))
    }

    /// True if the file has this section.
    #[must_use]
    pub fn has(&self, section: &str) -> bool {
        self.0.contains_key(section)
    }

    /// The acceptor that a section describes. The error says what is wrong with it.
    pub fn acceptor(&self, section: &str) -> Result<Acceptor, String> {
        if let Some(keytab) = self.keytab(section)? {
            return Ok(Acceptor::Kerberos(keytab));
        }
        let user = |(key, password): (&String, &String)| {
            Some((
                key.strip_prefix("user_")?.to_owned(),
                Password(password.clone()),
            ))
        };
        Ok(Acceptor::Digest(
            self.modules(section)?
                .iter()
                .flat_map(|it| &it.options)
                .filter_map(user)
                .collect(),
        ))
    }

    /// The initiator that a section describes. The error says what is wrong with it.
    pub fn initiator(&self, section: &str) -> Result<Initiator, String> {
        if let Some(keytab) = self.keytab(section)? {
            return Ok(Initiator::Kerberos(keytab));
        }
        let modules = self.modules(section)?;
        let option = |name| {
            modules
                .iter()
                .find_map(|module| module.options.get(name))
                .cloned()
        };
        let both = option("username").zip(option("password"));
        let (user, password) =
            both.ok_or_else(|| format!("the section {section} needs a username and a password"))?;
        Ok(Initiator::Digest(user, Password(password)))
    }

    fn modules(&self, section: &str) -> Result<&[Module], String> {
        let modules = self
            .0
            .get(section)
            .ok_or_else(|| format!("there is no section {section}"))?;
        let is_known = |module: &Module| KNOWN.iter().any(|known| module.class.ends_with(known));
        if !modules.iter().all(is_known) {
            return Err(format!(
                "the section {section} has a login module other than {}",
                KNOWN.join(", ")
            ));
        }
        if modules
            .iter()
            .flat_map(|it| it.options.values())
            .any(|value| value.contains("${"))
        {
            return Err(format!(
                "the section {section} has `${{`, which refers to a Java property; write the value itself"
            ));
        }
        Ok(modules)
    }

    fn keytab(&self, section: &str) -> Result<Option<Keytab>, String> {
        let Some(module) = self
            .modules(section)?
            .iter()
            .find(|it| it.class.ends_with(KERBEROS))
        else {
            return Ok(None);
        };
        if !Keytab::IS_SUPPORTED {
            return Err(format!(
                "the section {section} needs Kerberos; use the image whose tag ends in -kerberos, or build the server with `--features kerberos`"
            ));
        }
        let principal = module
            .options
            .get("principal")
            .filter(|it| it.contains('@'));
        match (module.options.get("keyTab"), principal) {
            (Some(path), Some(principal)) => Ok(Some(Keytab {
                path: path.into(),
                principal: principal.clone(),
            })),
            _ => Err(format!(
                "the section {section} needs a keyTab, and a principal with its @REALM"
            )),
        }
    }
}

struct Input<'a> {
    text: &'a str,
    rest: &'a str,
}

impl Input<'_> {
    fn module(&mut self) -> Result<Module, SyntaxError> {
        let class = self.word("a login module or `}`")?;
        let flag = self.word(FLAGS)?.to_ascii_lowercase();
        if !["required", "requisite", "sufficient", "optional"].contains(&&*flag) {
            return Err(self.error(FLAGS));
        }
        let mut options = BTreeMap::new();
        while !self.takes(';') {
            let name = self.word("an option or `;`")?;
            self.expect('=', "`=`")?;
            options.insert(name, self.word("a value")?);
        }
        Ok(Module { class, options })
    }

    /// A bare word, or a text in quotes.
    fn word(&mut self, expected: &'static str) -> Result<String, SyntaxError> {
        if let Some(quote) = ['"', '\''].into_iter().find(|quote| self.takes(*quote)) {
            return self
                .quoted(quote)
                .ok_or_else(|| self.error("a closing quote"));
        }
        let is_end = |c: char| !c.is_alphanumeric() && !"._-$*".contains(c);
        let (word, rest) = self
            .rest
            .split_at(self.rest.find(is_end).unwrap_or(self.rest.len()));
        self.rest = rest;
        if word.is_empty() {
            Err(self.error(expected))
        } else {
            Ok(word.to_owned())
        }
    }

    fn quoted(&mut self, quote: char) -> Option<String> {
        let (mut text, mut chars) = (String::new(), self.rest.chars());
        loop {
            match chars.next().filter(|c| *c != '\n')? {
                c if c == quote => break,
                '\\' => text.push(escaped(&mut chars)?),
                c => text.push(c),
            }
        }
        self.rest = chars.as_str();
        Some(text)
    }

    fn expect(&mut self, sign: char, expected: &'static str) -> Result<(), SyntaxError> {
        if self.takes(sign) {
            Ok(())
        } else {
            Err(self.error(expected))
        }
    }

    fn takes(&mut self, sign: char) -> bool {
        self.skip_comments();
        self.rest
            .strip_prefix(sign)
            .inspect(|rest| self.rest = rest)
            .is_some()
    }

    fn is_at_end(&mut self) -> bool {
        self.skip_comments();
        self.rest.is_empty()
    }

    fn skip_comments(&mut self) {
        loop {
            self.rest = self.rest.trim_start();
            let (inside, end) = match self.rest.split_at_checked(2) {
                Some(("//", inside)) => (inside, "\n"),
                Some(("/*", inside)) => (inside, "*/"),
                // Java's tokenizer takes one slash for a comment, too.
                _ if let Some(inside) = self.rest.strip_prefix('/') => (inside, "\n"),
                _ => return,
            };
            self.rest = inside.split_once(end).map_or("", |(_, rest)| rest);
        }
    }

    fn error(&self, expected: &'static str) -> SyntaxError {
        let read = &self.text[..self.text.len() - self.rest.len()];
        SyntaxError {
            line: 1 + read.matches('\n').count(),
            expected,
        }
    }
}

const KERBEROS: &str = "Krb5LoginModule";

/// Kafka's guides name its `PlainLoginModule` here. Like `DigestLoginModule`, it only holds the
/// options.
const KNOWN: [&str; 3] = ["DigestLoginModule", "PlainLoginModule", KERBEROS];

/// Reads what follows a backslash, as Java does. `\101` is an `A`.
fn escaped(chars: &mut Chars<'_>) -> Option<char> {
    Some(match chars.next()? {
        'a' => '\x07',
        'b' => '\x08',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        first @ '0'..='7' => {
            let mut code = first.to_digit(8)?;
            for _ in 0..if first <= '3' { 2 } else { 1 } {
                if let Some(digit) = chars.clone().next().and_then(|it| it.to_digit(8)) {
                    code = code * 8 + digit;
                    chars.next();
                }
            }
            char::from_u32(code)?
        }
        other => other,
    })
}

const FLAGS: &str = "required, requisite, sufficient or optional";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sections_have_users_and_comments() {
        let text = "/* a\n comment */ Server { // another\n a.DigestLoginModule required user_bob=\"a\\\"//b\" user_eve=x; };
                    Learner{a.DigestLoginModule REQUIRED username='zk' password=\"\";};";
        let (jaas, password) = (Jaas::parse(text).unwrap(), |text: &str| {
            Password(text.into())
        });
        let users = [
            ("bob".into(), password("a\"//b")),
            ("eve".into(), password("x")),
        ];
        assert_eq!(jaas.acceptor("Server"), Ok(Acceptor::Digest(users.into())));
        assert_eq!(
            jaas.initiator("Learner"),
            Ok(Initiator::Digest("zk".into(), password("")))
        );
        assert!(jaas.initiator("Server").is_err() && jaas.acceptor("Other").is_err());
    }

    #[test]
    fn a_backslash_means_what_it_means_to_java() {
        let text = r#"S { a.DigestLoginModule required user_u="\a\b\f\v\101\4567\18\q"; };"#;
        let users = [("u".into(), Password("\x07\x08\x0c\x0bA%67\x018q".into()))];
        let found = Jaas::parse(text).unwrap().acceptor("S");
        assert_eq!(found, Ok(Acceptor::Digest(users.into())));
    }

    #[test]
    fn a_mistake_has_a_line_and_shows_no_password() {
        let error = |text| {
            Jaas::parse(text)
                .err()
                .map(|error| format!("{}: {error}", error.line))
                .unwrap()
        };
        assert_eq!(
            error("S {\n M required\n user_a=\"secret;\n};"),
            "3: expected a closing quote"
        );
        assert_eq!(
            error("S {\n M required\n user_a=\"secret\"\n};"),
            "4: expected an option or `;`"
        );
        assert_eq!(error("S { M required; }"), "1: expected `;` after `}`");
    }
}
