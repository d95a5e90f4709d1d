//! A leader's snapshot is compared with the tree that it replaces.

use node_core::replica::tree::Dispute;

use super::World;

#[test]
fn only_two_results_of_one_transaction_are_a_dispute() {
    // "+" creates, "=" sets, "-" deletes, and "." is a transaction elsewhere.
    let cases = [
        ("+a:x", "+a:x =a:y +b:z", None),
        ("+a:x", "+a:x -a: +a:y", None),
        ("+a:x +b:x", "+a:x +b:x -a:", None),
        // The end of our history was never committed.
        ("+a:x =a:y", "+a:x .: =a:z", None),
        ("+a:x -a:", "+a:x .: .:", None),
        ("+a:x +b:x", "+a:x .: +c:x", None),
        // A bit has flipped: in the data, in the name, or in the path of a delete.
        ("+a:x", "+a:y +b:z", Some("/p/a")),
        ("+a:x =a:y", "+a:x =a:z .:", Some("/p/a")),
        ("+a:x", "+c:x", Some("/p/a")),
        ("+a:x", "+c:x +b:z", Some("/p/c")),
        ("+a:x +b:y", "+c:x +b:y +d:z", Some("/p/c")),
        ("+a:x +b:y -b:", "+a:x +b:y -a:", Some("/p/a")),
    ];
    for (our_steps, their_steps, expected) in cases {
        let ours = played(our_steps).0;
        let mut theirs = played(their_steps).0;
        let begin = || Dispute::new(ours.tree());

        let mut loaded = begin();
        loaded.feed_tree(theirs.tree());
        let (id, mut body) = (theirs.begin_snapshot(), Vec::new());
        assert!(theirs.snapshot_chunk(id, 100, &mut body));
        let mut streamed = begin();
        body.chunks(7).for_each(|it| streamed.feed(it).unwrap());

        for dispute in [loaded, streamed] {
            let found = dispute.finish(&[]);
            assert_eq!(found.as_deref(), expected, "{our_steps} | {their_steps}");
        }
    }
}

#[test]
fn a_delete_that_both_histories_have_explains_no_name() {
    let (ours, theirs) = (played("+a:x +b:x -a:").0, played("+a:x +c:x -a: +d:x").0);
    let mut dispute = Dispute::new(ours.tree()).sharing(ours.last_zxid());
    dispute.feed_tree(theirs.tree());
    assert_eq!(dispute.finish(&[]).as_deref(), Some("/p/c"));
}

#[test]
fn the_only_node_of_a_tree_can_be_in_dispute() {
    let [ours, theirs] = ["/a", "/c"].map(|path| {
        let mut world = World::new();
        world.plain(path, "x");
        world.0
    });
    let mut dispute = Dispute::new(ours.tree());
    dispute.feed_tree(theirs.tree());
    assert_eq!(dispute.finish(&[]).as_deref(), Some("/a"));
}

fn played(steps: &str) -> World {
    let mut world = World::new();
    world.plain("/p", "");
    for step in steps.split(' ') {
        let (name, data) = step[1..].split_once(':').unwrap();
        let path = format!("/p/{name}");
        match &step[..1] {
            "+" => world.plain(&path, data),
            "=" => world.set(&path, data),
            "-" => drop(world.delete(&path)),
            _ => world.set("/", ""),
        }
    }
    world
}
