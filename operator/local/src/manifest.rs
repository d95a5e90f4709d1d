//! The manifest's file, and its edits.

use std::fs;
use std::path::{Path, PathBuf};

use crate::folders::{folder, last_manifest};
use operator_model::crd::{MANIFEST_FILE, ZooKeeperEnsemble, ZooKeeperEnsembleStatus};
use operator_model::wanted::accepted::{as_accepted, validate_after};
use operator_model::wanted::memory::Limit;
use operator_model::wanted::valid_spec::ValidSpec;
use operator_model::wanted::validate::{Problem, parse, read_manifest};

/// The manifest in force, and the file that it was read from.
#[derive(Debug)]
pub(crate) struct Manifest {
    file: PathBuf,
    /// The file's content when last read, valid or not.
    text: String,
    ensemble: ZooKeeperEnsemble,
    spec: ValidSpec,
}

/// The result of an edit.
#[derive(Debug)]
pub(crate) enum Edit {
    /// The new manifest is in force.
    Accepted,
    /// It says what the one in force says.
    Same,
    /// The new manifest is invalid, with a line for each problem.
    Refused(Vec<String>),
}

impl Manifest {
    /// Reads the file; the error has a line for each problem.
    pub(crate) fn open(file: &Path, dir: Option<&Path>) -> Result<Self, Vec<String>> {
        let text = text_of(file).map_err(|error| vec![format!("{}: {error}", file.display())])?;
        let before = |name: &str| {
            let last = last_manifest(&folder(dir, name))?;
            Some((as_accepted(&last)?, last.status.unwrap_or_default()))
        };
        let (ensemble, spec) = read(&text, before).map_err(|problems| {
            let line = |problem: &Problem| format!("{}: {problem}", file.display());
            problems.iter().map(line).collect::<Vec<_>>()
        })?;
        let mut manifest = Self {
            file: file.to_owned(),
            text,
            ensemble,
            spec,
        };
        manifest.set_generation(1);
        Ok(manifest)
    }

    /// Continues the generation numbers of the last run.
    pub(crate) fn continue_from(&mut self, previous: &ZooKeeperEnsembleStatus) {
        self.set_generation(previous.observed_generation.unwrap_or(0) + 1);
    }

    pub(crate) fn name(&self) -> &str {
        &self.spec.name
    }

    pub(crate) fn file(&self) -> &Path {
        &self.file
    }

    pub(crate) fn ensemble(&self) -> &ZooKeeperEnsemble {
        &self.ensemble
    }

    pub(crate) fn spec(&self) -> &ValidSpec {
        &self.spec
    }

    /// True if [`poll`](Self::poll) would find another text.
    pub(crate) fn has_changed(&self) -> bool {
        text_of(&self.file).is_ok_and(|text| text != self.text)
    }

    /// Reads the file again. A file that is missing may just be being replaced, so it is ignored.
    pub(crate) fn poll(&mut self, status: &ZooKeeperEnsembleStatus) -> Option<Edit> {
        let text = text_of(&self.file).ok()?;
        if text == self.text {
            return None;
        }
        self.text = text;
        let (ensemble, spec) = match read(&self.text, |_| Some((self.spec.clone(), status.clone())))
        {
            Ok(read) => read,
            Err(problems) => {
                if let Ok(invalid) = parse(&self.text) {
                    self.spec.heed(&invalid.spec);
                }
                return Some(Edit::Refused(
                    problems.iter().map(ToString::to_string).collect(),
                ));
            }
        };
        if spec.name != self.spec.name {
            let message = format!(
                "metadata.name: this folder holds {:?}; run {:?} with a separate command",
                self.spec.name, spec.name
            );
            return Some(Edit::Refused(vec![message]));
        }
        let generation = self.spec.generation.unwrap_or(0);
        let same = self.ensemble.spec == ensemble.spec;
        (self.ensemble, self.spec) = (ensemble, spec);
        self.set_generation(if same { generation } else { generation + 1 });
        Some(if same { Edit::Same } else { Edit::Accepted })
    }

    /// Fills in the metadata that `status.yaml` shows.
    fn set_generation(&mut self, generation: i64) {
        self.ensemble.metadata.generation = Some(generation);
        self.spec.generation = Some(generation);
        let file = std::path::absolute(&self.file).unwrap_or_else(|_| self.file.clone());
        let annotations = self.ensemble.metadata.annotations.get_or_insert_default();
        annotations.insert(MANIFEST_FILE.into(), file.display().to_string());
    }
}

fn text_of(file: &Path) -> std::io::Result<String> {
    fs::File::open(file).and_then(read_manifest)
}

/// `before` finds the manifest in force and its status by the ensemble's name.
fn read(
    text: &str,
    before: impl FnOnce(&str) -> Option<(ValidSpec, ZooKeeperEnsembleStatus)>,
) -> Result<(ZooKeeperEnsemble, ValidSpec), Vec<Problem>> {
    let ensemble = parse(text)?;
    let before = ensemble.metadata.name.as_deref().and_then(before);
    let spec = validate_after(&ensemble, before.as_ref().map(|(it, _)| it))?;
    if let Some(problem) =
        before.and_then(|(it, status)| Limit::Config.check_edit(&it, &spec, &status))
    {
        return Err(vec![problem]);
    }
    if spec.sasl.is_some() {
        let (path, message) = (
            "spec.sasl".into(),
            "Secrets only exist on Kubernetes; remove it".into(),
        );
        return Err(vec![Problem { path, message }]);
    }
    Ok((ensemble, spec))
}
