//! The formats of `snapshot.compression.method`, and their writer. The end of a file's name tells
//! its format.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use flate2::write::GzEncoder;

use super::xerial::XerialWriter;

/// The format of a snapshot's file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    /// Not compressed.
    None,
    /// gzip.
    Gzip,
    /// The stream format of snappy-java.
    Snappy,
}

impl Compression {
    /// The format that this word names, in `zoo.cfg` or at the end of a file's name.
    #[must_use]
    pub fn named(word: Option<&str>) -> Self {
        match word {
            Some("gz") => Self::Gzip,
            Some("snappy") => Self::Snappy,
            _ => Self::None,
        }
    }

    pub(crate) fn of(path: &Path) -> Self {
        Self::named(path.extension().and_then(|end| end.to_str()))
    }

    /// The path in this format of the snapshot that would otherwise be at `plain`.
    pub(super) fn path(self, plain: PathBuf) -> PathBuf {
        match self {
            Self::None => plain,
            Self::Gzip => plain.with_added_extension("gz"),
            Self::Snappy => plain.with_added_extension("snappy"),
        }
    }
}

/// Compresses a file piece by piece. It does not own the file, which its writer flushes in between.
pub(super) enum Compressor {
    None,
    Gzip(Box<GzEncoder<Vec<u8>>>),
    Snappy(Box<XerialWriter>),
}

impl Compressor {
    pub(super) fn new(compression: Compression) -> Self {
        match compression {
            Compression::None => Self::None,
            // Clients need the processor, too.
            Compression::Gzip => {
                Self::Gzip(GzEncoder::new(Vec::new(), flate2::Compression::fast()).into())
            }
            Compression::Snappy => Self::Snappy(XerialWriter::new().into()),
        }
    }

    pub(super) fn write(&mut self, piece: &[u8], out: &mut impl Write) -> io::Result<()> {
        match self {
            Self::None => out.write_all(piece),
            Self::Gzip(gzip) => {
                gzip.write_all(piece)?;
                out.write_all(&std::mem::take(gzip.get_mut()))
            }
            Self::Snappy(snappy) => snappy.write(piece, out),
        }
    }

    /// Writes all that was held back.
    pub(super) fn finish(&mut self, out: &mut impl Write) -> io::Result<()> {
        if let Self::Gzip(gzip) = self {
            gzip.try_finish()?;
            out.write_all(gzip.get_ref())?;
        }
        out.flush()
    }
}
