//! Determines the dependencies between the modules of a crate from their imports.

use std::collections::{BTreeMap, BTreeSet};

use syn::visit::{self, Visit};

use crate::Source;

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
        let mut paths = Paths::default();
        paths.visit_file(&syn::parse_file(&source.text).expect("the sources compile"));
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
            paths
                .found
                .iter()
                .filter_map(|path| resolve(path, module, &modules)),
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

/// Collects the paths of a file. `use a::{b, c::d}` counts as two.
#[derive(Default)]
struct Paths {
    prefix: Vec<String>,
    found: Vec<Vec<String>>,
}

impl Visit<'_> for Paths {
    fn visit_item_mod(&mut self, module: &syn::ItemMod) {
        if module.ident != "tests" {
            visit::visit_item_mod(self, module);
        }
    }

    fn visit_path(&mut self, path: &syn::Path) {
        let names = path
            .segments
            .iter()
            .map(|segment| segment.ident.to_string());
        self.found.push(names.collect());
        visit::visit_path(self, path);
    }

    fn visit_use_tree(&mut self, tree: &syn::UseTree) {
        match tree {
            syn::UseTree::Path(path) => {
                self.prefix.push(path.ident.to_string());
                self.visit_use_tree(&path.tree);
                self.prefix.pop();
            }
            syn::UseTree::Name(syn::UseName { ident })
            | syn::UseTree::Rename(syn::UseRename { ident, .. }) => {
                self.found
                    .push([&self.prefix[..], &[ident.to_string()]].concat());
            }
            syn::UseTree::Glob(_) => self.found.push(self.prefix.clone()),
            syn::UseTree::Group(group) => self.visit_use_group(group),
        }
    }
}

/// Resolves a path to a module: the longest prefix of the path that is a module.
fn resolve(path: &[String], from: &Module, modules: &BTreeSet<Module>) -> Option<Module> {
    if !matches!(path.first()?.as_str(), "crate" | "super" | "self") {
        return None;
    }
    let mut found = from.clone();
    for name in path {
        match name.as_str() {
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
