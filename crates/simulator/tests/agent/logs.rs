//! Tests the stored output of a failed workload.

use domain_workloads::logs::parse::entries_of_failure;

use crate::site::Site;

#[tokio::test(start_paused = true)]
async fn the_output_of_a_failed_workload_stays_until_a_success_or_a_destroy() {
    let site = Site::with(&[]).await;
    let stored = async || site.fleet().await.app("web").failed_output;
    site.deploy_broken("web").await;
    assert!(site.instances_of("web").is_empty());
    let output = stored().await.expect("an output");
    assert_eq!(
        (&*output.workload, entries_of_failure(&output).len()),
        ("web-g0", 1)
    );
    site.deploy("web", "v1").await;
    assert_eq!(stored().await, None);
    site.deploy_broken("web").await;
    assert!(stored().await.is_some());
    site.destroy("web").await.expect("a destroy");
    assert_eq!(stored().await, None);
}
