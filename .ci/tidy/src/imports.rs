//! Determines the dependencies between the modules of a crate from their imports.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Source, code};

/// The path of a module within its crate, such as `["storage", "marks"]`. The crate itself is `[]`.
pub type Module = Vec<String>;

/// The modules that each module uses, including those that it declares. Imports from a parent do
/// not count, because a folder's `mod.rs` has the types that its files share.
pub type Imports = BTreeMap<Module, BTreeSet<Module>>;

/// Reads the imports of the crate in `folder`, which ends with `src`. Ignores tests.
#[must_use]
pub fn imports(sources: &[Source], folder: &str) -> Imports {
    let files: BTreeMap<Module, &Source> = sources
        .iter()
        .filter_map(|source| Some((module_of(source.path.strip_prefix(folder)?)?, source)))
        .collect();
    let modules: BTreeSet<Module> = files.keys().cloned().collect();
    let used_by = |(module, source): (&Module, &&Source)| {
        let text: Vec<&str> = code(&source.text).map(|(_, line)| line).collect();
        let text = text.join("\n");
        let text = text.split("#[cfg(test)]\nmod tests").next().unwrap_or("");
        let mut used: BTreeSet<Module> = modules
            .iter()
            .filter(|child| {
                child
                    .split_last()
                    .is_some_and(|(_, parent)| parent == module)
            })
            .cloned()
            .collect();
        used.extend(
            paths(text)
                .into_iter()
                .filter_map(|path| resolve(&path, module, &modules)),
        );
        used.retain(|other| !module.starts_with(other));
        (module.clone(), used)
    };
    files.iter().map(used_by).collect()
}

/// The module in a file: `/storage/mod.rs` and `/storage.rs` are both `storage`. `None` for
/// programs and for test modules.
fn module_of(path: &str) -> Option<Module> {
    let path = path.strip_prefix('/')?.strip_suffix(".rs")?;
    let mut names: Module = path.split('/').map(str::to_owned).collect();
    if matches!(names.last()?.as_str(), "mod" | "lib") {
        names.pop();
    }
    let is_other = names
        .first()
        .is_some_and(|name| name == "main" || name == "bin");
    (!is_other && names.last().is_none_or(|name| name != "tests")).then_some(names)
}

/// All paths in a text that begin with `crate`, `super` or `self`. `crate::a::{b, c::d}` counts as
/// two paths.
fn paths(text: &str) -> Vec<String> {
    let mut paths = Vec::new();
    for root in ["crate::", "super::", "self::"] {
        for (at, _) in text.match_indices(root) {
            let before = text[..at].chars().next_back();
            if !before.is_some_and(|c| c == '_' || c == ':' || c.is_alphanumeric()) {
                expand("", &text[at..], &mut paths);
            }
        }
    }
    paths
}

/// Parses the path or group of paths at the start of `text`, and adds `prefix` to each path.
/// Returns the parsed length.
fn expand(prefix: &str, text: &str, paths: &mut Vec<String>) -> usize {
    let name = |c: char| c == '_' || c == ':' || c.is_alphanumeric();
    let end = text.find(|c| !name(c)).unwrap_or(text.len());
    let path = format!("{prefix}{}", &text[..end]);
    if !path.ends_with("::") || !text[end..].starts_with('{') {
        paths.push(path);
        return end;
    }
    let mut at = end + 1;
    while let Some(next) = text.get(at..).and_then(|rest| rest.chars().next()) {
        match next {
            '}' => return at + 1,
            c if name(c) => at += expand(&path, &text[at..], paths),
            c => at += c.len_utf8(),
        }
    }
    at
}

/// Resolves a path to a module: the longest prefix of the path that is a module.
fn resolve(path: &str, from: &Module, modules: &BTreeSet<Module>) -> Option<Module> {
    let mut found = from.clone();
    for name in path.split("::") {
        match name {
            "crate" => found.clear(),
            "super" => drop(found.pop()),
            "self" => {}
            name => {
                found.push(name.to_owned());
                if !modules.contains(&found) {
                    found.pop();
                    break;
                }
            }
        }
    }
    modules.contains(&found).then_some(found)
}

/// Finds a circular import, if there is one. Each module in the result uses the next one, and the
/// last one uses the first.
#[must_use]
pub fn circle(imports: &Imports) -> Option<Vec<Module>> {
    let mut done = BTreeSet::new();
    imports
        .keys()
        .find_map(|module| follow(module, imports, &mut Vec::new(), &mut done))
}

fn follow(
    module: &Module,
    imports: &Imports,
    way: &mut Vec<Module>,
    done: &mut BTreeSet<Module>,
) -> Option<Vec<Module>> {
    if let Some(at) = way.iter().position(|passed| passed == module) {
        return Some(way[at..].to_vec());
    }
    if done.contains(module) {
        return None;
    }
    way.push(module.clone());
    let found = imports[module]
        .iter()
        .find_map(|next| follow(next, imports, way, done));
    way.pop();
    done.insert(module.clone());
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(path: &str, text: &str) -> Source {
        let (path, text) = (path.to_owned(), text.to_owned());
        Source { path, text }
    }

    #[test]
    fn a_circle_is_found_through_groups_and_inline_paths() {
        let a = "use crate::{\n    c::Cat,\n    b::{inner::Dog, Bird},\n};";
        let mut sources = vec![
            source("x/src/lib.rs", "mod a;\nmod b;\nmod c;"),
            source("x/src/a.rs", a),
            source("x/src/b/mod.rs", "//! crate::a::Word\nuse std::fmt;"),
            source("x/src/b/inner.rs", "use super::Bird;"),
            source(
                "x/src/c.rs",
                "#[cfg(test)]\nmod tests {\n    use crate::a::Ape;\n}",
            ),
        ];
        let none = imports(&sources, "x/src");
        assert_eq!(circle(&none), None);
        assert_eq!(none[&vec!["a".to_owned()]].len(), 3);
        sources[3].text = "fn f() {\n    super::super::a::call()\n}".to_owned();
        let names = circle(&imports(&sources, "x/src")).unwrap();
        assert_eq!(names, [vec!["a"], vec!["b"], vec!["b", "inner"]]);
    }
}
