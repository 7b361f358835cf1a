//! Tests a plan that destroys one app, and gives its port to another one.

use super::*;

#[tokio::test(start_paused = true)]
async fn an_app_gives_way_while_its_destroy_waits_for_a_successor() {
    let app = App::new(Arc::default());
    let volume = Value::object([("path", Value::from("/srv"))]);
    let prior = Value::object([
        ("name", "old".into()),
        ("volumes", Value::Map([("data".to_owned(), volume)].into())),
    ]);
    let (new, mut private) = (spec(), Vec::new());
    let (gives_way, ()) = tokio::join!(
        app.planned.gives_way("old", &new, None),
        app.before_plan(&Value::Null, &prior, &mut private)
    );
    assert!(gives_way);
}
