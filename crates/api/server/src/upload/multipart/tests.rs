use super::*;

/// Parses a form with the boundary `b`, once for every possible chunk size.
fn read(form: &str) -> Result<Vec<(String, String)>, String> {
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    let whole = read_form(form.as_bytes(), form.len());
    for size in 1..form.len() {
        assert_eq!(read_form(form.as_bytes(), size), whole, "{size}");
    }
    Ok(whole?.into_iter().map(|(path, content)| (text(path), text(content))).collect())
}

fn part(name: &str) -> String {
    format!("--b\r\nContent-Disposition: form-data; filename=\"{name}\"\r\n\r\n")
}

#[test]
fn parts_end_only_at_boundaries() {
    let first = part("1");
    let second = part("2");
    for content in
        ["", "x", "\r\n", "\r", "-", "--b", "\r\n--", "\r\n--bc\r\n--b-x", "\n--b\n", "a\r\n\r\n--\r\n-"]
    {
        // Prepend a space, since `--b` at the very start of a part counts as a boundary even without a preceding
        // newline.
        let content = format!(" {content}");
        let form = format!("preamble\r\n{first}{content}\r\n{second}y\r\n--b--\r\nepilogue");
        let expected = vec![("1".to_owned(), content), ("2".to_owned(), "y".to_owned())];
        assert_eq!(read(&form), Ok(expected), "{form}");
    }
}

#[test]
fn common_mistakes_of_clients_are_tolerated() {
    let one = |content: &str| Ok(vec![("1".to_owned(), content.to_owned())]);
    let form = format!("{}x\r\n--b--", part("1"));
    assert_eq!(read(&form), one("x"));
    assert_eq!(read(&form.replace("\r\n", "\n")), one("x"));
    assert_eq!(read(&form.replace("--b\r\n", "--b \t\r\n")), one("x"));
    // An empty part with no newline before the next boundary.
    assert_eq!(read(&format!("{}--b--\r\n", part("1"))), one(""));
    assert_eq!(read("--b\r\n\r\nx\r\n--b--"), Ok(vec![(String::new(), "x".to_owned())]));
    assert_eq!(read("--b--"), Ok(Vec::new()));
}

#[test]
fn an_incomplete_form_is_an_error() {
    let form = format!("{}x\r\n--b--", part("1"));
    for length in 0..form.len() {
        assert_eq!(read(&form[..length]), Err("it ends too early".to_owned()), "{length}");
    }
    assert_eq!(read("--b x\r\n"), Err(MultipartError::Boundary.to_string()));
}

#[test]
fn the_length_of_heads_is_limited() {
    let head = |length: usize| format!("--b\r\nX: {}\r\n\r\n\r\n--b--", "x".repeat(length));
    assert!(read_form(head(HEAD_LIMIT - 100).as_bytes(), 4096).is_ok());
    assert_eq!(read_form(head(HEAD_LIMIT).as_bytes(), 4096), Err(MultipartError::LongHead.to_string()));
    assert_eq!(read_form(head(HEAD_LIMIT).as_bytes(), 1 << 20), Err(MultipartError::LongHead.to_string()));
    let padding = format!("--b{}", " ".repeat(HEAD_LIMIT + 1));
    assert_eq!(read_form(padding.as_bytes(), 4096), Err(MultipartError::Boundary.to_string()));
}

#[test]
fn the_boundary_is_read_from_the_content_type() {
    let of = |text: &'static str| {
        let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, http::HeaderValue::from_static(text))]);
        Multipart::of(&headers).map(|form| String::from_utf8(form.delimiter.needle().to_vec()).unwrap())
    };
    assert_eq!(of("multipart/form-data; boundary=x y").as_deref(), Ok("\n--x y"));
    assert_eq!(of("Multipart/Mixed; charset=utf-8; Boundary=\"a;b\"").as_deref(), Ok("\n--a;b"));
    assert_eq!(of("multipart/form-data"), Err(MultipartError::NoBoundary));
    assert_eq!(of("multipart/form-data; boundary=\"\""), Err(MultipartError::NoBoundary));
    assert_eq!(of("application/json"), Err(MultipartError::NotMultipart));
    assert_eq!(Multipart::of(&HeaderMap::new()).unwrap_err(), MultipartError::NotMultipart);
}
