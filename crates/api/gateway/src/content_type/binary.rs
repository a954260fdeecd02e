//! Knows formats by fixed bytes. The crate `infer` does most of that; here is what it lacks, or names otherwise than Kubo.

/// Bytes at an offset that decide the type, even if the rest looks like text. The first match counts.
const SIGNATURES: &[(usize, &[u8], &str)] = &[
    (0, b"%!PS-Adobe-", "application/postscript"),
    (0, b"#EXTM3U", "application/vnd.apple.mpegurl"),
    (0, b"#!AMR", "audio/amr"),
    (0, b"#?RADIANCE\n", "image/vnd.radiance"),
    (0, b"/* XPM */", "image/x-xpixmap"),
    (0, b"d8:announce", "application/x-bittorrent"),
    (0, b"SIMPLE  =  ", "application/fits"),
    (0, b"!<arch>\ndebian-binary", "application/vnd.debian.binary-package"),
    (0, b"!<arch>\n", "application/x-archive"),
    (0, b"GIF87a", "image/gif"),
    (0, b"GIF89a", "image/gif"),
    (0, b"glTF\x01\0", "model/gltf-binary"),
    (0, b"glTF\x02\0", "model/gltf-binary"),
    (0, b"\xd9\xd9\xf7", "application/cbor"),
    (0, b"\0asm", "application/wasm"),
    (0, b"OTTO\0", "font/otf"),
    (0, b"ttcf\0", "font/collection"),
    (0, b"wOFF", "font/woff"),
    (0, b"wOF2", "font/woff2"),
    (0, b"gimp xcf", "image/x-xcf"),
    (4, b"Standard Jet DB", "application/x-msaccess"),
    (4, b"Standard ACE DB", "application/x-msaccess"),
];

/// The same for signatures so short that they count only in a file that is no text.
const SHORT: &[(&[u8], &str)] = &[
    (b"PAR1", "application/vnd.apache.parquet"),
    (b"TZif", "application/tzif"),
    (b"xar!", "application/x-xar"),
    (b"icns", "image/x-icns"),
    (b"\0\0\x02\0", "image/x-icon"),
    (b"P4\n", "image/x-portable-bitmap"),
    (b"P5\n", "image/x-portable-graymap"),
    (b"P6\n", "image/x-portable-pixmap"),
    (b".snd", "audio/basic"),
    (b"MPCK", "audio/musepack"),
    (b".RMF", "application/vnd.rn-realmedia-vbr"),
];

pub(super) fn by_signature(start: &[u8]) -> Option<&'static str> {
    let is_there = |offset: usize, bytes| start.get(offset..).is_some_and(|rest| rest.starts_with(bytes));
    let listed = SIGNATURES.iter().find(|(offset, bytes, _)| is_there(*offset, bytes));
    let is_pdf = [0, 1, 3].into_iter().any(|offset| is_there(offset, b"%PDF-"));
    listed.map(|(.., media_type)| *media_type).or(is_pdf.then_some("application/pdf"))
}

/// Returns the type of a file that is no text.
pub(super) fn kind(start: &[u8]) -> Option<&'static str> {
    let at = |offset: usize| start.get(offset..).unwrap_or_default();
    Some(match start {
        [0, _, _, _, b'f', b't', b'y', b'p', brand @ ..] => mp4(brand),
        [b'O', b'g', b'g', b'S', 0, ..] => ogg(at(28)),
        [0x1a, 0x45, 0xdf, 0xa3, rest @ ..] if has(&rest[..rest.len().min(64)], "webm") => "video/webm",
        [0x1a, 0x45, 0xdf, 0xa3, ..] => "video/x-matroska",
        [0x89, b'P', b'N', b'G', ..] if at(37).starts_with(b"acTL") => "image/vnd.mozilla.apng",
        [0xff, 0xe2 | 0xe3 | 0xf2 | 0xf3 | 0xfa | 0xfb, ..] => "audio/mpeg",
        [0x78, 0x01 | 0x5e | 0x9c | 0xda, ..] => "application/zlib",
        [0xd0, 0xcf, 0x11, 0xe0, ..] => old_office(start),
        [0x7f, b'E', b'L', b'F', ..] => match at(16) {
            [1, 0, ..] | [0, 1, ..] => "application/x-object",
            [2, 0, ..] | [0, 2, ..] => "application/x-executable",
            [3, 0, ..] | [0, 3, ..] => "application/x-sharedlib",
            _ => "application/x-elf",
        },
        _ if at(34).starts_with(b"LP") && matches!(at(8), [0..=2, 0, 0..=2, 0, ..]) => {
            "application/vnd.ms-fontobject"
        }
        _ => match SHORT.iter().find(|(bytes, _)| start.starts_with(bytes)) {
            Some((_, media_type)) => media_type,
            None => renamed(infer::get(start)?.mime_type(), start),
        },
    })
}

