//! Combines local files, standard input and downloads into a single stream to upload.

use super::{
    Source,
    attempts::Content,
    cache::Cache,
    disk_reader::{self, Found, SentAttributes},
    web::download,
};
use futures_util::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use std::{io, sync::Arc};

/// So many are taken from the reader at once, which saves most switches between the threads.
const TAKEN_AT_ONCE: usize = 16;

impl Content {
    /// Streams the sources in order. Files that are in `cache` are not read.
    pub(super) fn read(&self, cache: &Arc<Cache>) -> BoxStream<'static, io::Result<Found>> {
        let sent = SentAttributes { mode: self.options.preserve_mode, mtime: self.options.preserve_mtime };
        let read = |local: Vec<Source>| {
            let selection = self.upload.selection.clone();
            let events = self.events.clone();
            let cache = cache.clone();
            // Start reading only when the stream is polled. Otherwise the pieces would wait in memory while an earlier file
            // is still being downloaded.
            let begun = stream::once(async move { disk_reader::read(local, selection, sent, cache, events) });
            let groups = begun.flat_map(|taken| {
                stream::unfold(taken, |mut taken| async move {
                    let mut group = Vec::new();
                    (taken.recv_many(&mut group, TAKEN_AT_ONCE).await > 0)
                        .then_some((stream::iter(group), taken))
                })
            });
            groups.flatten().boxed()
        };
        let mut runs = Vec::new();
        let mut local = Vec::new();
        for source in self.upload.sources.iter().cloned() {
            match source {
                Source::Web { url, name } => {
                    runs.extend([
                        read(std::mem::take(&mut local)),
                        download(url, name).map_ok(Found::Piece).boxed(),
                    ]);
                }
                source => local.push(source),
            }
        }
        runs.push(read(local));
        stream::iter(runs).flatten().boxed()
    }
}
