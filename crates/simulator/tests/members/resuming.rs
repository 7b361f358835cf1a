//! Tests of continuing a join from the fleet project alone, without an OpenTofu configuration.

use domain_fleet::member::MemberSpec;
use domain_fleet::store::entry::{Entry, Executor};
use domain_fleet::store::member::{MemberDocument, MemberEntry};
use domain_spec::value::moment::Moment;
use reconcile::error::{Error, StoreError};
use reconcile::member::MemberError;

use crate::direct::{add_entry, entries};
use crate::testbed::{OWNER, Testbed};

/// Returns a member's first revision, as if another process had published it.
fn published(testbed: &Testbed, spec: &MemberSpec) -> MemberEntry {
    let profile = format!("member.{}.r1", spec.name);
    add_entry(&testbed["a"], &profile);
    Entry {
        revision: 1,
        spec: Some(MemberDocument::from(spec)),
        unread: None,
        resume_info: None,
        owner: OWNER.to_owned(),
        created: Some(Moment(0)),
        applied: None,
        executor: Executor::Provider,
        project: None,
        deleted: None,
    }
}

#[tokio::test(start_paused = true)]
async fn a_declared_machine_joins_without_its_configuration() {
    let testbed = Testbed::with_cluster(&["a", "b"]).await;
    let entry = published(&testbed, &testbed.joiner("b"));
    let settled = testbed.resume("b", &entry).await.expect("it joins");
    let settled = settled.expect("a member");
    assert_eq!(settled.missing, [""; 0]);
    assert!(settled.view.seen.member("b").is_some());
    let entries = entries(&testbed["a"]);
    assert_eq!(entries, ["member.b.r1"], "nothing is published");
}

/// A join that resumes from revision 1 must stop if revision 2 exists, because the declaration may have changed.
#[tokio::test(start_paused = true)]
async fn a_newer_revision_stops_the_resume_before_any_change() {
    let testbed = Testbed::with_cluster(&["a", "b"]).await;
    let entry = published(&testbed, &testbed.joiner("b"));
    add_entry(&testbed["a"], "member.b.r2");
    let overtaken = testbed.resume("b", &entry).await;
    assert!(
        matches!(
            overtaken,
            Err(MemberError::Failed(Error::Store(
                StoreError::Overtaken { .. }
            )))
        ),
        "{overtaken:?}"
    );
    assert_eq!(testbed.writes(), [""; 0]);
}