fn renamed(media_type: &'static str, start: &[u8]) -> &'static str {
    match media_type {
        "application/zip" if has(start, "AndroidManifest.xml") => "application/vnd.android.package-archive",
        "application/zip" if start.get(30..39) == Some(b"META-INF/") => "application/java-archive",
        "application/zip" if has(start, "doc.kml") => "application/vnd.google-earth.kmz",
        "application/font-sfnt" if start.get(5).is_some_and(|tables| (4..64).contains(tables)) => "font/ttf",
        "application/java" => "application/x-java-applet",
        "application/vnd.rar" => "application/x-rar-compressed",
        "application/x-lzip" => "application/lzip",
        "application/x-google-chrome-extension" => "application/x-chrome-extension",
        "application/x-nintendo-nes-rom" => "application/vnd.nintendo.snes.rom",
        "audio/x-aiff" => "audio/aiff",
        "audio/x-ape" => "audio/ape",
        "audio/x-flac" => "audio/flac",
        "audio/x-wav" => "audio/wav",
        "image/vnd.microsoft.icon" => "image/x-icon",
        "image/vnd.ms-photo" => "image/jxr",
        "image/x-canon-cr2" => "image/tiff",
        "video/x-ms-wmv" => "video/x-ms-asf",
        "application/font-sfnt"
        | "application/x-executable"
        | "application/x-x509-ca-cert"
        | "text/html"
        | "text/xml"
        | "text/x-shellscript" => super::UNKNOWN,
        other => other,
    }
}

fn has(bytes: &[u8], part: &str) -> bool {
    memchr::memmem::find(bytes, part.as_bytes()).is_some()
}

/// Many formats share MP4's container. Its *brand* tells them apart.
fn mp4(brand: &[u8]) -> &'static str {
    match brand.get(..4).unwrap_or_default() {
        b"avif" | b"avis" => "image/avif",
        b"heic" | b"heix" => "image/heic",
        b"hevc" | b"hevx" => "image/heic-sequence",
        b"mif1" | b"heim" | b"heis" => "image/heif",
        b"msf1" => "image/heif-sequence",
        b"qt  " | b"mqt " => "video/quicktime",
        b"M4A " => "audio/x-m4a",
        b"M4B " | b"M4P " | b"F4A " | b"F4B " | b"MSNV" => "audio/mp4",
        [b'M', b'4', b'V', _] => "video/x-m4v",
        [b'3', b'g', b'2', _] => "video/3gpp2",
        [b'3', b'g', ..] => "video/3gpp",
        _ => "video/mp4",
    }
}

/// These formats share a container whose directory may be anywhere. Their main stream often follows its header of 512 bytes.
fn old_office(start: &[u8]) -> &'static str {
    let names =
        |stream: &str| has(start, &stream.chars().flat_map(|letter| [letter, '\0']).collect::<String>());
    match start.get(512..).unwrap_or_default() {
        [0xec, 0xa5, ..] => "application/msword",
        [0x09, 0x08, ..] => "application/vnd.ms-excel",
        [_, _, 0x1d | 0x1e, 0xf0, ..] | [0x0f, 0, 0xe8, 0x03, ..] => "application/vnd.ms-powerpoint",
        _ if names("WordDocument") => "application/msword",
        _ if names("Workbook") => "application/vnd.ms-excel",
        _ if names("PowerPoint") || names("Current User") => "application/vnd.ms-powerpoint",
        _ => "application/x-ole-storage",
    }
}

/// Goes by the codec that the first packet names.
fn ogg(packet: &[u8]) -> &'static str {
    let is_any = |codecs: &[&[u8]]| codecs.iter().any(|codec| packet.starts_with(codec));
    if is_any(&[b"\x01vorbis", b"OpusHead", b"\x7fFLAC", b"Speex"]) {
        "audio/ogg"
    } else if is_any(&[b"\x80theora", b"fishead"]) {
        "video/ogg"
    } else {
        "application/ogg"
    }
}
