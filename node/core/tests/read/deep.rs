//! Nothing walks the tree by recursion, so no depth overflows a stack.

use node_core::proto::data::Acl;
use node_core::replica::tree::{ImageReader, TreeOptions};

use super::{apply, create, replica};

/// At 32 bytes for each level, the stack would be too small.
#[test]
fn a_deep_tree_is_saved_and_loaded_on_a_small_stack() {
    const LEVELS: usize = 3000;
    let play = || {
        let (mut replica, mut path) = (replica(), String::new());
        for _ in 0..LEVELS {
            path += "/d";
            apply(&mut replica, &create(&path, None, Acl::open(), false));
        }
        let (id, mut image) = (replica.begin_snapshot(), Vec::new());
        while !replica.snapshot_chunk(id, 100, &mut image) {}
        replica.end_snapshot(id);
        let mut reader = ImageReader::new(TreeOptions::default());
        reader.feed(&image).unwrap();
        let tree = reader.finish().unwrap().tree;
        assert_eq!(tree.get(&path).unwrap().path(), path);
        assert_eq!(tree.get("/d").unwrap().descendant_count(), LEVELS - 1);
    };
    let thread = std::thread::Builder::new().stack_size(32 * LEVELS);
    thread.spawn(play).unwrap().join().unwrap();
}
