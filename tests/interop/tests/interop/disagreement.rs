//! A Go peer whose settings contradict ours: our log must say what is wrong.

use cluster_e2e::disagreement::disagreements_with;
use cluster_testkit::peer::Program;

#[tokio::test]
#[ignore = "needs go-cluster"]
async fn disagreement_with_a_go_peer_is_logged() {
    disagreements_with(Program::Go).await;
}
