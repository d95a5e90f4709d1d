//! The superuser's request for another leader (docs/internals/protocol.md §1.11).

use node_core::peer::effect::Input;
use node_core::zxid::ServerId;
use tokio::sync::oneshot;

use super::Driver;

impl Driver {
    /// Begins to hand over, or tells the caller why not. It does not wait for the election.
    pub(super) async fn move_leader(
        &mut self,
        to: ServerId,
        refusal: oneshot::Sender<Option<String>>,
    ) -> anyhow::Result<()> {
        let peer = self.server.member().peer();
        let why_not = peer.may_hand_over_to(self.clock.now, to).err();
        match &why_not {
            Some(why) => tracing::info!("refused to hand over to server {to}: {why}"),
            None => {
                tracing::info!("handing over to server {to}, as the superuser asks");
                self.input(Input::HandOverTo(to)).await?;
            }
        }
        // The client may have gone.
        let _ = refusal.send(why_not);
        Ok(())
    }
}
