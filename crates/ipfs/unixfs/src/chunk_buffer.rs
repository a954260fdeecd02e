//! Splits a file's bytes into chunks. Where possible, a chunk takes ownership of the read buffer to avoid a copy.

use crate::{
    Chunker,
    leaf::{Chunk, ROOM_BEFORE, ROOM_BEHIND},
};

/// Read size when the chunk length is not known in advance. Bytes read past a chunk boundary must be copied to the next
/// buffer, so larger reads would be slower.
const STEP: usize = 64 << 10;

/// Buffers the bytes of a file and splits them into chunks.
#[derive(Debug)]
pub struct ChunkBuffer {
    chunker: Chunker,
    /// Layout: [`ROOM_BEFORE`] bytes of headroom, the buffered file data, then spare space.
    buffer: Vec<u8>,
    /// How many bytes to reserve for the next buffer.
    size: usize,
    /// Where the unfinished chunk starts in the buffer.
    start: usize,
    /// The offset in `buffer` just past the buffered data.
    end: usize,
    /// How many bytes of the unfinished chunk have been searched for a boundary.
    scanned: usize,
}

impl ChunkBuffer {
    /// Creates an empty buffer that splits its input with `chunker`.
    pub fn new(chunker: Chunker) -> Self {
        Self { chunker, buffer: Vec::new(), size: 0, start: ROOM_BEFORE, end: ROOM_BEFORE, scanned: 0 }
    }

    /// Buffers a prefix of `data` and returns its length. Call `next_chunk` afterwards to take any completed chunks.
    pub fn write(&mut self, data: &[u8]) -> usize {
        let count = data.len().min(self.wanted());
        self.make_room(count);
        self.buffer.extend_from_slice(&data[..count]);
        self.end += count;
        count
    }

    /// Returns a non-empty buffer for the caller to fill with the next bytes of the file.
    pub fn space(&mut self) -> &mut [u8] {
        let mut count = self.wanted();
        if self.size == 0 {
            // Start with a small slice: it has to be zeroed, and most files are small.
            count = count.min(STEP.max(3 * (self.end - self.start)));
        }
        self.make_room(count);
        self.buffer.resize(self.end + count, 0);
        &mut self.buffer[self.end..]
    }

    /// Records that `count` bytes were read into [`ChunkBuffer::space`]. Call `next_chunk` afterwards to take any
    /// completed chunks.
    pub fn advance(&mut self, count: usize) {
        self.end += count.min(self.buffer.len().saturating_sub(self.end));
        self.buffer.truncate(self.end);
    }

    /// Returns whether the next `length` bytes would be one whole chunk. Those need not pass through this buffer.
    pub fn is_next_chunk(&self, length: usize) -> bool {
        self.start == self.end && self.chunker.is_fixed() && self.chunker.longest() == length
    }

    /// Returns the preferred size of the next read.
    fn wanted(&self) -> usize {
        let missing = self.chunker.longest().saturating_sub(self.end - self.start);
        if self.reads_whole_chunks() && missing > 0 { missing } else { STEP }
    }

    fn reads_whole_chunks(&self) -> bool {
        self.chunker.is_fixed() && self.chunker.longest() >= STEP
    }

    fn make_room(&mut self, count: usize) {
        self.buffer.truncate(self.end);
        if self.start > ROOM_BEFORE && self.buffer.capacity() < self.end + count + ROOM_BEHIND {
            self.buffer.drain(ROOM_BEFORE..self.start);
            self.start = ROOM_BEFORE;
            self.end = self.buffer.len();
        }
        self.buffer.reserve(self.size.max(self.end + count + ROOM_BEHIND) - self.buffer.len());
        self.buffer.resize(self.end, 0);
    }

    /// Returns the next chunk, or `None` if more input is needed to find its end.
    pub fn next_chunk(&mut self) -> Option<Chunk> {
        let waiting = self.buffer.get(self.start..self.end)?;
        let length = self.chunker.first_chunk(waiting, &mut self.scanned)?;
        self.scanned = 0;
        Some(self.take(length))
    }

    /// Returns any remaining bytes as the file's final chunk. First call [`ChunkBuffer::next_chunk`] until it returns
    /// `None`.
    pub fn last_chunk(mut self) -> Option<Chunk> {
        let length = self.end - self.start;
        (length > 0).then(|| self.take(length))
    }

    fn take(&mut self, length: usize) -> Chunk {
        let chunk = self.start..self.start + length;
        if self.start != ROOM_BEFORE || 2 * length < self.buffer.capacity() {
            self.start = chunk.end;
            return Chunk::copy_from(&self.buffer[chunk]);
        }
        // Hand the buffer over to the chunk, and copy the few bytes that follow the chunk into a new buffer.
        // The first buffer has grown by doubling, and may be twice as large as any chunk needs.
        let beyond = if self.reads_whole_chunks() { 0 } else { STEP };
        self.size = self.buffer.capacity().min(ROOM_BEFORE + self.chunker.longest() + beyond + ROOM_BEHIND);
        let mut next = Vec::new();
        if chunk.end < self.end {
            next.reserve(self.size);
            next.resize(ROOM_BEFORE, 0);
            next.extend_from_slice(&self.buffer[chunk.end..self.end]);
        }
        self.end = ROOM_BEFORE + self.end - chunk.end;
        let mut buffer = std::mem::replace(&mut self.buffer, next);
        buffer.truncate(chunk.end);
        Chunk::with_headroom(buffer)
    }
}

#[cfg(test)]
mod tests;
