//! Follows the README with the example for production, once the release's chart is installed.

use anyhow::Result;
use e2e::kube::cluster::CONTROL;
use e2e::s3::S3;

use crate::terminal::{Terminal, shows};

/// Starts on new volumes, and ends with a drill.
pub(super) fn follow_readme(terminal: &mut Terminal) -> Result<()> {
    let s3 = S3::start_on(CONTROL.into())?;
    let keys = s3.env().map(|(name, value)| format!("{name}={value}\n"));
    terminal.shell(&format!("cat > bucket.env << END\n{}END", keys.concat()))?;
    terminal.shell(
        r#"kubectl delete pvc --all; cp "$REPOSITORY/examples/production.yaml" demo.yaml"#,
    )?;
    terminal.replace("zke -e demo", "zke -n $OWN_NAMESPACE --yes -e demo");
    terminal.open("README.md")?;
    shows(&terminal.run("drill")?, &["equal to the source"])?;
    terminal.shell("kubectl get secret demo-tls-client; kubectl delete zke demo")?;
    Ok(())
}
