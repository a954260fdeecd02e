//! Websites on the gateway, judged by ipfs/gateway-conformance and by Kubo.

use cluster_e2e::websites::{name_server, put_record};
use cluster_testkit::{
    files::files_below,
    http::Response,
    kubo::KuboBinary,
    name_server::Record,
    peer::{Holder, TestPeer},
};
use std::{
    env, fs,
    path::PathBuf,
    process::Command,
    time::{Duration, UNIX_EPOCH},
};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs gateway-suite, namespaces"]
async fn the_gateway_passes_the_conformance_suite() {
    let suite = PathBuf::from(env::var_os("GATEWAY_SUITE").unwrap());
    let Some(_names) = name_server().await else { return };
    let fixtures = files_below(&suite.join("fixtures")).unwrap();
    let ending =
        |end: &'static str| fixtures.iter().filter(move |file| file.to_string_lossy().ends_with(end));
    let zones: String = ending("dnslink.yml").map(|file| fs::read_to_string(file).unwrap()).collect();
    let values =
        |key| zones.lines().filter_map(move |line| line.trim().strip_prefix(key)?.split_whitespace().next());
    let links: Vec<_> =
        values("domain:").zip(values("path:")).map(|(domain, path)| format!("{domain}:{path}")).collect();
    let variables = [("IPFS_NS_MAP", &*links.join(",")), ("CLUSTER_GATEWAY_SUBDOMAINHOSTS", "example.com")];
    let node = TestPeer::start(Holder::Node, &variables).unwrap();
    for car in ending(".car") {
        // One lacks a block on purpose, and cannot be pinned.
        node.ctl(&["add", "--format", "car", "--no-pin", car.to_str().unwrap()]).unwrap();
    }
    for record in ending(".ipns-record") {
        // Some are invalid on purpose. The suite checks which ones count.
        let name = record.file_stem().unwrap().to_str().unwrap().split('_').next().unwrap();
        put_record(&node, name, &fs::read(record).unwrap());
    }
    let output = Command::new(suite.join("suite.test"))
        .args(["-test.v", "-test.timeout", "5m"])
        .env("GATEWAY_CONFORMANCE_HOME", &suite)
        .env("GATEWAY_URL", format!("http://127.0.0.1:{}", node.ipfs.gateway))
        .env("SUBDOMAIN_GATEWAY_URL", format!("http://example.com:{}", node.ipfs.gateway))
        .envs(["http_proxy", "HTTP_PROXY"].map(|name| (name, "")))
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    let others: Vec<_> =
        said.lines().filter(|line| line.contains("--- FAIL") || line.contains("--- SKIP")).collect();
    assert!(
        output.status.success() && others.is_empty(),
        "{others:#?}\n{}",
        String::from_utf8_lossy(&output.stderr)
    );
    assert!(said.matches("--- PASS").count() >= 855, "{said}");
}

const REDIRECTS: &str = "/old/* /new/:splat 301
/user/:user-id/:id /u/:user-id.html?id=:id 302
/a/:x /b/:x/:x_y 307
/away/* https://other.example/:splat 308
/query /target?z=1&a=2 302
/gone /page.html 410
/app/* /page.html 200
";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs namespaces"]
async fn sites_get_kubos_answers_where_the_suite_is_silent() {
    KuboBinary::find_or_build(None).unwrap();
    let Some(names) = name_server().await else { return };
    let node = TestPeer::start(Holder::Node, &[]).unwrap();
    let kubo = node.add_peer(Holder::Kubo, &[]).unwrap();
    let folder = node.path("site");
    fs::create_dir(&folder).unwrap();
    for (name, text) in [("index.html", "home"), ("page.html", "a page"), ("_redirects", REDIRECTS)] {
        fs::write(folder.join(name), text).unwrap();
        let file = fs::File::options().write(true).open(folder.join(name)).unwrap();
        file.set_modified(UNIX_EPOCH + Duration::from_millis(1_600_000_000_500)).unwrap();
    }
    let site = node.add(&folder, &["--cid-version", "1", "--preserve-mtime"]).unwrap();
    kubo.until_pinned(&site).unwrap();

    let mut differences = Vec::new();
    let mut compare = |host: &str, path: &str, more: &[(&str, &str)]| {
        let [ours, theirs] = [&node, &kubo].map(|peer| {
            let Response { status, body, mut headers, .. } =
                peer.get(path, &[&[("Host", host)], more].concat()).unwrap();
            headers.retain(|(name, _)| name == "location" || (name == "last-modified" && status < 300));
            // Kubo leaves it to browsers to encode a space.
            headers
                .iter_mut()
                .for_each(|(_, value)| *value = value.replace("%20", " ").replace("%C3%A4", "%c3%a4"));
            (status, headers, (status < 300).then(|| String::from_utf8(body).unwrap()))
        });
        differences
            .extend((ours != theirs).then(|| format!("{host}{path} {more:?}: {ours:?}, not {theirs:?}")));
        theirs.0
    };
    for (host, record) in [("site", "dnslink=/ipfs/"), ("bare", "dnslink="), ("path", "/ipfs/"), ("cid", "")]
    {
        names.set(
            &format!("_dnslink.{host}.example"),
            [Record::Txt("v=spf1 -all".to_owned()), Record::Txt(format!("{record}{site}"))],
        );
        assert_eq!(compare(&format!("{host}.example"), "/", &[]), 200, "{record}");
    }
    let paths = "/old /old/ /old/a/b/ /old/a%20b/%C3%A4 /old/a+b,c;d=e@f:g /old/x?b=1&a=2 /user/ann/7 /user/ann /a/1 /away/x/y
        /query?m=3&a=0 /gone /app/deep/link /absent";
    paths.split_whitespace().for_each(|path| _ = compare("site.example", path, &[]));
    let etag = node
        .get("/page.html", &[("Host", "site.example")])
        .unwrap()
        .headers
        .into_iter()
        .find(|(name, _)| name == "etag");
    let etag = &*etag.unwrap().1;
    let dates = [
        "Sun, 13 Sep 2020 12:26:39 GMT",
        "Sun, 13 Sep 2020 12:26:40 GMT",
        "Sunday, 13-Sep-20 12:26:41 GMT",
        "soon",
    ];
    for path in ["/", "/page.html"] {
        for date in dates {
            compare("site.example", path, &[("If-Modified-Since", date)]);
            compare("site.example", path, &[("If-Unmodified-Since", date)]);
            compare("site.example", path, &[("If-Range", date), ("Range", "bytes=0-1")]);
        }
    }
    for tag in [etag, "\"other\"", "*"] {
        compare("site.example", "/page.html", &[("If-Match", tag)]);
        compare("site.example", "/page.html", &[("If-Range", tag), ("Range", "bytes=0-1")]);
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
