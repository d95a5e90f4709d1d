//! The rules of `security.auth_to_local`, which turn a Kerberos principal into a user
//! (docs/reference/security.md).

use regex_lite::{Captures, Regex};

/// A list of rules, of which the first that fits counts. The default is `DEFAULT` alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rules(Vec<Rule>);

impl Default for Rules {
    fn default() -> Self {
        Self(vec![Rule::Default])
    }
}

impl Rules {
    /// Parses rules, with or without blanks between them. The error names the first wrong one.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (mut rest, mut rules) = (text.trim(), Vec::new());
        while !rest.is_empty() {
            let shown = rest.split_whitespace().next().unwrap_or_default();
            rules.push(Rule::take(&mut rest).map_err(|why| format!("cannot read {shown}: {why}"))?);
            rest = rest.trim_start();
        }
        Ok(Self(rules))
    }

    /// The user for the realm and the components of a principal, in this order. `None` if no rule
    /// fits, or if the result is no plain name.
    pub(crate) fn user(&self, own_realm: Option<&str>, parts: &[&str]) -> Option<String> {
        let user = self.0.iter().find_map(|rule| rule.apply(own_realm, parts));
        user.filter(|user| !user.is_empty() && !user.contains(['/', '@']))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Rule {
    /// The first component, in the server's own realm.
    Default,
    /// `RULE:[components:format](filter)s/from/to/g`
    Custom {
        components: usize,
        format: Template,
        filter: Option<Pattern>,
        replace: Option<Replace>,
    },
}

impl Rule {
    fn take(rest: &mut &str) -> Result<Self, String> {
        if skip(rest, "DEFAULT") {
            return Ok(Self::Default);
        }
        if !skip(rest, "RULE:[") {
            return Err(FORM.into());
        }
        let components = until(rest, ':')?.parse().map_err(|_| FORM)?;
        let format = Template::parse(until(rest, ']')?, components)?;
        let filter =
            skip(rest, "(").then(|| Pattern::parse(&format!("^(?:{})$", until(rest, ')')?)));
        let filter = filter.transpose()?;
        let replace = skip(rest, "s/").then(|| Replace::take(rest)).transpose()?;
        Ok(Self::Custom {
            components,
            format,
            filter,
            replace,
        })
    }

    fn apply(&self, own_realm: Option<&str>, parts: &[&str]) -> Option<String> {
        let Self::Custom {
            components,
            format,
            filter,
            replace,
        } = self
        else {
            return (own_realm == Some(parts[0])).then(|| parts[1].to_owned());
        };
        let name = (parts.len() - 1 == *components).then(|| format.fill(|n| parts[n]))?;
        let fits = filter.as_ref().is_none_or(|it| it.0.is_match(&name));
        fits.then(|| replace.as_ref().map(|it| it.apply(&name)).unwrap_or(name))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Replace {
    from: Pattern,
    to: Template,
    is_global: bool,
}

impl Replace {
    fn take(rest: &mut &str) -> Result<Self, String> {
        let from = Pattern::parse(until(rest, '/')?)?;
        let to = Template::parse(until(rest, '/')?, from.0.captures_len() - 1)?;
        Ok(Self {
            from,
            to,
            is_global: skip(rest, "g"),
        })
    }

    fn apply(&self, name: &str) -> String {
        let to =
            |groups: &Captures<'_>| self.to.fill(|n| groups.get(n).map_or("", |it| it.as_str()));
        match self.is_global {
            true => self.from.0.replace_all(name, to).into(),
            false => self.from.0.replace(name, to).into(),
        }
    }
}

#[derive(Clone, Debug)]
struct Pattern(Regex);

impl Pattern {
    fn parse(text: &str) -> Result<Self, String> {
        Regex::new(text)
            .map(Self)
            .map_err(|error| error.to_string())
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.0.as_str() == other.0.as_str()
    }
}

impl Eq for Pattern {}

/// A text with `$0` to `$9` in it. The library's own would take `$1_a` for the name of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Template(Vec<Piece>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Piece {
    Letter(char),
    Numbered(usize),
}

impl Template {
    fn parse(text: &str, highest: usize) -> Result<Self, String> {
        let (mut letters, mut pieces) = (text.chars(), Vec::new());
        while let Some(letter) = letters.next() {
            pieces.push(match letter {
                '$' => match letters.next().and_then(|it| it.to_digit(10)) {
                    Some(n) if n as usize <= highest => Piece::Numbered(n as usize),
                    _ => return Err(format!("in {text}, $ needs a number from 0 to {highest}")),
                },
                '\\' => Piece::Letter(letters.next().ok_or(FORM)?),
                _ => Piece::Letter(letter),
            });
        }
        Ok(Self(pieces))
    }

    fn fill<'a>(&self, numbered: impl Fn(usize) -> &'a str) -> String {
        let mut text = String::new();
        for piece in &self.0 {
            match *piece {
                Piece::Letter(letter) => text.push(letter),
                Piece::Numbered(n) => text.push_str(numbered(n)),
            }
        }
        text
    }
}

/// Takes `start` off the text. Returns false if it is not there.
fn skip(rest: &mut &str, start: &str) -> bool {
    rest.strip_prefix(start)
        .map(|after| *rest = after)
        .is_some()
}

/// Takes the text up to `end`, and drops that.
fn until<'a>(rest: &mut &'a str, end: char) -> Result<&'a str, &'static str> {
    let (before, after) = rest.split_once(end).ok_or(FORM)?;
    *rest = after;
    Ok(before)
}

const FORM: &str = "a rule is DEFAULT, or looks like RULE:[2:$1@$0](.*@REALM)s/@.*//";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Keytab, Shortening};

    #[test]
    fn the_first_rule_that_fits_names_the_user() {
        let rules = r"RULE:[1:$1@$0](.*@AD\.COM)s/@.*// RULE:[2:$1@$0](rs@HOME|hm@HOME)s/.*/hbase/
            RULE:[2:$2;$1](admin;.*)s/(.*);(.*)/$2_$1/RULE:[1:$1](a-.*)s/-//g RULE:[1:$1@$0](raw@.*) DEFAULT";
        let rules = Rules::parse(rules).unwrap();
        let own = Keytab {
            path: "k".into(),
            principal: "zookeeper/a@HOME".into(),
        };
        let short = Shortening {
            without_host: true,
            without_realm: true,
        };
        for (principal, user) in [
            ("ann@AD.COM", "ann"),
            ("ann@AD.COM.ORG", "ann@AD.COM.ORG"),
            ("ann/b@AD.COM", "ann/b@AD.COM"),
            ("rs/b@HOME", "hbase"),
            ("ohm/b@HOME", "ohm"),
            ("joe/admin@OTHER", "joe_admin"),
            ("a-b-c@OTHER", "abc"),
            ("raw@HOME", "raw@HOME"),
        ] {
            assert_eq!(own.identity_by(&rules, principal, short), user);
        }
        assert_eq!(
            own.identity_by(&rules, "rs/b@HOME", Shortening::default()),
            "hbase/b@HOME"
        );
    }

    #[test]
    fn a_wrong_rule_is_named() {
        for rule in [
            "default",
            "RULE:[x:$1]",
            "RULE:[1:$2]",
            "RULE:[1:$1](a",
            "RULE:[1:$1]([)",
            "RULE:[1:$1]s/a/$1/",
            "RULE:[1:$1]s/a/b",
        ] {
            let error = Rules::parse(&format!("DEFAULT {rule} DEFAULT")).unwrap_err();
            assert!(
                error.starts_with(&format!("cannot read {rule}: ")),
                "{error}"
            );
        }
    }
}
