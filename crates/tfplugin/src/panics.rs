//! Turns a panic in a handler into an error diagnostic, so that the process and other calls survive. Users see the
//! panic's message and location, but no backtrace.

use std::any::Any;
use std::cell::RefCell;
use std::future::{Future, poll_fn};
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind};
use std::task::Poll;

use crate::{Diagnostic, log};

/// The summary of the diagnostic for a panic.
pub(crate) const SUMMARY: &str = "The provider failed unexpectedly";

thread_local! {
    /// The location of this thread's last panic. The hook sets it, and `catch` reads it on the same thread.
    static LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Installs a panic hook that writes a JSON log line instead of plain text.
pub(crate) fn install_hook() {
    std::panic::set_hook(Box::new(|panic: &PanicHookInfo<'_>| {
        let location = panic
            .location()
            .map_or_else(|| "unknown".to_owned(), ToString::to_string);
        log::error(
            "the provider panicked",
            &[
                ("reason", &reason(panic.payload())),
                ("location", &location),
            ],
        );
        LOCATION.with_borrow_mut(|noted| *noted = Some(location));
    }));
}

/// Runs a future and converts a panic into an error diagnostic.
pub(crate) async fn catch<T>(future: impl Future<Output = T>) -> Result<T, Diagnostic> {
    let mut future = Box::pin(future);
    // `AssertUnwindSafe` is justified because the future is never polled again after a panic.
    poll_fn(
        move |context| match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(context))) {
            Ok(Poll::Ready(output)) => Poll::Ready(Ok(output)),
            Ok(Poll::Pending) => Poll::Pending,
            Err(payload) => Poll::Ready(Err(diagnose(payload.as_ref()))),
        },
    )
    .await
}

fn diagnose(payload: &(dyn Any + Send)) -> Diagnostic {
    let location = LOCATION
        .take()
        .map(|location| format!(" at {location}"))
        .unwrap_or_default();
    Diagnostic::error(SUMMARY).detail(format!(
        "It panicked{location}: {}\n\nThis is a bug in the provider. Please report it with the text above.",
        reason(payload)
    ))
}

/// Returns the panic's message. The payload is a string unless the code used `panic_any`.
fn reason(payload: &dyn Any) -> String {
    let text = payload
        .downcast_ref::<&str>()
        .map(|text| (*text).to_owned());
    text.or_else(|| payload.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "no reason given".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_is_an_error_with_its_reason() {
        let caught = catch(async { panic!("the disk is {}", "gone") }).await;
        let error: Diagnostic = caught.map(|(): ()| ()).expect_err("an error");
        assert!(
            error.detail.contains("the disk is gone"),
            "{}",
            error.detail
        );
    }
}
