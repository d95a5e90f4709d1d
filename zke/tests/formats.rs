//! What each release stored opens whole. `e2e/record-format` made the files in `formats`.
use crate::stage::Stage;

const LATEST: u32 = 7;
/// The first release with `zke`.
const FIRST_WITH_BACKUPS: u32 = 3;

const TREE: &str = "\
/app second
/app/grüße ä ☃
/app/item-1 1
/app/item-2 2
/app/item-3 3
/app/item-4 4
/app/item-5 5
/app/item-6 6
/app/item-7 7
";

fn fixture(format: u32, name: &str) -> String {
    format!(
        "{}/tests/formats/{format}/{name}",
        env!("CARGO_MANIFEST_DIR")
    )
}

#[track_caller]
fn assert_whole(stage: &Stage, zke: &str, format: u32) {
    let listed = stage.ok(&format!(
        "for path in /app $({zke} ls /app | sed 's,^,/app/,'); do echo $path $({zke} get $path); done"
    ));
    assert_eq!(listed, TREE, "format {format}");
    let acl = stage.ok(&format!("{zke} acl /app/item-1"));
    assert_eq!(acl.trim(), "world:anyone:r", "format {format}");
}

#[test]
fn the_data_directory_of_each_format_is_read_and_served() {
    for format in 1..=LATEST {
        let mut stage = Stage::without_server();
        stage.ok(&format!("tar -xzf {}", fixture(format, "data.tar.gz")));
        stage.ok("zke -s data check");
        assert_whole(&stage, "zke -s data", format);
        stage.start("");
        assert_whole(&stage, "zke", format);
    }
}

#[test]
fn the_backup_of_each_format_seeds_a_server() {
    for format in FIRST_WITH_BACKUPS..=LATEST {
        let mut stage = Stage::without_server();
        stage.ok(&format!("tar -xzf {}", fixture(format, "backup.tar.gz")));
        stage.ok("zke -s backup check; zke seed -s backup --into data --token one");
        stage.start("");
        assert_whole(&stage, "zke", format);
    }
}

#[test]
fn the_export_of_each_format_is_imported() {
    for format in FIRST_WITH_BACKUPS..=LATEST {
        let stage = Stage::new();
        stage.ok(&format!("zke import {}", fixture(format, "export.jsonl")));
        assert_whole(&stage, "zke", format);
    }
}
