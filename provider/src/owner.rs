//! Generates owner IDs. The state and the fleet project both store the ID, which shows which configuration owns a
//! resource.

use domain_spec::value::hex::hex;
use tfplugin::Diagnostic;

/// Returns a new owner ID. It is random, so that two identical configurations get different IDs.
pub(crate) fn new() -> Result<String, Diagnostic> {
    let mut bytes = [0_u8; 16];
    getrandom::fill(&mut bytes).map_err(|error| {
        Diagnostic::error("The provider could not get random numbers")
            .detail(format!("The operating system says: {error}. Try again."))
    })?;
    Ok(hex(&bytes))
}
