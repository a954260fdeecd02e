//! Virtual time for tests that use real sockets.

use std::{net::UdpSocket, time::Duration};

/// Makes Tokio's clock advance by 1 ms for each turn of the event loop. A call to the mock then takes a few virtual
/// milliseconds, however busy the machine is.
///
/// Pausing alone is not enough: Tokio would jump to the next timeout whenever all tasks wait for sockets.
pub(crate) fn use_virtual_time() {
    tokio::time::pause();
    let echo = UdpSocket::bind("127.0.0.1:0").unwrap();
    echo.connect(echo.local_addr().unwrap()).unwrap();
    tokio::spawn(async move {
        loop {
            // A busy kernel may defer loopback packets. The clock waits for one that is queued behind them.
            echo.send(&[0]).unwrap();
            echo.recv(&mut [0]).unwrap();
            tokio::time::advance(Duration::from_millis(1)).await;
        }
    });
}
