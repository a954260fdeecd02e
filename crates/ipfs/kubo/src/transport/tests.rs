use super::*;
use cluster_testkit::ports::{free_ports, loopback};
use std::time::Duration;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    runtime,
    time::timeout,
};

const LIMIT: Duration = Duration::from_secs(60);
const WHOLE: &str = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi";

fn chunked(body: &str) -> String {
    format!("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n{body}")
}

fn transport(port: u16) -> Transport {
    Transport::new(&KuboConfig::new(loopback(port).parse().unwrap())).unwrap()
}

async fn read(transport: &Transport) -> Result<String, String> {
    let (_, mut body) = transport.post("id", HeaderMap::new(), None).await?;
    let mut text = String::new();
    loop {
        match body.next().await? {
            Part::Data(data) => text.push_str(str::from_utf8(&data).unwrap()),
            Part::End => return Ok(text),
            Part::Failed(message) => return Err(message),
        }
    }
}

/// Makes one call for each of `responses`. The server closes the connection after a response marked `true`. Returns the
/// bodies, and the number of connections that the server accepted.
async fn call(responses: &[(&str, bool)]) -> (Vec<Result<String, String>>, usize) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let transport = transport(listener.local_addr().unwrap().port());
    let mut open = None::<TcpStream>;
    let mut accepted = 0;
    let mut bodies = Vec::new();
    for (response, closes) in responses {
        let serve = async {
            let mut request = [0; 1024];
            loop {
                if let Some(stream) = &mut open
                    && stream.read(&mut request).await.is_ok_and(|count| count > 0)
                {
                    break stream.write_all(response.as_bytes()).await.unwrap();
                }
                open = Some(listener.accept().await.unwrap().0);
                accepted += 1;
            }
            if let Some(mut stream) = open.take_if(|_| *closes) {
                stream.shutdown().await.unwrap();
                // Wait until the client has noticed, and closes its side.
                _ = stream.read(&mut request).await;
            }
        };
        bodies.push(timeout(LIMIT, async { tokio::join!(read(&transport), serve).0 }).await.unwrap());
        // Another task returns the connection to the pool.
        tokio::task::yield_now().await;
    }
    (bodies, accepted)
}

#[tokio::test]
async fn a_connection_is_used_again_only_if_it_can_be() {
    for (first, connections) in [
        ((WHOLE, false), 1),
        ((&chunked("1\r\nh\r\n1;x=y\r\ni\r\n0\r\n\r\n"), false), 1),
        ((&chunked("2\r\nhi\r\n0\r\nX-Stream-Error: \r\n\r\n"), false), 1),
        ((&format!("HTTP/1.1 100 Continue\r\n\r\n{WHOLE}"), false), 1),
        (("HTTP/1.1 307 Not Followed\r\nLocation: /other\r\nContent-Length: 2\r\n\r\nhi", false), 1),
        ((WHOLE, true), 2),
        ((&format!("{WHOLE} there"), false), 2),
        (("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nhi", false), 2),
        (("HTTP/1.0 200 OK\r\n\r\nhi", true), 2),
    ] {
        let expected = (vec![Ok("hi".to_owned()); 2], connections);
        assert_eq!(call(&[first, (WHOLE, false)]).await, expected, "{first:?}");
    }
}

#[test]
fn a_call_works_while_the_runtime_of_an_earlier_call_is_blocked() {
    let server = runtime::Runtime::new().unwrap();
    let mock = server.block_on(cluster_testkit::mock_kubo::MockKubo::start()).unwrap();
    let transport = transport(mock.address().port());
    let runtimes = [(); 2].map(|()| runtime::Builder::new_current_thread().enable_all().build().unwrap());
    for runtime in &runtimes {
        runtime.block_on(async {
            let body = timeout(LIMIT, read(&transport)).await.unwrap().unwrap();
            assert!(body.contains(&mock.id().to_string()), "{body}");
            // Another task returns the connection to the pool.
            tokio::task::yield_now().await;
        });
    }
}

#[tokio::test]
async fn a_broken_response_fails_its_own_call_only() {
    let closed = "the connection was closed before the response was complete";
    let invalid = "the response is not valid HTTP: ";
    for (first, start) in [
        ("", closed),
        (&WHOLE[..WHOLE.len() - 1], closed),
        (&chunked("2\r\nhi\r\n"), closed),
        (&chunked("2\r\nhi\r\n0\r\n"), closed),
        (&chunked("2\r\nhi\r\n0\r\nA: b\r\nX-Stream-Error: gone\r\n\r\n"), "gone"),
        ("SSH-2.0-OpenSSH\r\n", invalid),
        ("HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n", invalid),
        (&chunked("x\r\n"), invalid),
        (&chunked("fffffffffffffffff\r\n"), invalid),
        (&chunked("2\r\nhello\r\n"), invalid),
        (&chunked("0\r\nno trailer\r\n\r\n"), invalid),
    ] {
        let (bodies, _) = call(&[(first, true), (WHOLE, false)]).await;
        assert!(bodies[0].as_ref().is_err_and(|error| error.starts_with(start)), "{first:?}: {bodies:?}");
        assert_eq!(bodies[1].as_deref(), Ok("hi"));
    }
}

#[tokio::test]
async fn a_refused_connection_is_reported_as_by_the_system() {
    let [port] = free_ports().unwrap();
    let refused = TcpStream::connect(("127.0.0.1", port)).await.unwrap_err();
    assert_eq!(read(&transport(port)).await, Err(refused.to_string()));
}
