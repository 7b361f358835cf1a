//! The provider's functions. They depend only on their arguments, so they need no provider configuration and no
//! cluster.

mod assign_addresses;
mod decode_join_token;
mod normalize_mac;
mod validate_fleet;
mod workload_name;

use std::sync::Arc;

use tfplugin::Function;

/// Returns all functions, for `Provider::functions`.
pub(crate) fn all() -> Vec<(&'static str, Arc<dyn Function>)> {
    vec![
        (
            "assign_addresses",
            Arc::new(assign_addresses::AssignAddresses),
        ),
        (
            "decode_join_token",
            Arc::new(decode_join_token::DecodeJoinToken),
        ),
        ("normalize_mac", Arc::new(normalize_mac::NormalizeMac)),
        ("validate_fleet", Arc::new(validate_fleet::ValidateFleet)),
        ("workload_name", Arc::new(workload_name::WorkloadName)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signatures_are_valid_and_documented() {
        for (name, function) in all() {
            let signature = function.signature();
            assert_eq!(signature.check(), [], "{name}");
            let parameters = signature.parameters.iter().chain(&signature.variadic);
            let texts = parameters.map(|parameter| &parameter.description);
            for text in texts.chain([&signature.summary, &signature.description]) {
                assert!(
                    text.ends_with('.') || text.ends_with("```"),
                    "{name}: {text}"
                );
            }
            assert!(
                signature
                    .description
                    .contains(&format!("provider::homelab::{name}(")),
                "{name} has no example"
            );
        }
    }
}
