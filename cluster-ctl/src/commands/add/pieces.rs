//! Combines local files, standard input and downloads into a single stream to upload.

use super::{
    Selection, Source,
    disk_reader::{self, SentAttributes},
    download::download,
};
use cluster_client::AddPiece;
use futures_util::{StreamExt, stream};
use std::{
    io,
    pin::Pin,
    sync::{Arc, OnceLock},
};

pub(crate) type PieceStream = Pin<Box<dyn futures_util::Stream<Item = io::Result<AddPiece>> + Send>>;

/// The content to upload. If reading a source fails, the error is stored in `failure`, because the server can only
/// report that the upload was interrupted.
pub(crate) struct Pieces {
    pub(crate) stream: PieceStream,
    pub(crate) failure: Arc<OnceLock<String>>,
}

/// Streams the contents of `sources` in order. Calls `on_bytes` with the length of each chunk of file data.
pub(crate) fn pieces(
    sources: Vec<Source>,
    selection: &Selection,
    (mode, mtime): (bool, bool),
    on_bytes: impl Fn(u64) + Send + 'static,
) -> Pieces {
    let mut runs: Vec<PieceStream> = Vec::new();
    let mut local = Vec::new();
    let read = |local: Vec<Source>| -> PieceStream {
        let (selection, sent) = (selection.clone(), SentAttributes { mode, mtime });
        // Start reading only when the stream is polled. Otherwise the pieces would wait in memory while an earlier file
        // is still being downloaded.
        let begun = stream::once(async move { disk_reader::read(local, selection, sent) });
        begun
            .flat_map(|taken| stream::unfold(taken, |mut taken| async { Some((taken.recv().await?, taken)) }))
            .boxed()
    };
    for source in sources {
        match source {
            Source::Web { url, name } => {
                runs.extend([read(std::mem::take(&mut local)), download(url, name).boxed()]);
            }
            source => local.push(source),
        }
    }
    runs.push(read(local));
    let failure = Arc::new(OnceLock::new());
    let noted = failure.clone();
    let stream = stream::iter(runs).flatten().inspect(move |piece| match piece {
        Ok(AddPiece::Bytes(bytes)) => on_bytes(bytes.len() as u64),
        Ok(_) => {}
        Err(error) => drop(noted.set(error.to_string())),
    });
    Pieces { stream: stream.boxed(), failure }
}
