//! A home and a site of the last release are upgraded in either order, and go back.

use anyhow::Result;
use e2e::report::say;
use e2e::servers::MAX_WAIT;
use e2e::writers::Writers;
use e2e::{needs, releases};

use super::pair::{Pair, Release, Side, with_pair_of};
use super::{ensure_nothing_is_lost, observers};

type Pick = (&'static str, fn(&mut Pair) -> &mut Side);

const HOME: Pick = ("home", |it| &mut it.home);
const SITE: Pick = ("the site", |it| &mut it.site);

#[test]
fn either_side_may_go_first_and_no_session_ends() -> Result<()> {
    needs::long()?;
    let (old, new) = (Release::earlier(releases::LAST)?, Release::this()?);
    for order in [[HOME, SITE], [SITE, HOME]] {
        with_pair_of(&old, "an upgrade with a site", observers(2), |pair| {
            // These sessions depend on both sides.
            let writers = Writers::start(&pair.site.at_rest()?, 3)?;
            for (way, release) in [("is upgraded", &new), ("has gone back", &old)] {
                for (name, side) in order {
                    side(pair).replace(release)?;
                    pair.wait_state("InSync")?;
                    writers.set_addresses(&pair.site.at_rest()?);
                    writers.wait_progress(20, MAX_WAIT)?;
                    say(format!("{name} {way}"));
                }
            }
            ensure_nothing_is_lost(pair, writers)
        })?;
    }
    Ok(())
}
