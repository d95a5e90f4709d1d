//! Changes the text of a manifest. It only inserts fields and replaces single values, so comments,
//! layout and other documents stay. The operator's parser then checks that nothing else has
//! changed.
//!
//! `yamlpatch` would not do: it sees only the first document of a file, and so cannot pass
//! `an_edit_touches_nothing_but_its_field`.

use std::cmp::Reverse;
use std::ops::Range;

use anyhow::{Context, Result, anyhow, ensure};
use operator_model::crd::{KIND, ZooKeeperEnsemble};
use operator_model::wanted::accepted::{as_accepted, validate_after};
use operator_model::wanted::validate::{Problem, parse};
use serde_json::Value;
use serde_saphyr::granit_parser::{Event, Parser, ScalarStyle, Span, StructureStyle};

use super::change::Change;

/// The text after a change. Fails unless the operator that runs `in_force` would accept it.
pub fn edit(text: &str, in_force: &ZooKeeperEnsemble, change: &Change) -> Result<String> {
    let mut wanted = parse(text).map_err(invalid)?;
    ensure!(
        wanted.metadata.name == in_force.metadata.name,
        "it describes another ensemble"
    );
    wanted.spec = change.applied(&wanted.spec);
    validate_after(&wanted, as_accepted(in_force).as_ref()).map_err(invalid)?;

    let body = text.trim_start_matches('\u{feff}');
    let events: Vec<_> = Parser::new_from_str(body)
        .collect::<Result<_, _>>()
        .map_err(|error| anyhow!("{error}"))?;
    let documents = nodes(&mut events.into_iter());
    let (key, spec) = find_spec(&documents).context(TOO_INDIRECT)?;
    let mut splices = merge(body, key, spec, &change.patch()).context(TOO_INDIRECT)?;
    splices.sort_by_key(|(range, _)| Reverse(range.start));
    let mut edited = body.to_owned();
    for (range, new) in splices {
        edited.replace_range(range, &new);
    }
    edited.insert_str(0, &text[..text.len() - body.len()]);
    let is_right =
        parse(&edited).is_ok_and(|it| it.spec == wanted.spec && it.metadata == wanted.metadata);
    ensure!(is_right, TOO_INDIRECT);
    Ok(edited)
}

/// The fields of a patch as one would type them, without those that it removes.
pub(super) fn flow(value: &Value) -> String {
    written(value, "")
}

/// A value of YAML and its place. The children of a mapping are keys and values in turn.
struct Node<'a> {
    event: Event<'a>,
    span: Span,
    children: Vec<Self>,
}

impl Node<'_> {
    fn is(&self, word: &str) -> bool {
        matches!(&self.event, Event::Scalar { value, .. } if value == word)
    }

    /// Key and value of a field. Of two, the last one counts.
    fn field(&self, name: &str) -> Option<(&Self, &Self)> {
        let (pairs, _) = self.children.as_chunks();
        let [key, value] = pairs.iter().rfind(|[key, _]| key.is(name))?;
        Some((key, value))
    }
}

/// Reads values until their parent ends.
fn nodes<'a>(events: &mut impl Iterator<Item = (Event<'a>, Span)>) -> Vec<Node<'a>> {
    let mut all = Vec::new();
    while let Some((event, span)) = events.next() {
        let children = match event {
            Event::MappingEnd { .. } | Event::SequenceEnd { .. } => break,
            Event::MappingStart { .. } | Event::SequenceStart { .. } => nodes(events),
            Event::Scalar { .. } | Event::Alias { .. } => Vec::new(),
            _ => continue,
        };
        all.push(Node {
            event,
            span,
            children,
        });
    }
    all
}

fn find_spec<'a>(objects: &'a [Node<'a>]) -> Option<(&'a Node<'a>, &'a Node<'a>)> {
    objects
        .iter()
        .find_map(|object| match object.field("kind")?.1.is(KIND) {
            true => object.field("spec"),
            false => find_spec(&object.field("items")?.1.children),
        })
}

/// The replacements that merge `patch` into a field. `None` if its value has an anchor or is an
/// alias: other places would change, too.
fn merge(
    text: &str,
    key: &Node<'_>,
    value: &Node<'_>,
    patch: &Value,
) -> Option<Vec<(Range<usize>, String)>> {
    let after = |sign: char, from: usize| Some(from + text[from..].find(sign)? + 1);
    let key_end = key.span.end.byte_offset()?;
    // A file of JSON stays one.
    let quote = if text[..key_end].ends_with('"') {
        "\""
    } else {
        ""
    };
    let style = match &value.event {
        Event::MappingStart {
            style,
            anchor_id: 0,
            ..
        } => style,
        Event::Scalar {
            value: word,
            style: ScalarStyle::Plain { .. },
            anchor_id: 0,
            ..
        } if word.is_empty() || text[value.span.byte_range()?] != **word => {
            let at = after(':', key_end)?;
            return Some(vec![(at..at, format!(" {}", written(patch, quote)))]);
        }
        Event::Scalar {
            style:
                ScalarStyle::Plain { .. }
                | ScalarStyle::SingleQuoted { .. }
                | ScalarStyle::DoubleQuoted { .. },
            anchor_id: 0,
            ..
        } => {
            return Some(vec![(value.span.byte_range()?, written(patch, quote))]);
        }
        _ => return None,
    };
    let mut splices = Vec::new();
    for (name, inner) in patch.as_object()? {
        let field = format!("{quote}{name}{quote}: {}", written(inner, quote));
        match value.field(name) {
            Some((key, value)) => splices.extend(merge(text, key, value, inner)?),
            None if inner.is_null() => {}
            None if *style == StructureStyle::Flow => {
                let at = after('{', value.span.start.byte_offset()?)?;
                let is_last = value.children.is_empty() && splices.is_empty();
                let comma = if is_last { "" } else { ", " };
                splices.push((at..at, field + comma));
            }
            // Right below the parent, where it parts no comment from its field.
            None => {
                let (at, indent) = (
                    after('\n', key_end)?,
                    value.children.first()?.span.start.col(),
                );
                let end = if text[..at].ends_with("\r\n") {
                    "\r\n"
                } else {
                    "\n"
                };
                splices.push((at..at, format!("{:indent$}{field}{end}", "")));
            }
        }
    }
    Some(splices)
}

fn written(value: &Value, quote: &str) -> String {
    let Some(fields) = value.as_object() else {
        return value.to_string();
    };
    let fields = fields.iter().filter(|(_, inner)| !inner.is_null());
    let fields: Vec<_> = fields
        .map(|(name, inner)| format!("{quote}{name}{quote}: {}", written(inner, quote)))
        .collect();
    format!("{{{}}}", fields.join(", "))
}

fn invalid(problems: Vec<Problem>) -> anyhow::Error {
    let lines: Vec<String> = problems.iter().map(ToString::to_string).collect();
    anyhow!("it is not valid: {}", lines.join("; "))
}

const TOO_INDIRECT: &str =
    "the field cannot be set without touching more, as with an anchor or a merge key";
