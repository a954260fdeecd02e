//! Reads the files, folders and URLs given to `add`, and turns them into a stream of `AddPiece`s to upload.

mod disk_reader;
mod download;
mod pieces;
mod selection;
mod source;
mod survey;

pub(crate) use pieces::{PieceStream, Pieces, pieces};
pub(crate) use selection::Selection;
pub(crate) use source::Source;
pub(crate) use survey::{Survey, survey};
