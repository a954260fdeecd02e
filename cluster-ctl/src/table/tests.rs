use super::*;

const CID: &str = "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy";

fn pin(name: &str) -> Row {
    let row =
        Row::default().identifier("CID", CID).text("NAME", name).state("STATUS", ("pinned", Tone::Good));
    row.text("TENANT", "").peers("HOLDERS", ["id-2", "id-1"])
}

fn render(mut table: Table, rows: impl IntoIterator<Item = Row>) -> String {
    let mut out = Vec::new();
    table.peer_names.insert("id-1".to_owned(), "alpha".to_owned());
    rows.into_iter().for_each(|row| table.push(row, &mut out).unwrap());
    table.flush(&mut out).unwrap();
    String::from_utf8(out).unwrap().replace(CID, "<cid>")
}

#[test]
fn a_narrow_terminal_cuts_texts_and_hides_columns_but_keeps_cids() {
    let row = |width| {
        render(Table::new(width, false), [pin("annual report 2026")]).lines().nth(1).unwrap().to_owned()
    };
    assert_eq!(row(None), "<cid>  annual report 2026  pinned  alpha, id-2");
    assert_eq!(row(Some(95)), "<cid>  annual repor…  pinned  alpha, id-2");
    assert_eq!(row(Some(80)), "<cid>  annual rep…  pinned");
    assert_eq!(row(Some(20)), "<cid>");
    let late = Row::default().whole("ACTION", "a long name of an action").identifier("CID", CID);
    assert_eq!(render(Table::new(Some(80), false), [late]), "ACTION\na long name of an action\n    <cid>\n");
}

#[test]
fn wide_letters_and_notes_stay_within_the_width() {
    use unicode_width::UnicodeWidthStr;
    for width in 72..130 {
        let row = pin(&"日本語🙂".repeat(30)).notes([format!("{} {CID} failed", "cannot fetch".repeat(3))]);
        let text = render(Table::new(Some(width), false), [row]);
        assert_eq!(text.matches("<cid>").count(), 2, "{text}");
        assert!(
            text.lines().all(|line| line.replace("<cid>", CID).width() <= width.into()),
            "{width}: {text}"
        );
    }
}

#[test]
fn control_characters_stay_text_and_only_states_and_headers_are_styled() {
    let row = || [pin("a\nb\u{1b}[2J\0").notes(["\u{1b}]0;c\u{7}"])];
    let text = render(Table::new(None, false), row());
    assert!(text.contains(r"a\nb") && !text.contains('\u{1b}') && text.lines().count() == 3, "{text}");
    let coloured = render(Table::new(None, true), row());
    assert!(coloured.contains("mpinned\u{1b}[") && !coloured.contains("\u{1b}[2J"), "{coloured:?}");
}

#[test]
fn a_long_listing_streams_and_repeats_its_header_only_if_the_columns_change() {
    let mut table = Table::new(None, false);
    let mut out = Vec::new();
    (0..PAGE_ROWS).for_each(|_| table.push(pin("a"), &mut out).unwrap());
    assert!(!out.is_empty());
    let headers = |last| {
        let rows = (0..2 * PAGE_ROWS).map(|_| pin("a")).chain([pin(last)]);
        render(Table::new(None, false), rows).matches("HOLDERS").count()
    };
    assert_eq!((headers("b"), headers("a longer name")), (1, 2));
}
