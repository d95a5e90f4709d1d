//! Builds the documentation's site, which checks its links, and reads it in Chromium.
//! `e2e/browser/search.py` drives the browser.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use e2e::tools::{self, run};

#[test]
fn the_site_has_no_dead_link_or_cut_table_and_its_search_finds_the_right_pages() -> Result<()> {
    let _beside = crate::beside("the site in Chromium");
    let e2e = Path::new(env!("CARGO_MANIFEST_DIR"));
    let site = tempfile::tempdir_in(tools::work_dir()?)?;
    run(Command::new(e2e.join("../.ci/site")).arg(site.path()))?;
    run(Command::new(tools::browser_python()?)
        .arg(e2e.join("browser/search.py"))
        .arg(site.path()))
}
