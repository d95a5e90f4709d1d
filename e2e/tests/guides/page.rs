//! The code blocks of a Markdown page, and the check that no guide has a shell block without a
//! test.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};

/// The root of the repository.
pub(crate) const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// The code blocks of a page, in order.
#[derive(Default)]
pub(crate) struct Page {
    pub(crate) path: String,
    blocks: Vec<Block>,
}

/// A fenced block, without the indentation of its fence.
pub(crate) struct Block {
    /// The number of the line with the opening fence.
    pub(crate) line: usize,
    pub(crate) text: String,
    is_shell: bool,
    is_sample: bool,
}

impl Page {
    /// Reads a page by its path in the repository.
    pub(crate) fn read(path: &str) -> Result<Self> {
        Ok(Self::parse(path, &read(path)?))
    }

    /// The sample of what a block prints, if one follows it.
    pub(crate) fn sample_of(&self, block: &Block) -> Option<&Block> {
        let next = self.blocks.iter().find(|it| it.line > block.line);
        next.filter(|it| it.is_sample)
    }

    /// The only block that contains `words`, apart from samples.
    pub(crate) fn block(&self, words: &str) -> Result<&Block> {
        let all = self.blocks.iter();
        let mut found = all.filter(|it| !it.is_sample && it.text.contains(words));
        match (found.next(), found.next()) {
            (Some(block), None) => Ok(block),
            (None, _) => bail!("{}: no block contains {words:?}", self.path),
            (Some(_), Some(_)) => bail!("{}: several blocks contain {words:?}", self.path),
        }
    }

    fn parse(path: &str, markdown: &str) -> Self {
        let (mut lines, mut blocks) = (markdown.lines().zip(1..), Vec::new());
        while let Some((fence, line)) = lines.next() {
            let Some((indent, language)) = fence.split_once("```") else {
                continue;
            };
            let text = lines
                .by_ref()
                .map(|(text, _)| text.strip_prefix(indent).unwrap_or(text))
                .take_while(|text| *text != "```")
                .flat_map(|text| [text, "\n"])
                .collect();
            let is_shell = ["", "sh", "bash", "shell", "console"].contains(&language);
            blocks.push(Block {
                line,
                text,
                is_shell,
                is_sample: language == "output",
            });
        }
        Self {
            path: path.to_owned(),
            blocks,
        }
    }

    /// The lines of the shell blocks that a module does not name. Reading its source needs no
    /// cluster and no long run.
    fn untested(&self, module: &str) -> Result<Vec<usize>> {
        let mut tested = Vec::new();
        for call in [".run(", ".start("] {
            for rest in module.split(call).skip(1) {
                let literal = rest.trim_start().strip_prefix('"');
                if let Some((words, _)) = literal.and_then(|it| it.split_once('"')) {
                    tested.push(self.block(words)?.line);
                }
            }
        }
        let shell = self.blocks.iter().filter(|block| block.is_shell);
        Ok(shell
            .map(|block| block.line)
            .filter(|line| !tested.contains(line))
            .collect())
    }
}

fn read(path: &str) -> Result<String> {
    fs::read_to_string(Path::new(REPOSITORY).join(path))
        .with_context(|| format!("cannot read {path}"))
}

#[test]
fn every_shell_block_of_a_guide_has_a_test() -> Result<()> {
    let mut problems = Vec::new();
    for entry in fs::read_dir(Path::new(REPOSITORY).join("docs/guide"))? {
        let file = entry?.file_name().to_string_lossy().into_owned();
        let page = Page::read(&format!("docs/guide/{file}"))?;
        let name = file.trim_end_matches(".md").replace('-', "_");
        let path = format!("e2e/tests/guides/{name}.rs");
        let is_compiled = include_str!("main.rs").contains(&format!("\nmod {name};"));
        let module = if is_compiled {
            read(&path)?
        } else {
            String::new()
        };
        for line in page.untested(&module)? {
            problems.push(format!("{}:{line}: run this block in {path}", page.path));
        }
    }
    ensure!(problems.is_empty(), "{}", problems.join("\n"));
    Ok(())
}

#[test]
fn a_block_without_a_test_is_found_and_so_is_a_test_without_a_block() -> Result<()> {
    let markdown = "```sh\necho a\n```\n- item\n  ```sh\n  echo b\n  ```\n```yaml\nc: d\n```\n";
    let page = Page::parse("page.md", markdown);
    assert_eq!(page.block("echo b")?.text, "echo b\n");
    assert_eq!(page.untested(r#"it.run("echo a")"#)?, [5]);
    assert!(page.untested(r#"it.run("echo")"#).is_err());
    assert!(page.untested(r#"it.start("echo c")"#).is_err());
    Ok(())
}
