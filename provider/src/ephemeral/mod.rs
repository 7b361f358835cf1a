//! The provider's ephemeral resources. OpenTofu stores their values neither in the plan nor in the state.

mod join_token;
mod keypair;
mod secrets;

pub(crate) use join_token::JoinToken;
pub(crate) use keypair::Keypair;
pub(crate) use secrets::Secrets;
